import { inspect } from 'node:util';
import { TIMER_MS_MAX, type Timers } from '../../../core/util/clock.ts';
import { within } from '../../../core/util/deadline.ts';
import { HearsayError } from '../../../core/util/errors.ts';
import { type Budget, PARTING_MS } from './budget.ts';
import type { DrainPort, Entry } from './entry.ts';

export interface CloserPort extends Pick<DrainPort, 'finishWork' | 'hasShards'> {
  readonly clock: Timers;
  readonly budget: Budget;
  warn(entry: Entry, what: string): void;
  onError(error: unknown): void;
}

/** Drains and closes the entries of `close` within their budget, and reports those that fail or are late. */
export class Closer {
  readonly #port: CloserPort;
  readonly #givenUp = new Set<Entry>();

  constructor(port: CloserPort) {
    this.#port = port;
  }

  /**
   * Runs the entries in order. Adjacent servers are all drained before one is closed, since it may own a pool that they
   * share. Resolves with the servers at the end of the list, which are not closed yet.
   */
  async drainAll(entries: readonly Entry[]): Promise<Entry[]> {
    const drained: Entry[] = [];
    for (const entry of entries) {
      if (entry.isServer) await this.#drain(entry, entry === entries.at(-1)).then(() => drained.push(entry));
      else await this.closeAll([...drained.splice(0), entry]);
    }
    return drained;
  }

  async closeAll(entries: readonly Entry[]): Promise<void> {
    for (const entry of entries) await this.#wait(entry, entry.close(), { ms: 0 });
  }

  async #drain(entry: Entry, isLastServer: boolean): Promise<void> {
    const { clock, budget, warn } = this.#port;
    // The wait for streams must not take the time of the later entries, which may save data.
    const free = { ms: 0 };
    const port = {
      ...this.#port,
      isLastServer,
      warn: (what: string) => warn(entry, what),
      onOnlyStreams: (pauseMs: number) => (free.ms += pauseMs),
    };
    const drained = entry.drain(budget.drainLimits, port);
    if (!(await this.#wait(entry, drained, free)) && budget.sharedMs !== 0) await within(clock, PARTING_MS, drained);
  }

  /** Resolves with false when it has given the work up. `free` is the part of the wait that costs no budget. */
  async #wait(entry: Entry, work: Promise<void>, free: { readonly ms: number }): Promise<boolean> {
    const { clock, budget, warn, onError } = this.#port;
    const { limitMs, sharedMs: leftMs = entry.isWorker ? Number.POSITIVE_INFINITY : limitMs } = budget;
    const beganMs = clock.now();
    const ended = work.catch((error: unknown) => {
      warn(entry, `has failed: ${inspect(error)}`);
      onError(error);
    });
    if (leftMs > 0 && (await within(clock, leftMs > TIMER_MS_MAX ? 0 : leftMs, ended))) {
      budget.spend(clock.now() - beganMs - free.ms);
      return true;
    }
    budget.onLate();
    if (leftMs === 0 && this.#givenUp.has(entry)) return false;
    const what = leftMs > 0 ? `is given up after ${limitMs} ms` : 'is started but not awaited, because the time is up';
    warn(entry, entry.isServer ? `${what}, with ${entry.cut()}` : what);
    if (this.#givenUp.size === 0)
      onError(new HearsayError('ERR_TIMEOUT', `shutdown: ${entry.name} has not finished within ${limitMs} ms`));
    this.#givenUp.add(entry);
    return false;
  }
}
