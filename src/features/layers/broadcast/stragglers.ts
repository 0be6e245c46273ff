import type { MemberRef } from '../../../core/protocol/layer.ts';
import { assert } from '../../../core/util/assert.ts';
import { Fifo } from '../../../core/util/fifo.ts';
import type { Tally } from './combine.ts';
import { Forwarder, type ForwarderParts, STRAGGLER_MS, stragglerAgeMs } from './forwarder.ts';
import { type OwnMessage, ownMessage, SKIPPED_MAX, type TreeMessage } from './message.ts';
import { MESSAGE_BYTES_MAX, PART_BYTES } from './part.ts';
import { Timeouts } from './timeouts.ts';
import { PARTS_MAX, SILENT_MS, StreamWindow } from './windows.ts';

export interface StragglersPort extends Pick<StragglerPollsPort, 'poll'> {
  nowMs(): number;
  /** Sends a part along its tree. Returns a function that takes it out of the trees' window early. */
  sendOnTree(part: OwnMessage, done: () => void): () => void;
}

/** A part that is unconfirmed for this long is polled, ms. So a straggler is found in about half a second. */
const FIRST_POLL_MS = 50;
/** The number of parts that are watched at once. One is too few, because the straggler may be its first delegate. */
const WATCHED_MAX = 3;

interface Watched {
  readonly sentMs: number;
  dueMs: number;
  /** Who lacked the part at the last poll; undefined until half of the members have it. */
  lacking: readonly string[] | undefined;
}

interface StragglerPollsPort {
  /** Asks all members whether they have the part. Those that lack it count as silent. */
  poll(id: string, timeoutMs: number, finished: (tally: Tally) => void): void;
  /** These members hold up a part that half of the members have. `isOverdue`: that half had it at the previous poll. */
  found(names: readonly string[], isOverdue: boolean): void;
}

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
interface PartRole {
  readonly isFirst: boolean;
  readonly isAwaited: boolean;
}

/** Sends the parts of our long messages to one slow member, which their trees leave out, at that member's own pace. */
class StragglerQueue {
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

/**
 * Finds the members for which the parts of long messages wait. The sender gives a part to one delegate and gets one
 * report, so it has to ask who is late.
 */
class StragglerPolls {
  readonly #port: StragglerPollsPort;
  readonly #watched = new Map<string, Watched>();

  constructor(port: StragglerPollsPort) {
    this.#port = port;
  }

  get dueMs(): number {
    return Math.min(...Array.from(this.#watched.values(), ({ dueMs }) => dueMs));
  }

  watch(sentMs: number, id: string): void {
    if (this.#watched.size < WATCHED_MAX)
      this.#watched.set(id, { sentMs, dueMs: sentMs + FIRST_POLL_MS, lacking: undefined });
  }

  /** A backup delegate can finish a part before its second poll, but the next parts would wait in the same way. */
  confirmed(nowMs: number, id: string): void {
    const part = this.#watched.get(id);
    if (!part?.lacking || nowMs - part.sentMs < STRAGGLER_MS || nowMs < part.dueMs - STRAGGLER_MS) return;
    // One late part may be a TCP retransmission, so the member must have lacked another one too.
    const others = [...this.#watched.values()].flatMap((other) => (other !== part && other.lacking) || []);
    const names = part.lacking.filter((name) => others.includes(name));
    this.#port.found(names, true);
  }

  unwatch(id: string): void {
    this.#watched.delete(id);
  }

  tick(nowMs: number): void {
    for (const [id, part] of this.#watched) {
      if (nowMs < part.dueMs) continue;
      const ageMs = nowMs - part.sentMs;
      part.dueMs = Number.POSITIVE_INFINITY;
      this.#port.poll(id, Math.ceil(Math.max(STRAGGLER_MS, ageMs) / 2), ({ delivered, silent, names }) => {
        const lacked = part.lacking;
        // `delivered` includes the sender.
        part.lacking = delivered > 1 && delivered >= silent ? names : undefined;
        part.dueMs = part.sentMs + stragglerAgeMs(ageMs);
        if (!part.lacking || !this.#watched.has(id)) return;
        // If all have the part and its tree still waits, the last ones have got it on another path.
        this.#port.found(silent === 0 && lacked ? lacked : names, lacked !== undefined);
      });
    }
  }
}

/** Sends each part of a long message along a tree without the slow members, and to each of those separately. */
export class Stragglers {
  readonly #parts: ForwarderParts;
  readonly #port: StragglersPort;
  readonly #polls: StragglerPolls;
  readonly #queues = new Map<MemberRef, StragglerQueue>();
  /** The parts that hold the trees' window, by id. */
  readonly #releases = new Map<string, () => void>();

  constructor(parts: ForwarderParts, port: StragglersPort) {
    this.#parts = parts;
    this.#port = port;
    this.#polls = new StragglerPolls({
      poll: port.poll,
      found: (names, isOverdue) => this.#separate(names, isOverdue),
    });
  }

  get dueMs(): number {
    return Math.min(this.#polls.dueMs, ...Array.from(this.#queues.values(), ({ dueMs }) => dueMs));
  }

  get isIdle(): boolean {
    return this.#releases.size + this.#queues.size === 0;
  }

  forwarderOf(member: MemberRef, id: string): Forwarder | undefined {
    return this.#queues.get(member)?.forwarders.get(id);
  }

  /** Calls `done` when every member has the part or is given up. */
  send(part: OwnMessage, role: PartRole, done: () => void): void {
    const queues = [...this.#queues.values()];
    let left = 1 + queues.length;
    const countDown = (): void => void (--left === 0 && done());
    let isOnTree = true;
    const avoided = queues.map(({ position }) => position);
    const release = this.#port.sendOnTree({ ...part, avoided, skipped: avoided.length }, () => {
      isOnTree = false;
      // Each straggler costs us a copy of each part, so this weaker proof counts only while our uplink has room.
      if (this.#parts.timeouts.handOverMs < FIRST_POLL_MS) this.#polls.confirmed(this.#port.nowMs(), part.id);
      this.#release(part.id);
      countDown();
    });
    if (isOnTree) {
      this.#releases.set(part.id, release);
      this.#polls.watch(this.#port.nowMs(), part.id);
    }
    for (const queue of queues) queue.add(ownMessage(part, this.#parts.port.self.name), role, countDown);
  }

  proceed(nowMs: number): void {
    this.#polls.tick(nowMs);
    for (const [member, queue] of this.#queues) {
      queue.proceed(nowMs);
      if (queue.isOver) this.#queues.delete(member);
    }
  }

  #separate(names: readonly string[], isOverdue: boolean): void {
    const { port, receivers } = this.#parts;
    for (const name of names) {
      const member = port.find(name);
      if (!member || member === port.self || this.#queues.has(member) || this.#queues.size >= SKIPPED_MAX) continue;
      // A slow or stuck delegate has delayed the median itself, so its lateness needs no second proof.
      if (!isOverdue && !receivers.of(member).delaysStreams(this.#port.nowMs())) continue;
      // A part must cross the link to another zone only once.
      if (port.zones && port.zones.zoneOf(member) !== port.zones.own) continue;
      this.#queues.set(member, new StragglerQueue(this.#parts, member, this.#port.nowMs));
      // The parts in flight still reach this member along their trees, but the next ones do not wait for them.
      for (const id of this.#releases.keys()) this.#release(id);
    }
  }

  #release(id: string): void {
    this.#releases.get(id)?.();
    this.#releases.delete(id);
    this.#polls.unwatch(id);
  }
}
