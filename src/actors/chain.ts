// Tracks which method makes a call. The call waits until the state of that method is confirmed, and carries the
// method's identity so that call cycles can be detected.
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Run } from './run.ts';
import type { Frame } from './wire.ts';

const NONE: readonly Frame[] = [];
/** AsyncLocalStorage slows all promises of a process from its first use on, so synchronous methods avoid it. */
const storage = new AsyncLocalStorage<Run>();
/** The functions that are not declared `async`, but are known to have returned a promise. */
const returnsPromise = new WeakSet<object>();
/**
 * The runs in which a function without `async` first returned a promise. They ran outside AsyncLocalStorage, so the
 * calls that they make later cannot be attributed to them.
 */
const untracked = new Set<Run>();
let synchronous: Run | undefined;

export function currentChain(): readonly Frame[] {
  const run = synchronous ?? storage.getStore();
  return run && !run.isOver ? run.chain : NONE;
}

/** What a call that is made now must wait for. It rejects when the call must not be made. */
export function outputGate(): Promise<unknown> | undefined {
  const run = synchronous ?? storage.getStore();
  // An untracked run that hangs beyond its timeout must not hold up all calls of the process.
  for (const one of untracked) if (one.isOver) untracked.delete(one);
  if (synchronous || untracked.size === 0) return run?.isHeld ? run.confirmed() : undefined;
  return Promise.all([run, ...untracked].map((one) => one?.isHeld && one.confirmed()));
}

/**
 * Runs `call`, which invokes `method`, so that the calls it makes are attributed to `run`. An alarm is always tracked,
 * because an untracked run would hold up unrelated calls.
 */
export function runInScope(run: Run, method: object, isAlarm: boolean, call: () => unknown): unknown {
  const isAsync = isAlarm || returnsPromise.has(method) || Symbol.toStringTag in method;
  const outer = synchronous;
  synchronous = run;
  try {
    const result = isAsync ? storage.run(run, call) : call();
    if (!isThenable(result)) return result;
    if (!isAsync) {
      returnsPromise.add(method);
      untracked.add(run);
    }
    run.hold();
    return Promise.resolve(result).finally(() => {
      run.release();
      untracked.delete(run);
    });
  } finally {
    synchronous = outer;
  }
}

export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | undefined)?.then === 'function';
}
