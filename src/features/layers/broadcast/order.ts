import { BoundedMap } from '../../../core/util/bounded-map.ts';
import { AGO_MS_MAX, bootIdOf, countOf, type Place } from './message.ts';

/** A message waits this long for an earlier one of the same sender. */
export const ORDER_MS = 5000;
/**
 * A shorter limit on how long a message waits for its predecessor, ms. It applies when the predecessor was sent around
 * the time of our join. The sender may not have known us then, so the predecessor may never come.
 */
export const JOIN_ORDER_MS = 1000;
/** The maximum number of messages that wait at the same time, and their maximum total size in bytes. */
export const ORDERED_MAX = 1024;
export const ORDERED_BYTES_MAX = 64 * 1024 * 1024;
/** The maximum number of senders whose last message is remembered. */
const SENDERS_MAX = 4096;

/** Assigns each ordered message of this member its Place in the order. */
export class OrderedSender {
  #lastCount = 0;
  #lastMs = Number.NEGATIVE_INFINITY;

  /** Returns the place of the next message. `count` is the counter in its id. */
  next(nowMs: number, count: number): Place {
    const place = { before: this.#lastCount, agoMs: Math.min(AGO_MS_MAX, nowMs - this.#lastMs) };
    this.#lastCount = count;
    this.#lastMs = nowMs;
    return place;
  }
}

/** The gap of missing messages in front of a sender's first waiting message. */
export interface Gap extends Place {
  /** The id counters of the last delivered message, and of the waiting message. */
  readonly last: number;
  readonly count: number;
  /** Gives up on the missing messages. */
  readonly skip: () => void;
}

interface Waiting extends Place {
  readonly bootId: number;
  readonly count: number;
  readonly untilMs: number;
  readonly bytes: number;
  readonly pass: () => void;
}

/**
 * Passes on the messages of each sender in the order in which they were sent. If an earlier message does not arrive in
 * time, it is skipped.
 */
export class OrderedReceiver {
  /** Counter of the last delivered message, by the sender's boot id. */
  readonly #last = new BoundedMap<number, number>(SENDERS_MAX);
  /** The waiting messages, the oldest first. */
  readonly #waiting = new Set<Waiting>();
  /** The waiting messages whose timeout is only JOIN_ORDER_MS, the oldest first. */
  readonly #impatient = new Set<Waiting>();
  readonly #isAroundJoin: (sentMs: number) => boolean;
  #bytes = 0;

  /** `isAroundJoin` returns true if `sentMs` is so close to our join that the sender may not have known us yet. */
  constructor(isAroundJoin: (sentMs: number) => boolean = () => false) {
    this.#isAroundJoin = isAroundJoin;
  }

  get dueMs(): number {
    return this.#next()?.untilMs ?? Number.POSITIVE_INFINITY;
  }

  get hasWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /**
   * Returns the current gaps, by the sender's boot id. Messages that precede the first one that we got from a sender do
   * not count as a gap.
   */
  gaps(): Map<number, Gap> {
    const gaps = new Map<number, Gap>();
    for (const one of this.#waiting) {
      const [last, other] = [this.#last.get(one.bootId), gaps.get(one.bootId)];
      if (last !== undefined && (other === undefined || isBefore(one.count, other.count)))
        gaps.set(one.bootId, { ...one, last, skip: () => this.#stopWaiting(one) });
    }
    return gaps;
  }

  /**
   * Calls `pass` once the message is next in its sender's order. Returns false, and never calls it, when this message
   * or a later one was already passed on. `bytes` is the memory that the message holds while it waits.
   */
  add(nowMs: number, id: string, { before, agoMs }: Place, bytes: number, pass: () => void): boolean {
    const [bootId, count] = [bootIdOf(id), countOf(id)];
    const last = this.#last.get(bootId);
    if (last !== undefined && !isBefore(last, count)) return false;
    const isImpatient = last === undefined && this.#isAroundJoin(nowMs - agoMs);
    const one = {
      bootId,
      count,
      before,
      agoMs,
      untilMs: nowMs + (isImpatient ? JOIN_ORDER_MS : ORDER_MS),
      bytes,
      pass,
    };
    if (isImpatient) this.#impatient.add(one);
    this.#waiting.add(one);
    this.#bytes += bytes;
    this.#passReady(bootId);
    // Do not wait for a predecessor that will not arrive any more. That is the case if it was sent long ago
    // (`agoMs > ORDER_MS`), or before this node started (`agoMs > nowMs`, because `nowMs` counts from our start).
    if (agoMs > ORDER_MS || (last === undefined && agoMs > nowMs)) this.#stopWaiting(one);
    while (this.#waiting.size > ORDERED_MAX || this.#bytes > ORDERED_BYTES_MAX) this.#stopWaitingForOldest();
    return true;
  }

  /** Delivers the messages whose wait has timed out, and skips their missing predecessors. */
  tick(nowMs: number): void {
    while (this.dueMs <= nowMs) this.#stopWaitingForOldest();
  }

  /** The message whose wait ends first. */
  #next(): Waiting | undefined {
    const [[oldest], [impatient]] = [this.#waiting, this.#impatient];
    return oldest && impatient && impatient.untilMs < oldest.untilMs ? impatient : oldest;
  }

  #stopWaitingForOldest(): void {
    const next = this.#next();
    if (next !== undefined) this.#stopWaiting(next);
  }

  /** Delivers `one` without waiting for missing messages. Its sender's earlier waiting messages are delivered first. */
  #stopWaiting(one: Waiting): void {
    while (this.#waiting.has(one)) {
      let first = one;
      for (const other of this.#waiting)
        if (other.bootId === one.bootId && isBefore(other.count, first.count)) first = other;
      this.#pass(first);
      this.#passReady(one.bootId);
    }
  }

  /** Delivers all waiting messages of a sender that have no missing predecessor. */
  #passReady(bootId: number): void {
    const isReady = (one: Waiting): boolean => {
      const last = this.#last.get(bootId);
      return one.bootId === bootId && last !== undefined && !isBefore(last, one.before);
    };
    for (let one = this.#find(isReady); one !== undefined; one = this.#find(isReady)) this.#pass(one);
  }

  #find(isWanted: (one: Waiting) => boolean): Waiting | undefined {
    for (const one of this.#waiting) if (isWanted(one)) return one;
    return undefined;
  }

  #pass(one: Waiting): void {
    this.#waiting.delete(one);
    this.#impatient.delete(one);
    this.#bytes -= one.bytes;
    this.#last.set(one.bootId, one.count);
    one.pass();
  }
}

/** Compares two id counters, which wrap around to 0 after 2^32 messages. */
function isBefore(count: number, other: number): boolean {
  return ((count - other) | 0) < 0;
}
