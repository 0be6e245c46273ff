/**
 * Runs `check` before each read of the signal, so that it can abort the signal in time. After a pause the timers of
 * the program may fire before those that notice the pause.
 */
export function guardSignal(signal: AbortSignal, check: () => void): void {
  const { prototype } = AbortSignal;
  const isAborted = (): boolean => Reflect.get(prototype, 'aborted', signal);
  const isAbortedNow = (): boolean => {
    if (!isAborted()) check();
    return isAborted();
  };
  Object.defineProperties(signal, {
    aborted: { get: isAbortedNow, configurable: true },
    throwIfAborted: {
      value: () => (isAbortedNow() ? prototype.throwIfAborted.call(signal) : undefined),
      configurable: true,
      writable: true,
    },
  });
}
