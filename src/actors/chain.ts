// Which methods wait for the call that is being made. The owner recognizes a cycle by it.
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Frame } from './wire.ts';

const NONE: readonly Frame[] = [];
/** It slows all promises of a process from its first use on, so synchronous methods do without it. */
const storage = new AsyncLocalStorage<Scope>();
/** Functions without `async` that have returned a promise. */
const returnsPromise = new WeakSet<object>();
let synchronous: Scope | undefined;

/** One run of a method. */
export interface Scope {
  /** The methods that wait for it, and itself last. */
  readonly chain: readonly Frame[];
  /** Timers that the method has set still see the scope after it has ended. */
  isOver: boolean;
}

export function currentChain(): readonly Frame[] {
  const scope = synchronous ?? storage.getStore();
  return scope && !scope.isOver ? scope.chain : NONE;
}

/** `call` calls `method`. */
export function runInScope(scope: Scope, method: object, call: () => unknown): unknown {
  const isAsync = returnsPromise.has(method) || Symbol.toStringTag in method;
  const outer = synchronous;
  synchronous = scope;
  try {
    const result = isAsync ? storage.run(scope, call) : call();
    if (!isAsync && isThenable(result)) returnsPromise.add(method);
    return result;
  } finally {
    synchronous = outer;
  }
}

export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as PromiseLike<unknown> | undefined)?.then === 'function';
}
