import { AsyncResource } from 'node:async_hooks';
import { setImmediate } from 'node:timers';
import { scheduler } from 'node:timers/promises';
import type { Clock } from '../../core/util/clock.ts';

/** The async context in which this module was loaded, which belongs to none of the application's requests. */
const noRequest = new AsyncResource('hearsay');

/**
 * Runs `step` outside the caller's async context. A single timer of ours may do work for many of the application's
 * requests. Its callback must therefore not see the AsyncLocalStorage of the one request that happened to schedule it.
 */
export function outsideRequests<T>(step: () => T): T {
  // Run `step` in a fresh AsyncResource instead of `noRequest` itself. A listener may call
  // AsyncLocalStorage.enterWith(), which would otherwise attach its store to the shared `noRequest` for good.
  return noRequest.runInAsyncScope(() => new AsyncResource('hearsay')).runInAsyncScope(step);
}

/**
 * The wall time in microseconds. Date.now() gives only whole milliseconds. The fraction of a millisecond comes from the
 * monotonic clock and need not be exact.
 */
export function wallUs(): number {
  return Date.now() * 1000 + ((performance.now() * 1000) % 1000);
}

/**
 * The real clock. Its callbacks run outside the caller's async context (see outsideRequests()). A thread without
 * application code can skip that switch with `hasRequests: false`. With `unref`, timers do not keep the process alive.
 */
export function systemClock(unref: boolean, hasRequests = true): Clock {
  const outside = hasRequests ? outsideRequests : <T>(step: () => T): T => step();
  return {
    now: () => performance.now(),
    wallMs: () => Date.now(),
    soon: (run) => void outside(() => realImmediate(run)),
    after: (ms, run) => {
      const timer = outside(() => setTimeout(run, ms));
      if (unref) timer.unref();
      return () => clearTimeout(timer);
    },
    during: (promise) => promise,
  };
}

/**
 * hearsay keeps working under a test's fake timers. Jest replaces only the global function. Vitest, Sinon and node:test
 * also replace that of node:timers. If they have done so before this import, the slower scheduler.yield() is still
 * real.
 */
const realImmediate: (run: () => void) => unknown =
  setImmediate.name === 'setImmediate' ? setImmediate : (run) => scheduler.yield().then(run);

/** Calls `run` in the next turn of the event loop, after all promises that can settle have settled. */
export function atNextTurn(run: () => void): void {
  realImmediate(run);
}
