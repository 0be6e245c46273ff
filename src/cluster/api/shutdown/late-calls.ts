// Nothing that a program does during the end of its node ends its process.
import { inspect } from 'node:util';
import { errorMessage } from '../../../core/util/error-message.ts';
import type { ErrorCode } from '../../../core/util/errors.ts';

const FAILURES_MAX = 10;
const REFUSALS: readonly ErrorCode[] = [
  'ERR_CLUSTER_STOPPED',
  'ERR_MAP_CLOSED',
  'ERR_SHARD_UNAVAILABLE',
  'ERR_OUTCOME_UNKNOWN',
];

/** `await` calls the then() of a subclass, so this promise knows whether anybody has asked for its outcome. */
class LateCall<T> extends Promise<T> {
  isAwaited = false;

  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  // biome-ignore lint/suspicious/noThenProperty: It is a promise.
  override then<A = T, B = never>(
    onValue?: ((value: T) => A | PromiseLike<A>) | null,
    onError?: ((error: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.isAwaited = true;
    return super.then(onValue, onError);
  }
}

/** Settles like `call`. A failure that nobody awaits goes to `warn`, and is no unhandled rejection. */
export function lateCall<T>(call: Promise<T>, warn: (error: unknown) => void): Promise<T> {
  const late = new LateCall<T>((resolve, reject) => void call.then(resolve, reject));
  void Promise.prototype.then.call(late, undefined, (error) => late.isAwaited || warn(error));
  return late;
}

/** Returns a function that warns of a failure during the end of a node. A timer repeats its failure, so each comes once. */
export function failureWarner(warn: (message: string) => void): (what: string, error: unknown) => void {
  const seen = new Set<string>();
  return (what, error) => {
    const message = errorMessage(error);
    if (seen.has(message) || seen.size > FAILURES_MAX) return;
    seen.add(message);
    if (seen.size > FAILURES_MAX) warn('more calls have failed during the end of this node, and are not listed');
    else warn(`${what} has failed during the end of this node: ${isRefusal(error) ? message : inspect(error)}`);
  };
}

/** Whether a call has failed because its node is ending. By code, since a process may have several copies of hearsay. */
export function isRefusal(error: unknown): boolean {
  return REFUSALS.includes((error as { readonly code?: ErrorCode } | undefined)?.code as ErrorCode);
}
