import type { EventEmitter } from 'node:events';
import { rethrow } from '../../../core/util/error-helpers.ts';
import { SENT } from '../../../features/topics/publisher.ts';
import { RunningCalls } from '../shutdown/running-calls.ts';

/** The promises of this many of the latest calls are remembered, besides those that watch() has taken. */
const KEPT = 1024;

interface Listening {
  readonly topic: string;
}

export type OnFailure = (what: string, error: unknown) => void;

/**
 * Calls the listeners of subscriptions and events, and lets a node that leaves wait for the asynchronous ones. A promise that the
 * program may also hold gets no handler until then, because that would hide its rejection or report it twice.
 */
export class ListenerCalls {
  readonly running = new RunningCalls();
  /** True once a listener has returned a promise. */
  hasBeenAsync = false;
  /** Weak, because a promise holds its result. Whoever can still settle it keeps it alive. */
  readonly #latest: (readonly [call: WeakRef<Promise<unknown>>, topic: string])[] = [];
  #count = 0;
  #isExempt = false;
  #onFailure: OnFailure | undefined;

  /** Calls `run` for each item, although some throw. The first error is thrown afterwards, the others on their own. */
  each<T extends Listening, A>(items: readonly T[], run: (item: T, argument: A) => unknown, argument: A): void {
    let errors: unknown[] | undefined;
    for (let i = 0; i < items.length; i++) {
      const item = items[i] as T;
      try {
        this.#isExempt = false;
        const result = run(item, argument);
        if (result instanceof Promise && result !== SENT) this.#keep(result, item.topic);
      } catch (error) {
        if (this.#onFailure) this.#onError(error, item.topic);
        else errors = [...(errors ?? []), error];
      }
    }
    if (!errors) return;
    for (const error of errors.slice(1)) queueMicrotask(() => rethrow(error));
    throw errors[0];
  }

  /** Like emitter.emit(), which would discard the listeners' promises. */
  emit(emitter: Pick<EventEmitter, 'rawListeners'>, event: string, ...args: unknown[]): void {
    for (const listener of emitter.rawListeners(event)) {
      this.#isExempt = false;
      const result: unknown = Reflect.apply(listener, emitter, args);
      if (!(result instanceof Promise) || result === SENT) continue;
      if (isAsyncFunction(listener)) this.watch(result, event);
      else this.#keep(result, event);
    }
  }

  /** Takes the promise of an `async` listener, which nobody else holds, for as long as it is pending. */
  watch(call: Promise<unknown>, topic: string): void {
    this.hasBeenAsync = true;
    if (this.#isExempt) call.catch((error: unknown) => this.#onError(error, topic));
    else void this.running.watch(call, 'listener', topic, this.#onError);
  }

  /**
   * The node's end begins. From now on, a listener's failure goes to `onFailure`, and crashes nothing. A listener that
   * is on the stack has begun that end and may await it, so the end must not wait for it.
   */
  beginEnd(onFailure: OnFailure): void {
    this.#isExempt = true;
    this.#onFailure = onFailure;
    // A call that had rejected before has been reported. Its handler runs before this microtask.
    let isNew = false;
    const onError = (error: unknown, topic: string): void => void (isNew && this.#onError(error, topic));
    for (const [reference, topic] of this.#latest.splice(0)) {
      const call = reference.deref();
      if (call) void this.running.watch(call, 'listener', topic, onError);
    }
    queueMicrotask(() => {
      isNew = true;
    });
  }

  #keep(call: Promise<unknown>, topic: string): void {
    this.hasBeenAsync = true;
    if (this.#onFailure) this.watch(call, topic);
    else this.#latest[this.#count++ % KEPT] = [new WeakRef(call), topic];
  }

  readonly #onError = (error: unknown, topic: string): void => {
    if (!this.#onFailure) throw error;
    this.#onFailure(`the listener of ${JSON.stringify(topic)}`, error);
  };
}

export function isAsyncFunction(listener: object): boolean {
  return Reflect.get(listener, Symbol.toStringTag) === 'AsyncFunction';
}
