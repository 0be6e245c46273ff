import { BoundedMap } from '../../../core/util/bounded-map.ts';
import { bootIdOf, countOf, REPORT_MS } from './message.ts';

/** The numbers of senders, and of ranges per sender, that are remembered. The oldest are forgotten first. */
export const HISTORY_SENDERS_MAX = 4096;
export const HISTORY_RANGES_MAX = 256;

/** Consecutive message counters that have all arrived. They keep counting where the u32 of the ids wraps around. */
interface Range {
  first: number;
  last: number;
  /** When the messages that are missing before this range count as lost; Infinity once that has been reported. */
  lostMs: number;
}

interface Sender {
  readonly origin: string;
  /** In ascending order, and never empty. */
  readonly ranges: Range[];
}

/**
 * Records which messages of each sender have arrived. A sender numbers its messages, so one range describes any number
 * of them. That recognizes a duplicate however late it comes, and a hole between two ranges is a missed message.
 */
export class BroadcastHistory {
  readonly #senders = new BoundedMap<number, Sender>(HISTORY_SENDERS_MAX);
  readonly #missed: (origin: string) => void;
  dueMs = Number.POSITIVE_INFINITY;

  constructor(missed: (origin: string) => void) {
    this.#missed = missed;
  }

  /** Returns false when the message has arrived before. */
  add(nowMs: number, id: string, origin: string): boolean {
    const known = this.#senders.get(bootIdOf(id));
    const sender = known?.origin === origin ? known : { origin, ranges: [] };
    this.#senders.set(bootIdOf(id), sender);
    const { ranges } = sender;
    const latest = ranges.at(-1)?.last ?? 0;
    const count = latest + ((countOf(id) - latest) | 0);
    const at = ranges.findLastIndex(({ first }) => first <= count) + 1;
    const [before, after] = [ranges[at - 1], ranges[at]];
    if (before && count <= before.last) return false;
    if (before?.last === count - 1)
      before.last = after?.first === count + 1 ? (ranges.splice(at, 1)[0] as Range).last : count;
    else if (after?.first === count + 1) after.first = count;
    else {
      ranges.splice(at, 0, { first: count, last: count, lostMs: after?.lostMs ?? nowMs + REPORT_MS });
      if (ranges.length > 1) this.dueMs = Math.min(this.dueMs, nowMs + REPORT_MS);
      if (ranges.length > HISTORY_RANGES_MAX) this.#forgetOldest(sender);
    }
    return true;
  }

  has(id: string): boolean {
    const ranges = this.#senders.get(bootIdOf(id))?.ranges ?? [];
    return ranges.some(({ first, last }) => (countOf(id) - first) >>> 0 <= last - first);
  }

  /** True when the message has arrived or lies in a hole. The loss of any other message goes unnoticed. */
  covers(id: string): boolean {
    const ranges = this.#senders.get(bootIdOf(id))?.ranges ?? [];
    const [oldest, newest] = [ranges[0], ranges.at(-1)];
    return !!oldest && !!newest && (countOf(id) - oldest.first) >>> 0 <= newest.last - oldest.first;
  }

  tick(nowMs: number): void {
    if (nowMs < this.dueMs) return;
    let nextMs = Number.POSITIVE_INFINITY;
    for (const { origin, ranges } of this.#senders.values())
      for (const range of ranges.slice(1)) {
        if (range.lostMs <= nowMs) {
          range.lostMs = Number.POSITIVE_INFINITY;
          this.#missed(origin);
        }
        nextMs = Math.min(nextMs, range.lostMs);
      }
    // The scan visits all senders, so it runs at most once a second.
    this.dueMs = Math.max(nextMs, nowMs + 1000);
  }

  #forgetOldest({ origin, ranges }: Sender): void {
    ranges.shift();
    if (Number.isFinite(ranges[0]?.lostMs)) this.#missed(origin);
  }
}
