// What the engine offers to hearsay's own layers, beyond the public LayerPort.
import type { Layer, LayerKind, LayerPort, MemberRef } from './layer.ts';

/**
 * An event of one of hearsay's own layers. cluster/bridge/event-rules.ts says for each type where it waits, and what
 * overflow does.
 */
export type FeatureEvent = FeatureReport & {
  readonly layer: string;
  /** The member that caused it; '' when there is none. */
  readonly from: string;
  readonly payload: Uint8Array;
  /** True when the payload is a batch of several messages (see splitBatch()). */
  readonly isBatch?: boolean;
};

/** The fields that depend on the event's type. */
export type FeatureReport =
  /** The payload is a frame (layers/topics/frame.ts), or a batch of frames. */
  | { readonly type: 'topic'; readonly via: 'packet' | 'stream' | 'broadcast' }
  /** Messages with a topic may have been missed. */
  | { readonly type: 'gap'; readonly reason: 'loss' | 'overflow' | 'pause' | 'failure' | 'partition' }
  /** Our streams with broadcasts do not reach the member `from`. */
  | { readonly type: 'cannotForward' }
  | { readonly type: 'progress'; readonly done: number; readonly size: number }
  /** A request for the program's handler. */
  | { readonly type: 'question'; readonly id: number; readonly hasTopic: boolean }
  /** A request that the Cluster answers itself, with its REQUEST_KIND. */
  | { readonly type: 'request'; readonly id: number; readonly requestKind: number }
  | { readonly type: 'leafRequest'; readonly id: number }
  | { readonly type: 'zone'; readonly zone: string; readonly isLost: boolean }
  /** Another member had declared this one dead. */
  | { readonly type: 'rejoined' }
  /** Fences that order the events about the member `from` after its messages in a lane (see HeldEvents). */
  | { readonly type: 'hold' | 'release'; readonly lane: number }
  | MapEvent;

export type MapEvent =
  | { readonly type: 'mapMessage' }
  /** A ring neighbour has another checksum for the map with this id (see Layer.checksumDiffers()). */
  | { readonly type: 'mapDiffers'; readonly id: number }
  /** The result of sending the message with this id. */
  | { readonly type: 'mapSent'; readonly id: number; readonly isWritten: boolean };

/** The queue in which messages wait for the program. */
export interface ProgramQueue {
  /** Reserves space for the event with this payload. Returns false when there is none. */
  reserve(payload: Uint8Array): boolean;
  /** Releases the reservation, because the event will not come. */
  cancel(payload: Uint8Array): void;
  /** Whether a reliable message of this size may be accepted. A refusal is counted. */
  accepts(bytes: number): boolean;
}

/** Why a reliable message is refused. It is short, because an answer may not be much longer than its request. */
export const QUEUE_FULL = 'its queue is full';

/** The state of the process in which an engine runs. */
export interface Host {
  /** undefined for an engine without a Cluster, whose events are consumed at once. */
  queue: ProgramQueue | undefined;
  /** When the process last resumed after a pause of several seconds. */
  resumedMs: number;
  /** The event loop's lag: a moving average of how late the engine's timers fire, ms. */
  lagMs: number;
}

export interface BuiltInPort extends LayerPort {
  readonly host: Readonly<Host>;
  /** Pings a member once. `done` gets this layer's part of the ack, which is empty if no ack has come. */
  ping(member: MemberRef, done: (payload: Uint8Array) => void): void;
  report(feature: FeatureReport, from?: string, payload?: Uint8Array, isBatch?: boolean): void;
}

export interface BuiltInLayer extends Layer {
  /** True when this body is a message of send(), which needs space in the program's queue. */
  isForProgram?(body: Uint8Array): boolean;
  /** Called when `host.resumedMs` has changed. */
  resumed?(): void;
}

export interface BuiltInKind<L extends BuiltInLayer = BuiltInLayer, Options = undefined> extends LayerKind<Options> {
  create(port: BuiltInPort, options: Options): L;
}
