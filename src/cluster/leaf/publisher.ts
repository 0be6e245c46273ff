import { concatBytes } from '../../util/bytes.ts';
import { HearsayError } from '../../util/errors.ts';
import type { TopicRequest } from './request.ts';

/** Messages share a request up to this size. */
const BATCH_BYTES = 64 * 1024;
/** The most requests that wait. publish() rejects beyond it. */
const BATCHES_MAX = 256;
const DRAIN_MS = 5000;

interface Batch {
  readonly messages: [topic: string, data: Uint8Array][];
  readonly sent: Promise<void>;
  bytes: number;
}

/** Passes a leaf's messages to a core member, which publishes them. One request at a time keeps their order. */
export class LeafPublisher {
  /** Resolves when all messages so far were sent, or have failed. undefined before the first. */
  settled: Promise<void> | undefined;
  readonly #ask: (request: TopicRequest, data: Uint8Array) => Promise<unknown>;
  readonly #batches: Batch[] = [];

  constructor(ask: (request: TopicRequest, data: Uint8Array) => Promise<unknown>) {
    this.#ask = ask;
  }

  /** Throws ERR_TOPIC_LIMIT. */
  publish(topic: string, data: Uint8Array): Promise<void> {
    // A character takes up to 6 bytes in JSON.
    const bytes = data.length + 6 * topic.length + 16;
    let batch = this.#batches.at(-1);
    if (!batch || batch.bytes + bytes > BATCH_BYTES) {
      if (this.#batches.length >= BATCHES_MAX)
        throw new HearsayError('ERR_TOPIC_LIMIT', 'publish: too many messages wait for the core member; await them');
      // A failure also rejects the batches that wait behind it, so that they do not time out one after the other.
      const sent = (batch?.sent ?? this.settled ?? Promise.resolve())
        .finally(() => this.#batches.shift())
        .then(() => this.#send(messages));
      const messages: Batch['messages'] = [];
      batch = { messages, sent, bytes: 0 };
      this.#batches.push(batch);
      this.settled = sent.catch(() => {});
    }
    batch.messages.push([topic, data]);
    batch.bytes += bytes;
    return batch.sent;
  }

  /** Resolves when the messages so far are settled, or after DRAIN_MS. */
  drain(): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, DRAIN_MS);
      void Promise.resolve(this.settled).then(() => resolve(clearTimeout(timer)));
    });
  }

  async #send(messages: Batch['messages']): Promise<void> {
    const heads = messages.map(([topic, { length }]) => [topic, length] as const);
    await this.#ask({ do: 'publish', messages: heads }, concatBytes(messages.map(([, data]) => data)));
  }
}
