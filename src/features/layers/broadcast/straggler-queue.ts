import type { MemberRef } from '../../../core/protocol/layer.ts';
import { assert } from '../../../core/util/assert.ts';
import { Fifo } from '../../../core/util/fifo.ts';
import { Forwarder, type ForwarderParts, STRAGGLER_MS } from './forwarder.ts';
import type { TreeMessage } from './message.ts';
import { MESSAGE_BYTES_MAX, PART_BYTES } from './part.ts';
import { Timeouts } from './timeouts.ts';
import { PARTS_MAX, SILENT_MS, StreamWindow } from './windows.ts';

/** A straggler that is further behind than this misses the next message, bytes. */
export const STRAGGLER_BYTES_MAX = MESSAGE_BYTES_MAX;
/** The same for a message whose sender waits for its report, and so for this member too. */
export const AWAITED_BYTES_MAX = 16 * MESSAGE_BYTES_MAX;
/**
 * A straggler stays out of the trees for at least this long, ms. That we reach it quickly does not show that the
 * forwarders do, and each return that fails holds up the others.
 */
const SEPARATE_MS_MIN = 10_000;

/** Where a part stands in its message, and whether the sender wants that message's report. */
export interface PartRole {
  readonly isFirst: boolean;
  readonly isAwaited: boolean;
}

/** Sends the parts of our long messages to one slow member, which their trees leave out, at that member's own pace. */
export class StragglerQueue {
  /** The parts in flight, by id. */
  readonly forwarders = new Map<string, Forwarder>();
  readonly position: number;
  readonly #member: MemberRef;
  readonly #parts: ForwarderParts;
  readonly #nowMs: () => number;
  readonly #sinceMs: number;
  readonly #window = new StreamWindow();
  readonly #waiting = new Fifo<{ readonly part: TreeMessage; readonly done: () => void }>();
  #bytes = 0;
  #isDropping = false;
  #isFastAgain = false;

  constructor(parts: ForwarderParts, member: MemberRef, nowMs: () => number) {
    // This member's round trips must not lengthen the timeouts for the others.
    this.#parts = { ...parts, timeouts: new Timeouts(parts.port.view) };
    this.#member = member;
    this.#nowMs = nowMs;
    this.#sinceMs = nowMs();
    this.position = parts.port.view.places.positionOf(member.name);
  }

  get dueMs(): number {
    return Math.min(...Array.from(this.forwarders.values(), ({ dueMs }) => dueMs));
  }

  /** True when the member has caught up or is gone. */
  get isOver(): boolean {
    const mayReturn = this.#isFastAgain && this.#nowMs() - this.#sinceMs >= SEPARATE_MS_MIN;
    return this.forwarders.size + this.#waiting.size === 0 && (mayReturn || this.#isGone);
  }

  get #isGone(): boolean {
    return this.#parts.port.find(this.#member.name) !== this.#member;
  }

  /** Calls `done` when the member has the part, or will not get it. Overflow drops whole messages. */
  add(part: TreeMessage, { isFirst, isAwaited }: PartRole, done: () => void): void {
    if (isFirst) this.#isDropping = this.#bytes > (isAwaited ? AWAITED_BYTES_MAX : STRAGGLER_BYTES_MAX);
    if (this.#isDropping) this.#drop(part, done);
    else {
      this.#waiting.push({ part, done });
      this.#bytes += part.data.length;
    }
  }

  proceed(nowMs: number): void {
    for (const [id, forwarder] of this.forwarders) {
      if (forwarder.dueMs <= nowMs) forwarder.tick(nowMs);
      if (forwarder.isOver) this.forwarders.delete(id);
    }
    const takesNothing = this.#isGone || this.#parts.receivers.of(this.#member).stalledMs(nowMs) >= SILENT_MS;
    for (let next = this.#waiting.first; next; next = this.#waiting.first) {
      const hasCapacity = this.#window.hasCapacity() && this.forwarders.size < PARTS_MAX;
      if (!hasCapacity && !takesNothing) return;
      this.#waiting.shift();
      this.#bytes -= next.part.data.length;
      if (hasCapacity) this.#send(nowMs, next.part, next.done);
      else this.#drop(next.part, next.done);
    }
    assert(this.#bytes === 0, 'an empty queue holds no bytes');
  }

  #send(sentMs: number, part: TreeMessage, done: () => void): void {
    const forwarder = new Forwarder(sentMs, this.#parts, this.position, part);
    const release = this.#window.take(sentMs, part.data.length);
    this.forwarders.set(part.id, forwarder);
    forwarder.handOver(sentMs, this.#member);
    forwarder.ask(0, ({ silent }) => {
      release(this.#nowMs(), silent === 0);
      // The short last part of a message is fast on any link.
      if (part.data.length >= PART_BYTES) this.#isFastAgain = silent === 0 && this.#nowMs() - sentMs < STRAGGLER_MS;
      done();
    });
  }

  #drop({ id }: TreeMessage, done: () => void): void {
    const nowMs = this.#nowMs();
    this.#parts.delivery.gaveUp?.(nowMs, this.#member, id, nowMs);
    done();
  }
}
