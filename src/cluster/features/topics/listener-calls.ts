import { SENT } from '../../../topics/publisher.ts';

/** The promises of this many of the latest calls are kept. */
const KEPT = 1024;

/**
 * Calls the listeners of subscriptions, and lets a node that leaves wait for the asynchronous ones. Until then their
 * promises get no handler, which would hide their rejections.
 */
export class ListenerCalls {
  isCalling = false;
  readonly #latest: Promise<unknown>[] = [];
  #count = 0;
  #isExempt = false;
  #onRefused: (() => void) | undefined;

  /** Calls `run` for each item, although some throw. The first error is thrown afterwards, the others on their own. */
  each<T, A>(items: readonly T[], run: (item: T, argument: A) => unknown, argument: A): void {
    let errors: unknown[] | undefined;
    this.isCalling = true;
    for (const item of items) {
      try {
        this.#isExempt = false;
        const result = run(item, argument);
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

  /** The running listener, if any, has begun the node's end and may await it. So that end must not wait for it. */
  exemptCaller(): void {
    this.#isExempt = true;
  }

  /** Resolves when the calls so far have finished. */
  async finished(): Promise<void> {
    await Promise.all(await this.#watchRunning());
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
