import type { ShardClock } from '../../index.ts';
import { assert } from '../../util/assert.ts';

/**
 * An alarm is a suspect after this many crashes in a row. Most crashes have another cause than an alarm, so after the
 * first one all alarms run again without waiting for each other.
 */
export const SUSPECT_CRASHES = 2;
/** Suspects run one at a time if that takes no longer than this for all of them, ms. Otherwise they run in groups. */
const SERIAL_MS = 4000;
/** The largest share of the waiting suspects in one group. Each further crash narrows the search by this factor. */
const GROUP_SHARE_MAX = 1 / 4;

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
  static readonly #byMember = new WeakMap<object, Suspects>();
  /** Set while the store may still blame an attempt that is no longer alone. */
  unblaming: Promise<void> | undefined;
  readonly #clock: ShardClock;
  /** Its size is bounded by the polls, which keep returning these alarms in place of later ones. */
  readonly #waiting: (() => Promise<void>)[] = [];
  #isTakingTurns = false;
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
  enqueue(run: () => Promise<void>): void {
    this.#waiting.push(run);
    if (!this.#isTakingTurns) void this.#takeTurns();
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
    this.#isTakingTurns = true;
    let turnMs = 0;
    while (this.#waiting.length > 0) {
      const size = Math.floor(this.#waiting.length * Math.min(GROUP_SHARE_MAX, turnMs / SERIAL_MS));
      const beganMs = this.#clock.now();
      await Promise.all(this.#waiting.splice(0, Math.max(1, size)).map((run) => run()));
      turnMs = this.#clock.now() - beganMs;
    }
    this.#isTakingTurns = false;
  }
}
