import { SENT } from '../../../topics/publisher.ts';

/** The promises of this many of the latest calls are kept, besides those that watch() has taken. */
const KEPT = 1024;

/**
 * Calls the listeners of subscriptions, and lets a node that leaves wait for the asynchronous ones. A promise that the
 * program may also hold gets no handler until then, because that would hide its rejection or report it twice.
 */
export class ListenerCalls {
  isCalling = false;
  readonly #latest: Promise<unknown>[] = [];
  readonly #watched = new Set<Promise<unknown>>();
  #count = 0;
  #isExempt = false;
  #onRefused: (() => void) | undefined;

  /** Calls `run` for each item, although some throw. The first error is thrown afterwards, the others on their own. */
  each<T, A>(items: readonly T[], run: (item: T, argument: A) => unknown, argument: A): void {
    let errors: unknown[] | undefined;
    this.isCalling = true;
    for (let i = 0; i < items.length; i++) {
      try {
        this.#isExempt = false;
        const result = run(items[i] as T, argument);
        if (result instanceof Promise && result !== SENT && !this.#isExempt) this.#keep(result);
      } catch (error) {
        errors ??= [];
        errors.push(error);
      }
    }
    this.isCalling = false;
    if (!errors) return;
    for (const error of errors.slice(1)) queueMicrotask(() => rethrow(error));
    throw errors[0];
  }

  /** Takes the promise of an `async` listener, which nobody else holds, for as long as it is pending. */
  watch(call: Promise<unknown>): void {
    if (this.#isExempt) return;
    const end = (): unknown => this.#watched.delete(ended);
    const ended: Promise<unknown> = call.then(end, (error) => {
      end();
      this.#onError(error);
    });
    this.#watched.add(ended);
  }

  /** The running listener, if any, has begun the node's end and may await it. So that end must not wait for it. */
  exemptCaller(): void {
    this.#isExempt = true;
  }

  /** Resolves when the calls so far have finished. */
  async finished(): Promise<void> {
    await Promise.all([...(await this.#watchRunning()), ...this.#watched]);
  }

  /** From now on, a listener that rejects because the node has stopped calls `onRefused`, and crashes nothing. */
  close(onRefused: () => void): void {
    this.#onRefused = onRefused;
    void this.#watchRunning();
  }

  #keep(call: Promise<unknown>): void {
    if (this.#onRefused) call.catch(this.#onError);
    else this.#latest[this.#count++ % KEPT] = call;
  }

  async #watchRunning(): Promise<Promise<unknown>[]> {
    // A call that had rejected before has been reported. Its handler runs before the `await` below continues.
    let isNew = false;
    const calls = this.#latest.splice(0).map((call) => call.catch((error) => isNew && this.#onError(error)));
    this.#count = 0;
    await undefined;
    isNew = true;
    return calls;
  }

  readonly #onError = (error: unknown): void => {
    if (this.#onRefused && (error as { code?: unknown } | undefined)?.code === 'ERR_CLUSTER_STOPPED') this.#onRefused();
    else void Promise.reject(error);
  };
}

function rethrow(error: unknown): never {
  throw error;
}
