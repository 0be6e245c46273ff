import type { GossipEvent } from '../protocol/types.ts';
import { indexOfName } from './addresses.ts';
import { LATENCY_BUCKETS, type Sample } from './types.ts';

/** Up to this many different live nodes that were declared dead are counted separately. */
const ACCUSED_MAX = 1000;

type Counts = Pick<Sample, 'verdictCount' | 'falsePositives' | 'suspicions' | 'refutations'> & {
  readonly verdicts: Uint32Array;
  readonly firsts: readonly (readonly [node: number, ms: number])[];
  readonly accused: readonly number[];
};

/** Counts the verdicts of nodes about each other, true and false ones. All times are ms of the same clock. */
export class Tally {
  /**
   * Nodes that a fault affects. Verdicts by them and about them do not count as false: without packets a node
   * must believe that the others are gone.
   */
  faulty: ReadonlySet<number> = new Set();
  readonly #killedAtMs = new Map<number, number>();
  readonly #verdicts = new Uint32Array(LATENCY_BUCKETS);
  readonly #firsts = new Map<number, number>();
  readonly #accused = new Set<number>();
  verdictCount = 0;
  falsePositives = 0;
  #suspicions = 0;
  #refutations = 0;

  killed(node: number, atMs: number): void {
    this.#killedAtMs.set(node, atMs);
  }

  restarted(node: number): void {
    this.#killedAtMs.delete(node);
  }

  isKilled(node: number): boolean {
    return this.#killedAtMs.has(node);
  }

  /** Counts an event from a live node. */
  count(observer: number, event: GossipEvent, atMs: number): void {
    if (event.type === 'dead') this.#verdict(observer, indexOfName(event.member.name), atMs);
    else if (event.type === 'suspect' && !this.isKilled(indexOfName(event.member.name))) this.#suspicions++;
    else if (event.type === 'alive') this.#refutations++;
  }

  /** Resets the counters. */
  reset(): void {
    this.#verdicts.fill(0);
    this.#firsts.clear();
    this.#accused.clear();
    this.verdictCount = 0;
    this.falsePositives = 0;
    this.#suspicions = 0;
    this.#refutations = 0;
  }

  get counts(): Counts {
    return {
      verdicts: this.#verdicts,
      verdictCount: this.verdictCount,
      firsts: [...this.#firsts],
      falsePositives: this.falsePositives,
      accused: [...this.#accused],
      suspicions: this.#suspicions,
      refutations: this.#refutations,
    };
  }

  #verdict(observer: number, about: number, atMs: number): void {
    const killedAtMs = this.#killedAtMs.get(about);
    if (killedAtMs === undefined) {
      if (this.faulty.has(observer) || this.faulty.has(about)) return;
      this.falsePositives++;
      if (this.#accused.size < ACCUSED_MAX) this.#accused.add(about);
      return;
    }
    const ms = Math.max(0, Math.round(atMs - killedAtMs));
    const bucket = Math.min(LATENCY_BUCKETS - 1, ms);
    this.#verdicts[bucket] = (this.#verdicts[bucket] as number) + 1;
    this.verdictCount++;
    if (!this.#firsts.has(about)) this.#firsts.set(about, ms);
  }
}
