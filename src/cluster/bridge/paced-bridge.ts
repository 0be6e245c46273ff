import type { LinkCommand } from '../../calls/link-port.ts';
import type { MemberInfo } from '../../protocol/base/types.ts';
import type { Clock } from '../../util/clock.ts';
import { HearsayError } from '../../util/errors.ts';
import { Fifo } from '../../util/fifo.ts';
import { countEntries } from '../../wire/batch.ts';
import { STREAM_LIMITS } from '../../wire/stream-limits.ts';
import type { SharedArenas } from '../members/shared-arenas.ts';
import type { Bridge, RuntimeCommandName, RuntimeCommands, RuntimeHello } from './bridge.ts';
import type { BroadcastMode } from './delivery.ts';

/**
 * Maximum number of calls that are passed to the engine before its timers and sockets get to run. This is a few ms of
 * work.
 */
const CALLS_PER_TURN = 32;
/**
 * For pacing, this many messages of a broadcast batch count as one call, because they cost the engine about as much.
 */
const MESSAGES_PER_CALL = 64;
/** Maximum number of open send() streams to one member. This is half of what a member accepts from one machine. */
const STREAMS_PER_MEMBER = 16;
/** A member counts as unreachable when a stream to it fails and no stream to it has succeeded for this long, ms. */
const UNREACHABLE_MS = 1000;
/** The memory limit for all unsettled calls of send() and broadcast(), and the overhead counted per call, bytes. */
export const SEND_QUEUE_BYTES = 1024 * 1024 * 1024;
export const CALL_BYTES = 2048;

type Outgoing = 'send' | 'broadcast';

interface Call {
  readonly name: Outgoing;
  readonly args: RuntimeCommands[Outgoing]['args'];
  readonly messages: number;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * A queue of calls that stay in order. There is one lane for broadcasts, one for datagrams, and one for the streams to
 * each member.
 */
interface Lane {
  readonly key: string;
  readonly waiting: Fifo<Call>;
  /** The number of calls in flight at the engine, and its limit. */
  open: number;
  readonly openMax: number;
  /** When a call last succeeded, or the lane was opened. */
  workedMs: number;
}

/**
 * Applies backpressure to the messages of a program. A burst of calls would keep the engine's thread busy for so long
 * that other members would suspect this node. So the calls wait here and reach the engine a few at a time.
 */
export class PacedBridge implements Bridge {
  readonly #bridge: Bridge;
  readonly #clock: Clock;
  readonly #bytesMax: number;
  readonly #onClose: (() => void) | undefined;
  readonly #lanes = new Map<string, Lane>();
  /** The lanes that have a call ready to start. They are served round-robin. */
  readonly #ready = new Set<Lane>();
  #callsLeft = CALLS_PER_TURN;
  #bytes = 0;
  #onProgress: (() => void) | undefined;

  constructor(bridge: Bridge, clock: Clock, bytesMax = SEND_QUEUE_BYTES, onClose?: () => void) {
    this.#bridge = bridge;
    this.#clock = clock;
    this.#bytesMax = bytesMax;
    this.#onClose = onClose;
  }

  get hello(): RuntimeHello {
    return this.#bridge.hello;
  }

  get arenas(): SharedArenas | undefined {
    return this.#bridge.arenas;
  }

  drivePeerLinks(commands: readonly LinkCommand[]): void {
    this.#bridge.drivePeerLinks(commands);
  }

  members(): readonly MemberInfo[] {
    return this.#bridge.members();
  }

  member(name: string): MemberInfo | undefined {
    return this.#bridge.member(name);
  }

  close(): Promise<void> {
    this.#onClose?.();
    return this.#bridge.close();
  }

  call<K extends RuntimeCommandName>(
    name: K,
    ...args: RuntimeCommands[K]['args']
  ): Promise<RuntimeCommands[K]['answer']> {
    type Answer = Promise<RuntimeCommands[K]['answer']>;
    if (name === 'send') return this.#send(...(args as RuntimeCommands['send']['args'])) as Answer;
    if (name === 'broadcast') return this.#broadcast(...(args as RuntimeCommands['broadcast']['args'])) as Answer;
    if (name === 'leave' && !this.#isDrained) return this.#leave(args[0] as number) as Answer;
    // Before a stop, pass all queued calls to the engine. It sends those that it still can, and rejects the rest.
    if (name === 'stop') for (const lane of this.#lanes.values()) while (lane.waiting.size > 0) this.#start(lane);
    return this.#bridge.call(name, ...args);
  }

  #send(to: string, data: Uint8Array, isReliable: boolean, hasTopic = false): Promise<unknown> {
    const [key, openMax] = isReliable ? [`stream ${to}`, STREAMS_PER_MEMBER] : ['datagram', Number.POSITIVE_INFINITY];
    return this.#queue('send', key, openMax, data, [to, data, isReliable, hasTopic]);
  }

  #broadcast(data: Uint8Array, options: BroadcastMode): Promise<unknown> {
    return this.#queue('broadcast', 'broadcast', Number.POSITIVE_INFINITY, data, [data, options]);
  }

  async #queue(name: Outgoing, key: string, openMax: number, data: Uint8Array, args: Call['args']): Promise<unknown> {
    // Pass an oversized message on, so that the engine refuses it with an error that names the limit.
    if (data.length > STREAM_LIMITS.userBytes) return this.#bridge.call(name, ...args);
    const isBatch = name === 'broadcast' && (args[1] as BroadcastMode).isBatch;
    const messages = isBatch ? countEntries(data) : 1;
    const bytes = CALL_BYTES * messages + data.length;
    if (this.#bytes + bytes > this.#bytesMax) {
      const text = `${name}: ${this.#bytes} bytes of messages wait to be sent; await earlier calls before making more`;
      throw new HearsayError('ERR_SEND_QUEUE_FULL', text);
    }
    const lane = this.#lanes.get(key) ?? { key, waiting: new Fifo(), open: 0, openMax, workedMs: this.#clock.now() };
    this.#lanes.set(key, lane);
    this.#bytes += bytes;
    try {
      return await new Promise((resolve, reject) => {
        lane.waiting.push({ name, args, messages, resolve, reject });
        this.#proceed(lane);
      });
    } finally {
      this.#bytes -= bytes;
    }
  }

  /**
   * Starts as many queued calls as the limits allow. `changed` is a lane in which a call was just added or finished.
   */
  #proceed(changed?: Lane): void {
    if (changed?.waiting.size) this.#ready.add(changed);
    else if (changed?.open === 0) this.#lanes.delete(changed.key);
    for (const lane of this.#ready) {
      if (this.#callsLeft <= 0) break;
      this.#ready.delete(lane);
      if (lane.waiting.size === 0 || lane.open >= lane.openMax) continue;
      this.#callsLeft -= Math.ceil((lane.waiting.first as Call).messages / MESSAGES_PER_CALL);
      this.#start(lane);
      this.#ready.add(lane);
      if (this.#callsLeft <= 0) this.#awaitTurn();
    }
    this.#onProgress?.();
  }

  #awaitTurn(): void {
    const next = (): void => {
      this.#callsLeft = CALLS_PER_TURN;
      this.#proceed();
    };
    this.#bridge.call('barrier').then(next, next);
  }

  #start(lane: Lane): void {
    const { name, args, resolve, reject } = lane.waiting.shift() as Call;
    lane.open++;
    this.#bridge.call(name, ...args).then(
      (value) => {
        lane.open--;
        lane.workedMs = this.#clock.now();
        resolve(value);
        this.#proceed(lane);
      },
      (error: unknown) => {
        lane.open--;
        reject(error);
        // If the member is unreachable, also fail the calls that wait for a stream to it. Otherwise they would all run
        // into the same timeout, STREAMS_PER_MEMBER at a time.
        const isUnreachable =
          (error as HearsayError).code === 'ERR_STREAM_FAILED' && this.#clock.now() - lane.workedMs >= UNREACHABLE_MS;
        if (isUnreachable) while (lane.waiting.size > 0) lane.waiting.shift()?.reject(error);
        this.#proceed(lane);
      },
    );
  }

  /** True when no call is queued here, and no broadcast is still in flight at the engine. */
  get #isDrained(): boolean {
    for (const { key, waiting } of this.#lanes.values()) if (key === 'broadcast' || waiting.size > 0) return false;
    return true;
  }

  /**
   * Waits up to half of the timeout for queued messages to be sent, and then leaves. A `timeoutMs` of 0 means no time
   * limit.
   */
  async #leave(timeoutMs: number): Promise<boolean> {
    const beganMs = this.#clock.now();
    let cancel: (() => void) | undefined;
    await new Promise<void>((resolve) => {
      if (timeoutMs > 0) cancel = this.#clock.after(timeoutMs / 2, resolve);
      this.#onProgress = () => this.#isDrained && resolve();
    });
    cancel?.();
    this.#onProgress = undefined;
    return this.#bridge.call('leave', timeoutMs && Math.max(timeoutMs / 2, timeoutMs - (this.#clock.now() - beganMs)));
  }
}
