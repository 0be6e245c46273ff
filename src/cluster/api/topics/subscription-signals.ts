import { WatchedSignals } from '../../../core/util/watched-signals.ts';
import { flushAborted } from '../../../features/topics/confirmations.ts';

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

/** Waits for a publish() until the signal aborts. The message stays on its way, and its later fate is not reported. */
export function untilAborted(
  signals: SubscriptionSignals,
  signal: AbortSignal,
  sent: Promise<unknown>,
  lacking: () => readonly string[] = () => [],
): Promise<void> {
  return new Promise((resolve, reject) => {
    const check = (): void => {
      if (signal.aborted) reject(flushAborted(signal, lacking(), 'publish'));
    };
    check();
    const end = signal.aborted ? undefined : signals.follow(signal, check);
    sent.finally(end).then(() => resolve(), reject);
  });
}
