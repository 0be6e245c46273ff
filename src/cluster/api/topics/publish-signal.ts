import { flushAborted } from '../../../features/topics/flushes.ts';
import type { SubscriptionSignals } from './subscription-signals.ts';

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
