import { backoffMs } from '../../../core/util/backoff.ts';

/** A holder gets this long for a batch. The time doubles while no write is answered. */
const BATCH = { firstMs: 1000, maxMs: 4000 };
/** A batch also gets the time that its values take on a slow link. */
const SLOW_BYTES_PER_MS = 100;
/** A batch takes no further write beyond this size. */
const BATCH_BYTES = 1024 * 1024;

interface Write {
  readonly request: { readonly map: string; readonly key?: string };
  readonly beganMs: number;
  readonly value: Uint8Array;
}

interface WritesPort<T> {
  /** The reachable holders of the map, the preferred one first. */
  holders(): readonly string[];
  /** True when the holder has told us its time, so that it can refuse late writes and take a batch in one message. */
  takesBatches(holder: string): boolean;
  /** Sends writes that the holder must not make after `limitMs` from now. */
  send(holder: string, writes: readonly T[], limitMs: number): void;
  release(read: T): void;
}

/**
 * The unanswered writes to one map that this node does not hold. A silent holder may only be paused, and its copy of a
 * write could overwrite a later one. So writes have a deadline, and go to the next holder only after it. To keep their
 * order, one batch is under way at a time, with one deadline: a holder that refuses a write refuses the rest too.
 */
export class MapWrites<T extends Write> {
  readonly #port: WritesPort<T>;
  readonly #writes = new Set<T>();
  /** The unanswered writes of the batch. */
  #batch = new Set<T>();
  /** The answers that have overtaken that of an earlier write. */
  readonly #answers = new Map<T, () => void>();
  /** The reads that wait for the answer to a write. */
  readonly #followers = new Map<T, T[]>();
  #last: T | undefined;
  #holder = '';
  #deadlineMs = 0;
  #wasLate = false;
  /** True when the holder keeps the batch's deadline, or has failed since it was sent. */
  #mayRepeat = false;
  #tries = 0;
  /** The members that have said that they do not hold the map, and when. They may open it for later writes. */
  readonly #refusedMs = new Map<string, number>();

  constructor(port: WritesPort<T>) {
    this.#port = port;
  }

  get first(): T | undefined {
    return this.#writes.values().next().value;
  }

  get isSending(): boolean {
    return this.#batch.size > 0;
  }

  add(write: T): void {
    this.#writes.add(write);
    this.#last = write;
  }

  /** Holds a read back until the latest write is answered. Returns false when it is answered already. */
  follow(read: T): boolean {
    const last = this.#last;
    if (!last || !this.#writes.has(last)) return false;
    if (!this.#followers.has(last)) this.#followers.set(last, []);
    this.#followers.get(last)?.push(read);
    return true;
  }

  delete(write: T): void {
    this.#writes.delete(write);
    this.#batch.delete(write);
    for (const read of this.#followers.get(write) ?? []) this.#port.release(read);
    this.#followers.delete(write);
  }

  /** Settles the writes in order: if an earlier one has to be repeated, so have those after it. `settle` calls delete(). */
  noteAnswer(write: T, settle: () => void): void {
    this.#batch.delete(write);
    this.#answers.set(write, settle);
    for (const next of this.#writes) {
      if (!this.#answers.has(next)) return;
      this.#tries = 0;
      this.#answers.get(next)?.();
    }
  }

  /** Notes that the holder has not made this write, because it came late or because the map is not there. */
  noteRefusal(nowMs: number, write: T, isLate: boolean): void {
    this.#batch.delete(write);
    if (isLate) this.#wasLate = true;
    else this.#refusedMs.set(this.#holder, nowMs);
  }

  /** Sends the next batch, unless the last one may still take effect. */
  advance(nowMs: number): void {
    const { first, isSending } = this;
    if (!first || (isSending && nowMs < this.#deadlineMs)) return;
    for (const [name, atMs] of this.#refusedMs) if (atMs < first.beganMs) this.#refusedMs.delete(name);
    const holders = this.#port.holders().filter((name) => !this.#refusedMs.has(name));
    const at = holders.indexOf(this.#holder);
    this.#mayRepeat ||= at < 0;
    if (isSending && !this.#mayRepeat) return;
    // New writes return to the preferred holder, because the reads go there.
    const holder = holders[isSending ? (at + 1) % holders.length : this.#wasLate ? Math.max(0, at) : 0];
    if (holder === undefined) return;
    const { writes, bytes } = this.#nextBatch(this.#port.takesBatches(holder));
    const limitMs = backoffMs(BATCH, ++this.#tries, 0) + bytes / SLOW_BYTES_PER_MS;
    this.#holder = holder;
    this.#wasLate = false;
    this.#mayRepeat = this.#port.takesBatches(holder);
    this.#batch = new Set(writes);
    this.#answers.clear();
    this.#deadlineMs = nowMs + limitMs;
    this.#port.send(holder, writes, limitMs);
  }

  #nextBatch(isOneMessage: boolean): { writes: T[]; bytes: number } {
    const [writes, keys] = [[] as T[], new Set<string>()];
    let bytes = 0;
    for (const write of this.#writes) {
      const { key = '' } = write.request;
      // Separate messages can overtake each other.
      if (bytes >= BATCH_BYTES || (!isOneMessage && keys.has(key))) break;
      keys.add(key);
      writes.push(write);
      bytes += key.length + write.value.length;
    }
    return { writes, bytes };
  }
}
