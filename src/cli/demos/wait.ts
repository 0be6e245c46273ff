import type { Fleet, FleetListener } from './fleet.ts';

/** The expected event did not happen in time. */
export class DidNotHappen extends Error {}
/** The user has pressed Ctrl-C. */
export class Interrupted extends Error {}

const TICK_MS = 80;

export interface WaitOptions {
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  /** Describes the awaited event. It is used in the error message after a timeout. */
  readonly what: string;
  /** Gets every event of the fleet while waiting. */
  readonly listener?: FleetListener;
  /** Called regularly, for live output. */
  readonly tick?: () => void;
}

/** Resolves when `isDone` returns true. `isDone` is checked after each event of the fleet, and every TICK_MS. */
export function waitUntil(fleet: Fleet, isDone: () => boolean, options: WaitOptions): Promise<void> {
  const { signal, listener, tick } = options;
  return new Promise((resolve, reject) => {
    const end = (error?: Error): void => {
      forget();
      clearInterval(ticker);
      clearTimeout(limit);
      signal.removeEventListener('abort', interrupt);
      if (error === undefined) resolve();
      else reject(error);
    };
    const interrupt = (): void => end(new Interrupted());
    const forget = fleet.listen((node, event, subject) => {
      listener?.(node, event, subject);
      if (isDone()) end();
    });
    const ticker = setInterval(() => {
      tick?.();
      if (isDone()) end();
    }, TICK_MS);
    const limit = setTimeout(
      () => end(new DidNotHappen(`${options.what} did not happen within ${Math.round(options.timeoutMs / 1000)} s`)),
      options.timeoutMs,
    );
    signal.addEventListener('abort', interrupt);
    if (signal.aborted) interrupt();
    else if (isDone()) end();
  });
}

/** A pause that Ctrl-C ends. */
export function pause(fleet: Fleet, ms: number, signal: AbortSignal, tick?: () => void): Promise<void> {
  const until = performance.now() + ms;
  return waitUntil(fleet, () => performance.now() >= until, {
    timeoutMs: ms + 60_000,
    signal,
    what: 'a pause',
    ...(tick === undefined ? {} : { tick }),
  });
}
