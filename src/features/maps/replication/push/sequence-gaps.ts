import { BoundedMap } from '../../../../core/util/bounded-map.ts';
import type { WriterLog } from '../../reconcile/writer-log.ts';
import type { RecordName } from './rumors.ts';

/** The pause before a request and between two requests, ms. A write that was only overtaken arrives meanwhile. */
const GAP_MS = 150;
/** A write that was overwritten before it was sent leaves a gap that nobody can fill, so the requests have to end. */
const GAP_REQUESTS = 5;
/** A wider gap is no lost packet, but a late start, a partition, or a burst that is under way. */
const GAP_WIDTH_MAX = 128;
/** Maximum number of missing writes. Anti-entropy finds further ones. */
const MISSING_MAX = 512;

interface Missing extends RecordName {
  requestsLeft: number;
}

/**
 * Finds lost writes by the gaps that they leave in their writer's sequence numbers. Checksums cannot show them while
 * writes go on, because they then differ all the time.
 */
export class SequenceGaps {
  /** When take() is due. */
  dueMs = Number.POSITIVE_INFINITY;
  readonly #log: WriterLog;
  /** For each writer, the sequence up to which its gaps have been noted. */
  readonly #noted = new BoundedMap<string, number>(MISSING_MAX);
  #missing: Missing[] = [];

  constructor(log: WriterLog) {
    this.#log = log;
  }

  /** Notes a record that has arrived, and that its writer sends only once. */
  note(nowMs: number, { writer, sequence }: RecordName): void {
    if (sequence === 1 || this.#log.isCovered(writer, sequence - 1)) return;
    const noted = this.#noted.get(writer) ?? 0;
    this.#noted.set(writer, Math.max(noted, sequence));
    let first = sequence;
    while (first - 1 > noted && !this.#has(writer, first - 1)) {
      first--;
      if (sequence - first > GAP_WIDTH_MAX) return;
    }
    for (; first < sequence && this.#missing.length < MISSING_MAX; first++)
      this.#missing.push({ writer, sequence: first, requestsLeft: GAP_REQUESTS });
    if (this.#missing.length > 0) this.dueMs = Math.min(this.dueMs, nowMs + GAP_MS);
  }

  /** The writes to request now, the oldest first. */
  take(nowMs: number): readonly RecordName[] {
    const wanted = this.#missing.filter(({ writer, sequence }) => !this.#has(writer, sequence));
    this.#missing = wanted.filter((missing) => --missing.requestsLeft > 0);
    this.dueMs = this.#missing.length > 0 ? nowMs + GAP_MS : Number.POSITIVE_INFINITY;
    return wanted;
  }

  /** The log forgets what it has seen beyond its 256th gap, but still finds the records. */
  #has(writer: string, sequence: number): boolean {
    return this.#log.isCovered(writer, sequence) || this.#log.slotOf(writer, sequence) >= 0;
  }
}
