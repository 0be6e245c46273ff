import { whenAborted } from '../../../core/util/deadline.ts';

/**
 * Ends subscriptions, and the waits of publish(), when their signals abort. A signal gets one listener, because Node
 * warns of more than ten.
 */
export class SubscriptionSignals {
  readonly #bySignal = new Map<AbortSignal, { readonly ends: Set<() => void>; readonly forget: () => void }>();

  /** Returns a function that ends the subscription before its signal does. */
  follow(signal: AbortSignal, unsubscribe: () => void): () => void {
    const group = this.#bySignal.get(signal) ?? {
      ends: new Set<() => void>(),
      forget: whenAborted(signal, () => {
        for (const one of group.ends) one();
      }),
    };
    const end = (): void => {
      unsubscribe();
      if (!group.ends.delete(end) || group.ends.size > 0) return;
      group.forget();
      this.#bySignal.delete(signal);
    };
    group.ends.add(end);
    this.#bySignal.set(signal, group);
    return end;
  }

  /** A signal may outlive the node, and must not keep it in memory. */
  stop(): void {
    for (const { forget } of this.#bySignal.values()) forget();
    this.#bySignal.clear();
  }
}
