import type { Clock } from './clock.ts';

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

/** Resolves with true when `work` has finished, or with false after `limitMs` (0 = no limit). Rejects if `work` does. */
export function within(clock: Clock, limitMs: number, work: Promise<unknown>): Promise<boolean> {
  let cancel: (() => void) | undefined;
  const late = new Promise<false>((resolve) => {
    if (limitMs > 0) cancel = clock.after(limitMs, () => resolve(false));
  });
  return clock.during(Promise.race([work.then(() => true), late]).finally(cancel));
}

export function delay(clock: Clock, ms: number): Promise<void> {
  return clock.during(new Promise((resolve) => clock.after(ms, resolve)));
}
