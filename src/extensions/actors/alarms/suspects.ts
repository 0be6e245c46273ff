import { assert } from '../../../core/util/assert.ts';
import { sharedState } from '../../../core/util/shared-state.ts';
import type { ShardClock } from '../../../index.ts';

/**
 * An alarm is a suspect after this many crashes in a row. Most crashes have another cause than an alarm, so after the
 * first one all alarms run again without waiting for each other.
 */
export const SUSPECT_CRASHES = 2;
/**
 * All suspects get their turn within this time, in groups as small as that allows, ms. It doubles with each further crash,
 * which makes the groups smaller.
 */
const ROUND = { firstMs: 6000, maxMs: 48_000 };

/** The suspects with the same number of crashes. */
interface Round {
  /** Its size is bounded by the polls, which keep returning these alarms in place of later ones. */
  readonly waiting: (() => Promise<void>)[];
  readonly endMs: number;
  /** The number of its suspects, including those that have had their turn. */
  size: number;
  /** How long its last turn took. */
  turnMs: number;
}

export interface RunningAttempt {
  /** The number of crashes in a row that have cut the earlier attempts short. */
  readonly crashes: number;
  /** Stores that a crash would not count as this attempt's failure. Never rejects. */
  unblame(): Promise<void>;
}

/**
 * Finds the alarm whose handler ends the process. A crash is blamed only on an attempt that ran alone, and suspects take
 * turns until one has. Alarms without a crash do not wait for a suspect, and do not count as its company.
 */
export class Suspects {
  static readonly #byMember = sharedState('suspects', () => new WeakMap<object, Suspects>());
  /** Set while the store may still blame an attempt that is no longer alone. */
  unblaming: Promise<void> | undefined;
  readonly #clock: ShardClock;
  /** By number of crashes. */
  readonly #rounds = new Map<number, Round>();
  #running = 0;
  #runningAfterCrash = 0;
  #blamed: RunningAttempt | undefined;

  private constructor(clock: ShardClock) {
    this.#clock = clock;
  }

  /** All sets of actors of a member share one instance, because they share its crashes. */
  static of(member: object, clock: ShardClock): Suspects {
    const suspects = Suspects.#byMember.get(member) ?? new Suspects(clock);
    Suspects.#byMember.set(member, suspects);
    return suspects;
  }

  /**
   * Returns true if the attempt is alone, so that a crash counts as its failure. The first of a burst is about to get
   * company, and taking its blame back would cost the burst a commit.
   */
  enter(attempt: RunningAttempt, isInBurst: boolean): boolean {
    this.#count(attempt, 1);
    if (this.#blamed && !this.#isAlone(this.#blamed)) {
      const unblaming = this.#blamed.unblame().then(() => {
        if (this.unblaming === unblaming) this.unblaming = undefined;
      });
      this.unblaming = unblaming;
      this.#blamed = undefined;
    }
    if (this.#isAlone(attempt) && (!isInBurst || attempt.crashes >= SUSPECT_CRASHES)) this.#blamed = attempt;
    return this.#blamed === attempt;
  }

  leave(attempt: RunningAttempt): void {
    this.#count(attempt, -1);
    if (this.#blamed === attempt) this.#blamed = undefined;
  }

  /** Calls `run` when it is this suspect's turn. The turn lasts until its promise resolves. */
  enqueue(crashes: number, run: () => Promise<void>): void {
    const isIdle = this.#rounds.size === 0;
    const endMs = this.#clock.now() + Math.min(ROUND.maxMs, ROUND.firstMs * 2 ** (crashes - SUSPECT_CRASHES));
    const round = this.#rounds.get(crashes) ?? { waiting: [], endMs, size: 0, turnMs: 0 };
    this.#rounds.set(crashes, round);
    round.waiting.push(run);
    round.size++;
    if (isIdle) void this.#takeTurns();
  }

  #isAlone({ crashes }: RunningAttempt): boolean {
    return (crashes >= SUSPECT_CRASHES ? this.#runningAfterCrash : this.#running) === 1;
  }

  #count({ crashes }: RunningAttempt, change: number): void {
    this.#running += change;
    if (crashes > 0) this.#runningAfterCrash += change;
    assert(this.#running >= 0, 'an attempt ends once');
  }

  async #takeTurns(): Promise<void> {
    while (this.#rounds.size > 0) {
      // The least suspected go first, so that they have ended before the next crash.
      const crashes = Math.min(...this.#rounds.keys());
      const round = this.#rounds.get(crashes) as Round;
      const beganMs = this.#clock.now();
      await Promise.all(round.waiting.splice(0, groupSize(round, beganMs)).map((run) => run()));
      round.turnMs = this.#clock.now() - beganMs;
      if (round.waiting.length === 0) this.#rounds.delete(crashes);
    }
  }
}

/** A group has at most half of its round, so that a crash always narrows the search. */
function groupSize({ waiting, endMs, size, turnMs }: Round, nowMs: number): number {
  if (turnMs <= 0) return 1;
  const turns = 1 + Math.floor(Math.max(0, endMs - nowMs) / turnMs);
  return Math.ceil(Math.min(waiting.length / turns, size / 2));
}
