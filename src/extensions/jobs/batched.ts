import { nextTick } from 'node:process';

/** Calls `run` when all promises that can settle have settled. */
export function afterPromises(run: () => void): void {
  // Only from within a microtask does nextTick() wait for the other microtasks.
  void Promise.resolve().then(() => nextTick(run));
}

/** Returns a function that plans one call of `run`. What a program submits or finishes until then shares a message. */
export function batched(run: () => void): () => void {
  let isPlanned = false;
  const step = (): void => {
    isPlanned = false;
    run();
  };
  return () => {
    if (!isPlanned) afterPromises(step);
    isPlanned = true;
  };
}
