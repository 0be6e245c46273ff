import type { Clock } from '../../util/clock.ts';

/** The machine's clock. `unref`: its timers do not keep the process alive. */
export function systemClock(unref: boolean): Clock {
  return {
    now: () => performance.now(),
    wallMs: () => Date.now(),
    soon: (run) => void setImmediate(run),
    after: (ms, run) => {
      const timer = setTimeout(run, ms);
      if (unref) timer.unref();
      return () => clearTimeout(timer);
    },
    during: (promise) => promise,
  };
}

// Keep the original function, so that a test that replaces it later does not stop us.
const { setImmediate: realImmediate } = globalThis;

/** Calls `run` in the next turn of the event loop, after all promises that can settle have settled. */
export function atNextTurn(run: () => void): void {
  realImmediate(run);
}
