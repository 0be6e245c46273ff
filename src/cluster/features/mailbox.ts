import { encodeTopicEvent } from '../../layers/topics/frame.ts';
import type { GossipEvent } from '../../protocol/base/types.ts';
import type { Address } from '../../util/address.ts';
import type { Clock } from '../../util/clock.ts';
import { Fifo } from '../../util/fifo.ts';

/** Maximum number of messages that are added to the Cluster's event queue at a time. */
const BATCH_MESSAGES = 128;

interface WaitingMessage {
  readonly from: string;
  readonly address: Address;
  /** One byte that is 1 if the message has a topic, followed by the message's data. */
  readonly body: Uint8Array;
  readonly taken: () => void;
}

/**
 * Turns the messages that arrive on links into events. The queue needs no limit of its own, because each link's
 * flow-control window limits how many of its messages can wait here.
 */
export class Mailbox {
  readonly #clock: Clock;
  readonly #push: (events: readonly GossipEvent[], taken: () => void) => void;
  readonly #waiting = new Fifo<WaitingMessage>();
  #isBusy = false;

  constructor(clock: Clock, push: (events: readonly GossipEvent[], taken: () => void) => void) {
    this.#clock = clock;
    this.#push = push;
  }

  add(message: WaitingMessage): void {
    this.#waiting.push(message);
    this.#plan();
  }

  /** Delivers all queued messages at once. */
  flush(): void {
    this.#deliver(this.#waiting.size);
  }

  #plan(): void {
    if (this.#isBusy || this.#waiting.size === 0) return;
    this.#isBusy = true;
    this.#clock.soon(() => this.#deliver(BATCH_MESSAGES));
  }

  #deliver(count: number): void {
    const batch = Array.from(
      { length: Math.min(count, this.#waiting.size) },
      () => this.#waiting.shift() as WaitingMessage,
    );
    this.#push(batch.map(eventOf), () => {
      for (const { taken } of batch) taken();
      this.#isBusy = false;
      this.#plan();
    });
  }
}

function eventOf({ from, address, body }: WaitingMessage): GossipEvent {
  if (body[0] === 1)
    return { type: 'layer', layer: 'topics', from, payload: encodeTopicEvent('stream', body.subarray(1)) };
  return { type: 'message', from, address, payload: body.slice(1), via: 'stream' };
}
