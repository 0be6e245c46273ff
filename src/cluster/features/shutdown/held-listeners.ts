import type { Clock } from '../../../core/util/clock.ts';
import { within } from '../../../core/util/deadline.ts';
import type { Subscription, Subscriptions, TopicListener, TopicMessage } from '../topics/topics.ts';

/** A step that takes longer than this may be waiting for a message, ms. */
const PATIENCE_MS = 250;
/** Later messages are not kept, as if the subscriptions had ended. */
const HELD_BYTES_MAX = 16 * 1024 * 1024;
const MESSAGE_BYTES = 256;

interface Held {
  readonly topic: string;
  readonly listener: TopicListener;
  readonly message: TopicMessage;
}

/**
 * Ends the present subscriptions before a shutdown closes what their listeners may use. But a later step can await a
 * reply. So their messages are kept, and delivered while such a step is slow.
 */
export class HeldListeners {
  readonly #subscriptions: Subscriptions;
  readonly #clock: Clock;
  #held: Held[] | undefined = [];
  #bytes = 0;

  constructor(subscriptions: Subscriptions, clock: Clock) {
    this.#subscriptions = subscriptions;
    this.#clock = clock;
    for (const subscription of subscriptions.index.all()) subscription.listener = this.#holding(subscription);
  }

  async during(step: Promise<unknown>): Promise<void> {
    if (await within(this.#clock, PATIENCE_MS, step)) return;
    const held = this.#held ?? [];
    this.#held = undefined;
    this.#bytes = 0;
    this.#subscriptions.calls.each(held, ({ listener, message }) => listener(message), undefined);
    await step.finally(() => {
      this.#held = [];
    });
  }

  #holding(subscription: Subscription): TopicListener {
    const { topic, listener: original } = subscription;
    const listener: TopicListener = (message) => {
      if (subscription.isEnded) return undefined;
      if (!this.#held) return original(message);
      this.#bytes += MESSAGE_BYTES + message.data.length;
      if (this.#bytes <= HELD_BYTES_MAX) this.#held.push({ topic, listener, message });
      return undefined;
    };
    return listener;
  }
}
