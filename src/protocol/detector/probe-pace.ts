import { scaledProbeIntervalMs } from '../base/math.ts';
import { LONG_AGO_MS, TIMER } from '../base/timers.ts';
import type { Context } from '../table/context.ts';
import { BURST } from '../table/join-burst.ts';

/** A member rests after this many periods without a late answer. */
const CALM_PERIODS = 5;
/** An idle member works in one of this many periods. */
export const REST_PERIODS = 4;

/**
 * Plans the protocol periods (protocol §11.2). Members of the fast profile rest while nothing happens,
 * because the ring watches all of them. They skip most periods (§24.8).
 */
export class ProbePace {
  readonly #context: Context;
  #token = 0;
  /** When the last period began, and when something last happened. */
  #beganMs = 0;
  #disturbedMs = LONG_AGO_MS;
  #isResting = false;

  constructor(context: Context) {
    this.#context = context;
  }

  start(nowMs: number): void {
    const { config, prng } = this.#context;
    if (config.probeIntervalMs <= 0) return;
    this.#disturbedMs = nowMs;
    // A random delay, so that members that start together do not probe at the same moments for ever.
    this.#schedule(nowMs + 1 + prng.below(config.probeIntervalMs));
  }

  /** Plans the next period. Returns true when we rest until then. */
  next(nowMs: number, lateMs: number): boolean {
    const { awareness, config, prng, members, self, unverified } = this.#context;
    const periodMs = scaledProbeIntervalMs(config.probeIntervalMs, awareness.score);
    const wasResting = this.#isResting;
    this.#isResting =
      self.isFast &&
      awareness.score === 0 &&
      !unverified.isFlooded &&
      members.hasTargets &&
      (nowMs - this.#disturbedMs >= CALM_PERIODS * periodMs ||
        this.#context.joinBurst.phase(nowMs) === BURST.listAwaited);
    let periods = 1;
    // Many members may have started together. A first rest of random length spreads their work
    // again.
    if (this.#isResting) periods = wasResting ? REST_PERIODS : 1 + prng.below(REST_PERIODS);
    // The phase is kept, or members that were late together would stay in step.
    this.#beganMs = self.isFast ? nowMs - (lateMs % (periods * periodMs)) : nowMs;
    this.#schedule(this.#beganMs + periods * periodMs);
    return this.#isResting;
  }

  /** An answer is late, or a member needs regular probes. */
  disturb(nowMs: number): void {
    this.#disturbedMs = nowMs;
    if (!this.#isResting) return;
    this.#isResting = false;
    const { config, timers } = this.#context;
    timers.cancel(this.#token);
    // Continue in the old rhythm, as if we had not rested.
    const periods = Math.max(1, Math.ceil((nowMs - this.#beganMs) / config.probeIntervalMs));
    this.#schedule(this.#beganMs + periods * config.probeIntervalMs);
  }

  #schedule(atMs: number): void {
    this.#token = this.#context.timers.schedule(atMs, TIMER.probeTick, 0);
  }
}
