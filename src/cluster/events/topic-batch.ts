import { isBatchEvent, splitBatch } from '../../core/protocol/base/events.ts';
import type { GossipEvent } from '../../core/protocol/base/types.ts';
import { BATCH_ENTRY_BYTES, countEntries, endOfEntry } from '../../core/wire/batch.ts';
import type { Subscriptions } from '../api/topics/topics.ts';

/** A batch of broadcasts with topics. It is queued once for each message, so that a message needs no event of its own. */
export class TopicBatch {
  readonly type = 'topicBatch';
  readonly from: string;
  readonly #batch: Uint8Array;
  #at = 0;

  constructor(from: string, batch: Uint8Array) {
    this.from = from;
    this.#batch = batch;
  }

  deliverNext(subscriptions: Subscriptions): void {
    const start = this.#at + BATCH_ENTRY_BYTES;
    this.#at = endOfEntry(this.#batch, this.#at);
    subscriptions.deliver(this.from, 'broadcast', this.#batch, start, this.#at);
  }
}

/** The same events, with one entry for each message of a batch. */
export function perMessage(events: readonly GossipEvent[]): readonly (GossipEvent | TopicBatch)[] {
  if (!events.some(isBatchEvent)) return events;
  const all: (GossipEvent | TopicBatch)[] = [];
  for (const event of events) {
    if (!isBatchEvent(event)) all.push(event);
    else if (event.type !== 'topic') all.push(...splitBatch(event));
    else
      all.push(...new Array<TopicBatch>(countEntries(event.payload)).fill(new TopicBatch(event.from, event.payload)));
  }
  return all;
}
