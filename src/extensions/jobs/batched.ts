import { nextTick } from 'node:process';

/**
 * Returns a function that plans one call of `run`, for when all promises that can settle have settled. What a program
 * submits or finishes until then shares a message.
 */
export function batched(run: () => void): () => void {
  let isPlanned = false;
  const step = (): void => {
    isPlanned = false;
    run();
  };
  // Only from within a microtask does nextTick() wait for the other microtasks.
  const plan = (): void => nextTick(step);
  return () => {
    if (isPlanned) return;
    isPlanned = true;
    void Promise.resolve().then(plan);
  };
}
