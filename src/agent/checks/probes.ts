import type { Clock } from '../../core/util/clock.ts';
import type { Places } from '../../core/util/places.ts';
import type { CheckResult } from './result.ts';
import { type ActiveWay, runCheck } from './run.ts';

/**
 * The probes of one check that are in flight. There are at most two: the oldest, so that a hanging server reaches the
 * timeout however often new probes start, and the newest, so that a server which has recovered is seen at once.
 */
export class Probes {
  readonly #clock: Clock;
  readonly #slots: Places;
  readonly #timeoutMs: number;
  /** Oldest first. The result of a probe that is no longer listed is discarded. */
  readonly #running: AbortController[] = [];
  /** True while a probe waits for a slot. */
  #isQueued = false;
  #isStopped = false;

  constructor(clock: Clock, slots: Places, timeoutMs: number) {
    this.#clock = clock;
    this.#slots = slots;
    this.#timeoutMs = timeoutMs;
  }

  get isBusy(): boolean {
    return this.#isQueued || this.#running.length > 0;
  }

  /** Runs a probe. Resolves with undefined when another probe takes its place, and after stop(). */
  async run(way: ActiveWay): Promise<CheckResult | undefined> {
    if (this.#isQueued) return undefined;
    this.#isQueued = true;
    const probe = new AbortController();
    const result = await this.#slots.run(() => this.#start(way, probe));
    const position = this.#running.indexOf(probe);
    if (position < 0) return undefined;
    // The result of an older probe must not overwrite this one.
    for (const older of this.#running.splice(0, position)) older.abort();
    this.#running.shift();
    return result;
  }

  stop(): void {
    this.#isStopped = true;
    for (const probe of this.#running.splice(0)) probe.abort();
  }

  async #start(way: ActiveWay, probe: AbortController): Promise<CheckResult | undefined> {
    this.#isQueued = false;
    if (this.#isStopped) return undefined;
    this.#running[1]?.abort();
    this.#running.splice(1, 1, probe);
    const forget = this.#clock.after(this.#timeoutMs, () => probe.abort());
    try {
      return await runCheck(way, this.#timeoutMs, probe.signal);
    } finally {
      forget();
    }
  }
}
