// Tracks which actor method is making an outgoing call. This has two uses. The call is held back until the store has
// confirmed the state that the method has read (the output gate). The call also carries the chain of methods that wait
// for it, so that call cycles can be detected.
import { AsyncLocalStorage } from 'node:async_hooks';
import { sharedState } from '../../core/util/shared-state.ts';
import type { Run } from './run.ts';
import type { Frame } from './wire.ts';

const NONE: readonly Frame[] = [];
/**
 * Holds the current Run (one execution of an actor method) across `await`. Synchronous methods bypass it, because the
 * first use of an AsyncLocalStorage slows down all promises of the process.
 */
const storage = sharedState('runs', () => new AsyncLocalStorage<Run>());
/** The functions that are not declared `async`, but are known to have returned a promise. */
const returnsPromise = new WeakSet<object>();
/**
 * The runs whose method looked synchronous but returned a promise. They were started outside AsyncLocalStorage, so a
 * call that they make after an `await` cannot be traced back to them. Any outgoing call might come from one of these
 * runs, so outputGate() makes it wait until the states of all of them are confirmed.
 */
const untracked = sharedState('untrackedRuns', () => new Set<Run>());
const synchronous = sharedState<{ run?: Run | undefined }>('synchronousRun', () => ({}));

export function currentChain(): readonly Frame[] {
  const run = synchronous.run ?? storage.getStore();
  return run && !run.isOver ? run.chain : NONE;
}

/**
 * Returns the promise that an outgoing call must wait for; undefined when it can go at once. The promise rejects when
 * the calling method's state was not confirmed, and the call must then not be made.
 */
export function outputGate(): Promise<unknown> | undefined {
  const run = synchronous.run ?? storage.getStore();
  // Forget the method executions in `untracked` that are over. Every outgoing call waits for that set, so a method that
  // hangs beyond its timeout would otherwise hold up all calls of the process.
  for (const one of untracked) if (one.isOver) untracked.delete(one);
  if (synchronous.run || untracked.size === 0) return run?.isHeld ? run.confirmed() : undefined;
  return Promise.all([run, ...untracked].map((one) => one?.isHeld && one.confirmed()));
}

/**
 * Runs `call`, which invokes `method`, so that the method's outgoing calls are attributed to `run`. Async methods run
 * inside AsyncLocalStorage. So do all alarm handlers: one that unexpectedly returned a promise would otherwise land in
 * `untracked`, and hold up unrelated calls.
 */
export function runInScope(run: Run, method: object, isAlarm: boolean, call: () => unknown): unknown {
  const isAsync = isAlarm || returnsPromise.has(method) || Symbol.toStringTag in method;
  const outer = synchronous.run;
  synchronous.run = run;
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
    synchronous.run = outer;
  }
}

export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | undefined)?.then === 'function';
}
