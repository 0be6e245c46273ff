import type { Address } from '../../util/address.ts';
import type { SlicedTask } from '../../util/sliced-task.ts';
import { acceptsAllLinks } from '../../wire/capabilities.ts';
import { fitsLink, packLayerFrame } from '../../wire/layer-frame.ts';
import type { StreamEnvelope } from '../../wire/stream.ts';
import type { PackJob } from '../../wire/stream-job.ts';
import { TIMER } from '../base/timers.ts';
import type { LinkMessage, StreamAnswer, StreamRequest, WantedState } from '../base/types.ts';
import type { Context } from '../table/context.ts';

/** The result of handling a message of an exchange. */
export interface ReplyStep {
  readonly answer: Uint8Array | undefined;
  readonly expectsReply: boolean;
  /** Why the exchange has failed, or undefined. */
  readonly problem: string | undefined;
}

type Made = Pick<StreamRequest, 'bytes' | 'pack'>;

/** One request/reply exchange over a stream that we open. */
export interface Exchange {
  readonly to: Address;
  readonly expectsReply: boolean;
  readonly deadlineMs: number;
  /** Makes the plain message. Called when the driver is about to send it. */
  readonly message: () => Uint8Array;
  /** Preparatory work for message(), which the driver may run in earlier turns. */
  readonly preparation?: SlicedTask<void>;
  /** True when compression would not make the message shorter. */
  readonly isDense?: boolean;
  readonly link?: LinkMessage | undefined;
  /** Set when the message is our full state, as in a push-pull. */
  readonly state?: WantedState;
  /**
   * Handles a reply, in an exchange that has more than one round trip. Returns our next message, and whether another
   * reply is expected. When none is, finish() is called.
   */
  readonly reply?: (reply: Uint8Array) => SlicedTask<ReplyStep>;
  /**
   * Called when the exchange ends. On success, `reply` is the last reply, or empty if none was expected. On failure,
   * `reply` is undefined and `error` says why.
   */
  readonly finish: (nowMs: number, reply: Uint8Array | undefined, error: string) => void;
}

const NO_BYTES = new Uint8Array(0);
/** An exchange fails this long after its deadline if the driver has still not reported its result, ms. */
const GRACE_MS = 1000;

/**
 * A stream request that builds its bytes only when they are needed. So a refused connection does not cost the encoding
 * of a state with thousands of members.
 */
class StreamRequestState implements StreamRequest {
  readonly id: number;
  readonly to: Address;
  readonly expectsReply: boolean;
  readonly deadlineMs: number;
  readonly state: WantedState | undefined;
  readonly preparation: SlicedTask<void> | undefined;
  readonly link: LinkMessage | undefined;
  readonly #make: () => Made;
  #made: Made | undefined;

  constructor(
    id: number,
    { to, expectsReply, deadlineMs, state, preparation, link }: Exchange,
    mayDefer: boolean,
    make: () => Made,
  ) {
    this.id = id;
    this.state = mayDefer ? state : undefined;
    this.preparation = preparation;
    this.link = link;
    this.to = to;
    this.expectsReply = expectsReply;
    this.deadlineMs = deadlineMs;
    this.#make = make;
  }

  get bytes(): Uint8Array {
    this.#made ??= this.#make();
    return this.#made.bytes;
  }

  get pack(): PackJob | undefined {
    this.#made ??= this.#make();
    return this.#made.pack;
  }
}

/**
 * Tracks the exchanges on streams that we open. It hands each request to the driver, and matches the driver's results
 * to the requests. No exchange outlasts its deadline.
 */
export class Streams {
  readonly #context: Context;
  readonly #envelope: StreamEnvelope;
  readonly #open = new Map<number, { exchange: Exchange; token: number }>();
  readonly #waiting: number[] = [];
  #lastId = 0;

  constructor(context: Context, envelope: StreamEnvelope) {
    this.#context = context;
    this.#envelope = envelope;
  }

  start(exchange: Exchange): void {
    const id = ++this.#lastId;
    const token = this.#context.timers.schedule(exchange.deadlineMs + GRACE_MS, TIMER.streamEnd, id);
    this.#open.set(id, { exchange, token });
    this.#waiting.push(id);
  }

  /**
   * Prepares a layer's message to be sent over a link to this member. A link is a persistent TCP connection between two
   * members. Returns undefined when either side does not support such links, or when the message is too long for one.
   */
  linkMessage(
    slot: number,
    message: Uint8Array,
    tail: Uint8Array | undefined,
    isDense: boolean,
    isAwaited: boolean,
  ): LinkMessage | undefined {
    const { members, self } = this.#context;
    if (
      !acceptsAllLinks(self.layers & members.layers(slot)) ||
      !fitsLink(message.length + (tail?.length ?? 0), isDense)
    )
      return undefined;
    return {
      member: members.name(slot),
      tail,
      isAwaited,
      frame: () => (isDense || tail ? message : packLayerFrame(message, this.#envelope.options)),
    };
  }

  poll(mayDefer: boolean): StreamRequest | undefined {
    if (this.#waiting.length === 0) return undefined;
    for (let id = this.#waiting.shift(); id !== undefined; id = this.#waiting.shift()) {
      const entry = this.#open.get(id);
      if (entry === undefined) continue;
      return new StreamRequestState(id, entry.exchange, mayDefer, () => {
        const plain = entry.exchange.message();
        if (entry.exchange.isDense) return { bytes: this.#envelope.wrapPacked(plain, true), pack: undefined };
        const pack = mayDefer ? this.#envelope.packJob(plain) : undefined;
        return { bytes: pack ? NO_BYTES : this.#envelope.wrap(plain, true), pack };
      });
    }
    return undefined;
  }

  /** Handles the other side's message. Returns what to write now, and whether to continue reading. */
  *reply(id: number, reply: Uint8Array): SlicedTask<StreamAnswer> {
    const work = this.#open.get(id)?.exchange.reply?.(reply);
    const step = work && (yield* work);
    if (step === undefined || !step.expectsReply || step.problem !== undefined) {
      this.finish(this.#context.timers.nowMs, id, step?.problem === undefined ? reply : undefined, step?.problem ?? '');
    }
    const bytes =
      step?.answer === undefined ? NO_BYTES : yield* this.#envelope.wrapInTurns(this.#envelope.pack(step.answer), true);
    return { bytes, more: step?.expectsReply === true && step.problem === undefined };
  }

  finish(nowMs: number, id: number, reply: Uint8Array | undefined, error: string): void {
    const entry = this.#open.get(id);
    if (entry === undefined) {
      this.#context.stats.streamRepliesUnknown++;
      return;
    }
    this.#open.delete(id);
    this.#context.timers.cancel(entry.token);
    entry.exchange.finish(nowMs, reply, error);
  }
}
