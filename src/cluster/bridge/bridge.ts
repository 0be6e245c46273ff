import type { LeaseRequest } from '../../core/calls/lease-port.ts';
import type { LinkCommand, LinkEvent } from '../../core/calls/link-port.ts';
import type { Handover } from '../../core/driver/links/handed-links.ts';
import type { GossipEvent, MemberInfo } from '../../core/protocol/base/types.ts';
import type { ErrorCode, WarningCode } from '../../core/util/errors.ts';
import type { LayerCaller } from '../../features/layers/call.ts';
import type { MapCommand } from '../../features/layers/maps.ts';
import type { Deposit } from '../../features/shards/deposits.ts';
import type { Unrouted } from '../../features/topics/last-messages.ts';
import type { LogLevel } from '../events/logger.ts';
import type { SharedArenas } from '../members/shared-table.ts';
import type { SourceResult } from '../seeds/lookup.ts';
import type { RuntimeEvent } from './change-log.ts';
import type { BroadcastMode, Delivery } from './delivery.ts';
import type { KeyRotation, KeySurvey } from './key-rotation.ts';
import type { MapArrivals, MapSends } from './map-packets.ts';
import type { RollCall } from './roll-call.ts';
import type { ClusterStats } from './stats.ts';
import type { SuspicionReport } from './suspicion-report.ts';

/** The commands that a Cluster sends to its runtime, with their arguments and results. */
export interface RuntimeCommands {
  /** Exchanges state with every address of every seed. Returns how many exchanges worked. */
  join: { args: [seeds: readonly string[]]; answer: number };
  /** Announces that we leave. Returns whether the update was sent before the timeout. */
  leave: { args: [timeoutMs: number]; answer: boolean };
  setMeta: { args: [meta: Uint8Array, timeoutMs: number]; answer: boolean };
  /** Replaces the offers in our row. */
  setOffers: { args: [offers: Uint8Array]; answer: undefined };
  /**
   * Sends a broadcast. Unless the options have `wantsReport`, the answer comes at once, and counts all other members as
   * unconfirmed. For a batch of messages, the answer is either one Delivery for all of them or one for each.
   */
  broadcast: { args: [data: Uint8Array, options: BroadcastMode]; answer: Delivery | Delivery[] };
  /**
   * Sends a message to one member. With `hasTopic`, `data` is already encoded for the `topics` layer. `isDiverted` marks
   * a default message that its link has not taken: a datagram accompanies its stream, and the node's end waits for it.
   */
  send: {
    args: [to: string, data: Uint8Array, reliable: boolean, hasTopic?: boolean, isDiverted?: boolean];
    answer: undefined;
  };
  /** Calls a command of a layer. */
  layer: { args: [layer: string, command: string, args?: unknown]; answer: unknown };
  /** Answers when the engine has finished all broadcasts of this member. */
  broadcastsSent: { args: []; answer: undefined };
  /** From now on, reports a gap for each change of membership after which a broadcast may have been missed. */
  watchGaps: { args: []; answer: undefined };
  renewLeases: { args: [request: LeaseRequest]; answer: undefined };
  /** Checks whether the process of a member that has failed silently has ended. */
  hasEnded: { args: [name: string]; answer: boolean };
  /** Pings a member. If `address` is given, the ping goes there, and `name` need not be a known member. */
  ping: { args: [name: string, address?: string]; answer: number };
  /** Pings all living members. */
  callRoll: { args: []; answer: RollCall };
  suspicions: { args: []; answer: readonly SuspicionReport[] };
  /** Names of the members that failed at least this many ms ago. */
  failed: { args: [olderThanMs: number]; answer: readonly string[] };
  /** Announces that the named failed members have left. Returns how many of them really were in the failed state. */
  giveUp: { args: [names: readonly string[]]; answer: number };
  /**
   * Answers once the runtime has processed all earlier commands and its event loop has run another iteration. The extra
   * iteration is needed because a worker reads its message port until the port is empty. If the answer were immediate,
   * the caller could keep the port full of commands, and the worker would never get to its sockets.
   */
  barrier: { args: []; answer: undefined };
  stats: { args: []; answer: ClusterStats };
  addKey: { args: [key: Uint8Array]; answer: undefined };
  useKey: { args: [key: Uint8Array]; answer: undefined };
  removeKey: { args: [key: Uint8Array]; answer: undefined };
  keys: { args: []; answer: readonly Uint8Array[] };
  /** Installs this encryption key on all members, and removes their other keys. */
  rotateKeys: { args: [next: Uint8Array, isForced: boolean]; answer: KeyRotation };
  /** Runs one step of a key rotation on all members. `key` may be a fingerprint, except for `add`. */
  changeKeys: {
    args: [step: 'add' | 'use' | 'remove', key: Uint8Array | string, isForced: boolean];
    answer: KeyRotation;
  };
  surveyKeys: { args: []; answer: KeySurvey };
  /** Sends what the engine still holds, and the arguments. Answers when all has arrived, or was given up. */
  sendLast: { args: [unrouted: readonly Unrouted[], deposits: readonly Deposit[]]; answer: undefined };
  stop: { args: [unrouted?: readonly Unrouted[]]; answer: undefined };
}
export type RuntimeCommandName = keyof RuntimeCommands;

/** What the runtime reports after its start. */
export interface RuntimeHello {
  readonly name: string;
  readonly backend: { readonly name: 'native' | 'js'; readonly reason: string };
  readonly packets: 'dgram' | 'batched' | 'custom';
  /** Number of seeds that answered the first join. */
  readonly joined: number;
}

/** Receives the runtime's unsolicited reports. */
export interface RuntimeSink<Event = GossipEvent> {
  /**
   * Passes a batch of events to the program. Call `taken` when the program has received all these events. At most two
   * batches of each lane are outstanding at a time.
   */
  events(events: readonly Event[], taken: () => void): void;
  /**
   * A line for the log. A line with a `code` must not be lost: if there is no logger, it is emitted as a process
   * warning.
   */
  log(level: LogLevel, fields: object, message: string, code?: WarningCode): void;
  /**
   * Reports the events of the links to other members. The links' flow-control windows limit how many can be pending.
   */
  peerLinks(events: readonly LinkEvent[]): void;
  /**
   * Moves a request link (a connection to another member) from the engine to the application's thread. `fd` is the
   * descriptor of its socket. If this method is absent, all links stay with the engine.
   */
  handOver?(link: Handover, fd: number): void;
  /** The node has ended because of an error. Running commands are rejected with the same error. */
  error(error: Error): void;
  /** The shared arenas were replaced by larger ones. */
  arenas(arenas: SharedArenas): void;
}

/** The channel between a Cluster and its runtime, which runs on this thread or another. */
export interface Bridge {
  readonly hello: RuntimeHello;
  call<K extends RuntimeCommandName>(
    name: K,
    ...args: RuntimeCommands[K]['args']
  ): Promise<RuntimeCommands[K]['answer']>;
  /** Commands for the links to other members. They have no answer. */
  drivePeerLinks(commands: readonly LinkCommand[]): void;
  /** Commands of the replicated maps. Their results are events. */
  driveMaps(commands: readonly MapCommand[]): void;
  /** Runs `sendLast` while the process exits. An engine on another thread sets the returned flag when it is done. */
  exiting?(...args: RuntimeCommands['sendLast']['args']): Int32Array | undefined;
  /** True when the engine runs on the program's thread, so that an exit cannot wait for it. */
  readonly isInline?: boolean;
  /** Calls `run` when the command `barrier` would answer. */
  barrier(run: () => void): void;
  /** Calls `run` in the next iteration of the event loop. If this method is absent, the clock's soon() is used. */
  nextPass?(run: () => void): void;
  /** False for a member without a Cluster, which exists only in a simulation. */
  hasProgram?(member: string): boolean;
  members(): readonly MemberInfo[];
  /**
   * Call this after building a list of members or instances, and after a registration. A program that does so for each
   * of its many inline members in turn would otherwise silence all of them (see ThreadHeartbeats).
   */
  afterWork?(): void;
  member(name: string): MemberInfo | undefined;
  /** Shared memory with the members; undefined when they are not shared. */
  readonly arenas: SharedArenas | undefined;
  /** Ends the thread or the timers of the bridge. Call it after the answer to 'stop'. */
  close(): Promise<void>;
}

/**
 * An error in the form in which it is sent between threads. (Structured clone loses the class and the code.)
 */
export interface WireError {
  readonly code: ErrorCode | undefined;
  readonly message: string;
}

/**
 * A message from the Cluster to the worker: a command, the receipt for a batch of events, or the notice that a stalled
 * application is running again (stall-watch.ts).
 */
export type ToWorker =
  /** One write to a link (link-records.ts). */
  | Uint8Array
  | MapSends
  | { readonly kind: 'call'; readonly id: number; readonly name: RuntimeCommandName; readonly args: readonly unknown[] }
  | { readonly kind: 'peerLinks'; readonly commands: readonly LinkCommand[] }
  | { readonly kind: 'maps'; readonly commands: readonly MapCommand[] }
  | { readonly kind: 'found'; readonly id: number; readonly result: SourceResult }
  /** The program's thread blocks until `done` is set (process-end.ts). */
  | { readonly kind: 'exiting'; readonly args: RuntimeCommands['sendLast']['args']; readonly done: Int32Array }
  | { readonly kind: 'taken' }
  | { readonly kind: 'recovered' };

/** From the worker to the Cluster. */
export type FromWorker =
  /**
   * A batch that holds only member events, passed in shared memory. The number is their position in that memory (see
   * SharedRuns).
   */
  | number
  /** One chunk of data that has arrived on a link (link-records.ts). */
  | Uint8Array
  | MapArrivals
  | { readonly kind: 'ready'; readonly hello: RuntimeHello; readonly arenas: SharedArenas }
  /** The start failed, or the node has ended because of an error. */
  | { readonly kind: 'failed'; readonly error: WireError }
  | { readonly kind: 'answer'; readonly id: number; readonly value: unknown }
  | { readonly kind: 'refused'; readonly id: number; readonly error: WireError }
  /** Asks the application's thread to look up the addresses of a seed source. It replies with a 'found' message. */
  | { readonly kind: 'lookUp'; readonly id: number; readonly source: string }
  /** Asks whether the application's event loop is running. The answer goes into shared memory (stall-watch.ts). */
  | { readonly kind: 'ask' }
  | { readonly kind: 'events'; readonly events: readonly RuntimeEvent[] }
  | { readonly kind: 'peerLinks'; readonly events: readonly LinkEvent[] }
  | { readonly kind: 'handover'; readonly link: Handover; readonly fd: number }
  | {
      readonly kind: 'log';
      readonly level: LogLevel;
      readonly fields: object;
      readonly message: string;
      readonly code: WarningCode | undefined;
    }
  | { readonly kind: 'arenas'; readonly arenas: SharedArenas };

/** Returns a LayerCaller that reaches the layers through a bridge's call(). */
export function layerCallerOf(call: Bridge['call']): LayerCaller {
  return { callLayer: (layer, command, args) => call('layer', layer, command, args) };
}
