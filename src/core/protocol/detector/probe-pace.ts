import { scaledProbeIntervalMs } from '../base/math.ts';
import { LONG_AGO_MS, TIMER } from '../base/timers.ts';
import type { Context } from '../table/context.ts';
import { BURST } from '../table/join-burst.ts';

/** A member becomes idle after this many periods without a late answer. */
const CALM_PERIODS = 5;
/** An idle member runs only one out of this many protocol periods, and skips the others. */
export const IDLE_PERIODS = 4;
/** The first members of a join list ping their seed in every period. All further ones are idle, to spare the seed. */
const EAGER_JOINERS = 64;

/**
 * Schedules the protocol periods (protocol §11.2). In a quiet cluster, a member of the fast profile becomes idle and
 * skips most periods (§24.8). That is safe because ring heartbeats already monitor those members.
 */
export class ProbePace {
  readonly #context: Context;
  #token = 0;
  /** When the last period began, and when start() or resume() last signalled that regular probes are needed. */
  #beganMs = 0;
  #activeMs = LONG_AGO_MS;
  #isIdle = false;

  constructor(context: Context) {
    this.#context = context;
  }

  start(nowMs: number): void {
    const { config, prng } = this.#context;
    if (config.probeIntervalMs <= 0) return;
    this.#activeMs = nowMs;
    // A random delay, so that members that start together do not probe at the same moments for ever.
    this.#schedule(nowMs + 1 + prng.below(config.probeIntervalMs));
  }

  /** Continues as a member of a cluster that has long been quiet. */
  startIdle(nowMs: number): void {
    const { config, prng, self, timers } = this.#context;
    if (!self.isFast || config.probeIntervalMs <= 0) return;
    this.#activeMs = LONG_AGO_MS;
    this.#isIdle = true;
    this.#beganMs = nowMs - prng.below(IDLE_PERIODS * config.probeIntervalMs);
    timers.cancel(this.#token);
    this.#schedule(this.#beganMs + IDLE_PERIODS * config.probeIntervalMs);
  }

  /** Plans the next period. Returns true when we are idle until then. */
  next(nowMs: number, lateMs: number): boolean {
    const { awareness, config, prng, members, self, unverified } = this.#context;
    const periodMs = scaledProbeIntervalMs(config.probeIntervalMs, awareness.score);
    const { joinBurst } = this.#context;
    const isLateJoiner = joinBurst.phase(nowMs) === BURST.listAwaited && joinBurst.rank > EAGER_JOINERS;
    const wasIdle = this.#isIdle;
    this.#isIdle =
      self.isFast &&
      awareness.score === 0 &&
      !unverified.isFlooded &&
      members.hasTargets &&
      (nowMs - this.#activeMs >= CALM_PERIODS * periodMs || isLateJoiner);
    let periods = 1;
    // Many members may have started together. Giving the first idle interval a random length desynchronizes them.
    if (this.#isIdle) periods = wasIdle ? IDLE_PERIODS : 1 + prng.below(IDLE_PERIODS);
    // Count the next period from when this one was due, not from when its timer fired. Otherwise members whose timers
    // were delayed by the same stall would probe in step from then on.
    this.#beganMs = self.isFast ? nowMs - (lateMs % (periods * periodMs)) : nowMs;
    this.#schedule(this.#beganMs + periods * periodMs);
    return this.#isIdle;
  }

  /** Ends the idle state. Call this when an answer is late, or a member needs regular probes. */
  resume(nowMs: number): void {
    this.#activeMs = nowMs;
    if (!this.#isIdle) return;
    this.#isIdle = false;
    const { config, timers } = this.#context;
    timers.cancel(this.#token);
    // Keep the phase of the periods, as if we had not been idle.
    const periods = Math.max(1, Math.ceil((nowMs - this.#beganMs) / config.probeIntervalMs));
    this.#schedule(this.#beganMs + periods * config.probeIntervalMs);
  }

  #schedule(atMs: number): void {
    this.#token = this.#context.timers.schedule(atMs, TIMER.probeTick, 0);
  }
}
