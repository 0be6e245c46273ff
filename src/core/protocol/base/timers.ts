import { assert } from '../../util/assert.ts';

/** The kinds of timers. */
export const TIMER = {
  /** Start of the next protocol period. */
  probeTick: 0,
  gossipTick: 1,
  pushPullTick: 2,
  /** The two timers of a Ping; `subject` is its sequence number. */
  pingStep: 3,
  pingEnd: 4,
  /**
   * We are pinging on behalf of another member and have no ack yet: send that member a nack. `subject` is our ping's
   * sequence number.
   */
  indirectNack: 5,
  /** A ping that we sent on behalf of another member has expired: discard its state. */
  indirectEnd: 6,
  /** A suspicion ends; `subject` is the slot. */
  suspicion: 7,
  /** A ping to an address got no answer. */
  addressPing: 8,
  /** A stream exchange has timed out without the I/O driver reporting its result. */
  streamEnd: 9,
  /** An extra state exchange after a join, ahead of the next regular exchange. */
  earlyExchange: 10,
  /** Continue merging a large member list. Such a merge is spread over several turns of the event loop. */
  mergeTurn: 11,
  /** Start of the next interval of ring probing. */
  ringTick: 13,
  /** The successor is gone: probe the next one. */
  ringSuccessor: 16,
  /** Send the queued urgent updates. If there are none, the next one may be sent without delay. */
  urgentNews: 17,
  /** Notify a suspect of our suspicion; `subject` is the slot. */
  remind: 18,
  /**
   * The successor on the ring should have sent a heartbeat by now; `subject` is 1 when this check was
   * postponed.
   */
  ringWatch: 19,
  /** The next step of taking our name back after a restart at another address (see NameClaim). */
  nameClaim: 20,
  /** Our process has not paused for a while: stop announcing that it is prone to pauses (see Pauses). */
  pausesForgotten: 21,
  /** The timer of a layer; `subject` is the layer's id. */
  layer: 22,
  /** The next round of gossip for messages of layers. */
  layerGossip: 23,
  /** Send the queued updates to the other zones. If there are none, the next one may be sent without delay. */
  zoneUpdates: 24,
  /** The ping that verifies a new member's address was answered, or has timed out. `subject` is its sequence number. */
  addressValidation: 25,
  /** Send the list of the members that joined in a join burst. */
  joinList: 26,
  /** The next step of the check of an accusation; `subject` is the id of the check. */
  accusationCheck: 27,
  /** Compare our member list with that of our successor. */
  repair: 28,
} as const;
export type TimerKind = (typeof TIMER)[keyof typeof TIMER];

/** A bit mask of the timer kinds that are urgent, because other members wait for what they trigger. */
const URGENT_KINDS = [
  TIMER.indirectNack,
  TIMER.mergeTurn,
  TIMER.joinList,
  TIMER.ringTick,
  TIMER.ringSuccessor,
  TIMER.ringWatch,
  TIMER.accusationCheck,
].reduce<number>((bits, kind) => bits | (1 << kind), 0);

export interface Timer {
  readonly dueMs: number;
  readonly kind: TimerKind;
  readonly subject: number;
  /** Unique per engine. It also decides the order of timers that are due at the same time. */
  readonly token: number;
}

/** The maximum number of timers. A timer's "place" is the index of its row in Timers.#rows. */
const PLACES_MAX = 2 ** 21;
/** The limit at which the timer counter `#made` wraps around. A timer's token is #made x PLACES_MAX + its row index. */
const MADE_MAX = 2 ** 32;

/**
 * A time that is earlier than any clock time. V8 stores an integer of this size inline, whereas it would box -Infinity.
 */
export const LONG_AGO_MS = -(2 ** 30);

/** The offsets of a timer's fields within its row in #rows. */
const DUE = 0;
/**
 * The offset of the timer's token, which is 0 in a free row. Free rows form a linked list: their DUE field holds the
 * index of the next free row plus 1 (0 = none).
 */
const TOKEN = 1;
/** CANCELLED, or the timer's TimerKind. */
const KIND = 2;
const SUBJECT = 3;
const STRIDE = 4;
const CANCELLED = -1;
/** Cancelled timers are purged in one pass when they outnumber both the active timers and this minimum. */
const CANCELLED_MIN = 16;

/** An engine is overloaded for `forMs` after timers were `lateMs` late, and while one is `overdueMs` overdue. */
export const OVERLOAD = { lateMs: 15, forMs: 1000, overdueMs: 120 } as const;

/**
 * The timers of an engine, earliest first; timers with the same time fire in the order in which they were made. They
 * are in a binary heap, except those of suspicions. Most suspicions last equally long, so a new suspicion timer is
 * usually due last, and is appended to a FIFO queue, the "line".
 *
 * The fields of a timer form one row of a flat array, and the heap and the line contain row indexes ("places"). The
 * reason: a process with thousands of engines has tens of thousands of timers. Garbage collections would copy them if
 * they were objects, and each additional array would cost another cache miss.
 *
 * A cancelled timer stays until it reaches the front. Nearly all timers are cancelled, and taking each out of the
 * middle would cost more than all the rest.
 */
export class Timers {
  readonly #rows: number[] = [];
  /** A binary heap of row indexes, earliest timer first. Only the first #heapSize entries are used. */
  readonly #heap: number[] = [];
  #heapSize = 0;
  /** A FIFO queue of the row indexes of suspicion timers, earliest first. Entries [#lineFirst, #lineEnd) are used. */
  readonly #line: number[] = [];
  #lineFirst = 0;
  #lineEnd = 0;
  #cancelled = 0;
  /** The head of the list of free rows: a row index plus 1, or 0 when the list is empty. */
  #free = 0;
  #made = 0;
  /** Time of the current call into the engine, for code that gets no `nowMs`. */
  nowMs = LONG_AGO_MS;
  /** The latest due time of any urgent timer, that is, of a timer that other members wait for. */
  urgentUntilMs = LONG_AGO_MS;
  /**
   * How late the first timer was when timers last fired. A timer that became due during that delay looks punctual by
   * itself, although the engine has not run.
   */
  turnLateMs = 0;
  #overloadedUntilMs = LONG_AGO_MS;

  /** True while timers keep firing late. We then assume that the other members are short of CPU too. */
  get isOverloaded(): boolean {
    return this.nowMs < this.#overloadedUntilMs || this.nowMs - (this.nextMs() ?? this.nowMs) >= OVERLOAD.overdueMs;
  }

  /** How long ago the last overload ended, ms; 0 during one. */
  get calmMs(): number {
    return this.isOverloaded ? 0 : this.nowMs - this.#overloadedUntilMs;
  }

  noteLateness(usualMs: number): void {
    if (usualMs >= OVERLOAD.lateMs) this.#overloadedUntilMs = this.nowMs + OVERLOAD.forMs;
  }

  /** Number of waiting timers. */
  get size(): number {
    return this.#heapSize + this.#lineEnd - this.#lineFirst - this.#cancelled;
  }

  /** Schedules a timer. Returns the token for cancel(). */
  schedule(dueMs: number, kind: TimerKind, subject: number): number {
    assert(Number.isFinite(dueMs), 'a timer needs a finite time');
    if (((URGENT_KINDS >>> kind) & 1) !== 0) this.prioritize(dueMs);
    const rows = this.#rows;
    const isNew = this.#free === 0;
    const place = isNew ? rows.length / STRIDE : this.#free - 1;
    assert(place < PLACES_MAX, 'an engine has at most 2^21 timers');
    this.#made = this.#made + 1 < MADE_MAX ? this.#made + 1 : 1;
    const token = this.#made * PLACES_MAX + place;
    const at = place * STRIDE;
    if (isNew) rows.push(dueMs, token, kind, subject);
    else {
      this.#free = rows[at + DUE] as number;
      rows[at + DUE] = dueMs;
      rows[at + TOKEN] = token;
      rows[at + KIND] = kind;
      rows[at + SUBJECT] = subject;
    }
    if (kind === TIMER.suspicion && this.#isLast(place)) this.#line[this.#lineEnd++] = place;
    else this.#rise(this.#heapSize++, place);
    return token;
  }

  /** Marks the timers that are due by `dueMs` as urgent, because other members are waiting for one of them. */
  prioritize(dueMs: number): void {
    if (dueMs > this.urgentUntilMs) this.urgentUntilMs = dueMs;
  }

  /** Cancels a timer. Does nothing when it has fired already, or for token 0. */
  cancel(token: number): void {
    const rows = this.#rows;
    // Computes token % PLACES_MAX without the slow modulo operation on doubles.
    const at = (token - Math.floor(token / PLACES_MAX) * PLACES_MAX) * STRIDE;
    if (token === 0 || rows[at + TOKEN] !== token || rows[at + KIND] === CANCELLED) return;
    rows[at + KIND] = CANCELLED;
    this.#cancelled++;
    if (this.#cancelled > CANCELLED_MIN && this.#cancelled > this.size) this.#removeCancelled();
  }

  /** The next deadline. */
  nextMs(): number | undefined {
    const place = this.#first();
    return place < 0 ? undefined : this.#rows[place * STRIDE + DUE];
  }

  /** Removes and returns the earliest timer that is due at `nowMs`. */
  pop(nowMs: number): Timer | undefined {
    const place = this.#first();
    const rows = this.#rows;
    const at = place * STRIDE;
    if (place < 0 || (rows[at + DUE] as number) > nowMs) return undefined;
    const timer = {
      dueMs: rows[at + DUE] as number,
      kind: rows[at + KIND] as TimerKind,
      subject: rows[at + SUBJECT] as number,
      token: rows[at + TOKEN] as number,
    };
    if (this.#heapSize > 0 && place === this.#heap[0]) this.#removeTop();
    else this.#release(this.#line[this.#lineFirst++] as number);
    return timer;
  }

  /**
   * Returns the row index of the earliest active timer, or -1. Discards the cancelled timers that are due before it.
   */
  #first(): number {
    while (this.#heapSize > 0 && this.#isCancelled(this.#heap[0] as number)) {
      this.#removeTop();
      this.#cancelled--;
    }
    while (this.#lineFirst < this.#lineEnd && this.#isCancelled(this.#line[this.#lineFirst] as number)) {
      this.#release(this.#line[this.#lineFirst++] as number);
      this.#cancelled--;
    }
    if (2 * this.#lineFirst >= this.#lineEnd) this.#closeUp();
    const top = this.#heapSize === 0 ? -1 : (this.#heap[0] as number);
    if (this.#lineEnd === 0) return top;
    const next = this.#line[this.#lineFirst] as number;
    return top >= 0 && this.#isBefore(top, next) ? top : next;
  }

  /** Compacts the queue `#line` by moving its entries to the start of the array. */
  #closeUp(): void {
    const first = this.#lineFirst;
    if (first === 0) return;
    this.#lineFirst = 0;
    this.#lineEnd -= first;
    for (let i = 0; i < this.#lineEnd; i++) this.#line[i] = this.#line[first + i] as number;
  }

  /** True when the timer in row `place` is due after all timers in the queue `#line`, so that it can be appended. */
  #isLast(place: number): boolean {
    return this.#lineFirst === this.#lineEnd || this.#isBefore(this.#line[this.#lineEnd - 1] as number, place);
  }

  #isCancelled(place: number): boolean {
    return this.#rows[place * STRIDE + KIND] === CANCELLED;
  }

  #removeCancelled(): void {
    const [heap, line] = [this.#heap, this.#line];
    this.#heapSize = this.#keepWaiting(heap, 0, this.#heapSize);
    this.#lineEnd = this.#keepWaiting(line, this.#lineFirst, this.#lineEnd);
    this.#lineFirst = 0;
    this.#cancelled = 0;
    for (let i = (this.#heapSize >> 1) - 1; i >= 0; i--) this.#sink(i, heap[i] as number);
  }

  /**
   * Moves the timers in places[first, end) to the start of the array, and releases the cancelled ones. Returns the
   * number of timers that remain.
   */
  #keepWaiting(places: number[], first: number, end: number): number {
    let kept = 0;
    for (let i = first; i < end; i++) {
      const place = places[i] as number;
      if (this.#isCancelled(place)) this.#release(place);
      else places[kept++] = place;
    }
    return kept;
  }

  #removeTop(): void {
    this.#release(this.#heap[0] as number);
    const last = this.#heap[--this.#heapSize] as number;
    if (this.#heapSize > 0) this.#sink(0, last);
  }

  #release(place: number): void {
    this.#rows[place * STRIDE + TOKEN] = 0;
    this.#rows[place * STRIDE + DUE] = this.#free;
    this.#free = place + 1;
  }

  #rise(from: number, place: number): void {
    const heap = this.#heap;
    let at = from;
    while (at > 0) {
      const up = (at - 1) >> 1;
      const parent = heap[up] as number;
      if (!this.#isBefore(place, parent)) break;
      heap[at] = parent;
      at = up;
    }
    heap[at] = place;
  }

  #sink(from: number, place: number): void {
    const heap = this.#heap;
    let at = from;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= this.#heapSize) break;
      if (child + 1 < this.#heapSize && this.#isBefore(heap[child + 1] as number, heap[child] as number)) child++;
      const candidate = heap[child] as number;
      if (!this.#isBefore(candidate, place)) break;
      heap[at] = candidate;
      at = child;
    }
    heap[at] = place;
  }

  #isBefore(a: number, b: number): boolean {
    const rows = this.#rows;
    const first = a * STRIDE;
    const second = b * STRIDE;
    const difference = (rows[first + DUE] as number) - (rows[second + DUE] as number);
    return difference < 0 || (difference === 0 && (rows[first + TOKEN] as number) < (rows[second + TOKEN] as number));
  }
}
