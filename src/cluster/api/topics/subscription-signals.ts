import { WatchedSignals } from '../../../core/util/watched-signals.ts';

/** Ends subscriptions, and the waits of publish(), when their signals abort. */
export class SubscriptionSignals {
  readonly #watched = new WatchedSignals<() => void>((end) => end());

  /** Returns a function that ends the subscription before its signal does. */
  follow(signal: AbortSignal, unsubscribe: () => void): () => void {
    const end = (): void => {
      unsubscribe();
      this.#watched.delete(signal, end);
    };
    this.#watched.add(signal, end);
    return end;
  }

  /** A signal may outlive the node, and must not keep it in memory. */
  stop(): void {
    this.#watched.clear();
  }
}
