import type { Clock, Timers } from './clock.ts';

/** The part of a deadline that is left when a blocked or paused thread runs again, ms. */
const READ_MS = 500;

/**
 * Like clock.after(), for a wait for another process. Node runs overdue timers before it reads its sockets, so after a
 * block a single timer would fire although the answer has arrived.
 */
export function afterSilence(clock: Pick<Clock, 'after'>, ms: number, run: () => void): () => void {
  let cancel = clock.after(ms - READ_MS, () => {
    cancel = clock.after(READ_MS, run);
  });
  return () => cancel();
}

/** Settles like `work`, or resolves with `fallback` after `limitMs` (0 = no limit). */
export function resultWithin<T>(
  clock: Pick<Clock, 'after'>,
  limitMs: number,
  work: Promise<T>,
  fallback: T,
): Promise<T> {
  let cancel: (() => void) | undefined;
  const late = new Promise<T>((resolve) => {
    if (limitMs > 0) cancel = clock.after(limitMs, () => resolve(fallback));
  });
  return Promise.race([work, late]).finally(cancel);
}

/** Resolves with true when `work` has finished, or with false after `limitMs` (0 = no limit). Rejects if `work` does. */
export function within(clock: Timers, limitMs: number, work: Promise<unknown>): Promise<boolean> {
  const finished = work.then(() => true);
  return clock.during(resultWithin(clock, limitMs, finished, false));
}

export function delay(clock: Clock, ms: number): Promise<void> {
  return clock.during(new Promise((resolve) => clock.after(ms, resolve)));
}

/**
 * Calls `run` when the signal aborts, but not if it has aborted already. Returns a function that removes the listener.
 * Call it when the work ends, because a signal may live much longer and would accumulate listeners.
 */
export function whenAborted(signal: AbortSignal | undefined, run: () => void): () => void {
  signal?.addEventListener('abort', run, { once: true });
  return () => signal?.removeEventListener('abort', run);
}
