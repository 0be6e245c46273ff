import { PACKET_BYTES_MAX } from '../../layers/broadcast/message.ts';
import { encodeFrame } from '../../layers/topics/frame.ts';
import { concatBytes } from '../../util/bytes.ts';
import type { Clock } from '../../util/clock.ts';
import {
  BATCH_BYTES_MAX,
  BATCH_ENTRY_BYTES,
  BATCH_MESSAGES_MAX,
  SHORT_BATCH_BYTES_MAX,
  writeEntry,
} from '../../wire/batch.ts';
import { type BroadcastMode, type BroadcastOptions, broadcastOptions, type Delivery } from '../bridge/delivery.ts';
import { dataArgument, topicArgument } from '../input/arguments.ts';

const NO_BYTES = new Uint8Array(0);

type Results = Delivery | Delivery[];
type Send = (data: Uint8Array, mode: BroadcastMode) => Promise<Results>;

interface Batch {
  readonly mode: BroadcastMode;
  readonly results: Promise<Results>;
  readonly settle: (results: Promise<Results>) => void;
  count: number;
  end: number;
  bytesMax: number;
}

/**
 * Collects a program's broadcasts on the program's thread, and passes them to the engine in batches. A batch is flushed
 * when it is full, when a broadcast has different options, and when the turn of the event loop ends.
 *
 * The first broadcast of a turn is sent at once, because the program may block its thread right afterwards. During a
 * burst, however, the first one is batched too. We assume a burst if the program made several broadcasts in the last
 * turn in which it made any.
 */
export class Broadcasts {
  readonly #clock: Clock;
  readonly #send: Send;
  readonly #mayBatch: boolean;
  /** Holds the open batch. */
  #buffer: Uint8Array | undefined;
  #batch: Batch | undefined;
  #sentInTurn = 0;
  #wasBurst = false;
  /** The most recently used topic, and the encoded prefix of its messages. */
  #topic: unknown;
  #head: Uint8Array = NO_BYTES;

  constructor(clock: Clock, send: Send, mayBatch: boolean) {
    this.#clock = clock;
    this.#send = send;
    this.#mayBatch = mayBatch;
  }

  /** Copies the data, so the program may reuse its buffer. Throws ERR_ARGUMENT_INVALID. */
  send(message: unknown, options: BroadcastOptions): Promise<Delivery> {
    const [mode, topic] = broadcastOptions(options);
    const data = dataArgument('data', message);
    const head = this.#headOf(topic);
    const bytes = BATCH_ENTRY_BYTES + head.length + data.length;
    const bytesMax = bytes - BATCH_ENTRY_BYTES > PACKET_BYTES_MAX ? BATCH_BYTES_MAX : SHORT_BATCH_BYTES_MAX;
    const isTooLong = bytes > SHORT_BATCH_BYTES_MAX;
    if (this.#batch && (isTooLong || !fits(this.#batch, mode, bytes, bytesMax))) this.flush();
    const isFirst = this.#mayBatch && this.#sentInTurn++ === 0;
    if (isFirst) this.#clock.soon(() => this.#endTurn());
    if (!this.#mayBatch || isTooLong || (isFirst && !this.#wasBurst))
      return this.#send(concatBytes([head, data]), mode) as Promise<Delivery>;
    this.#buffer ??= new Uint8Array(BATCH_BYTES_MAX);
    this.#batch ??= this.#open(mode);
    const batch = this.#batch;
    const index = batch.count++;
    batch.bytesMax = Math.min(batch.bytesMax, bytesMax);
    batch.end = writeEntry(this.#buffer, batch.end, head, data);
    return batch.results.then((results) => (Array.isArray(results) ? (results[index] as Delivery) : results));
  }

  /** Passes the open batch to the engine. */
  flush(): void {
    const batch = this.#batch;
    if (!batch || !this.#buffer) return;
    this.#batch = undefined;
    const isBatch = batch.count > 1;
    const data = this.#buffer.slice(isBatch ? 0 : BATCH_ENTRY_BYTES, batch.end);
    batch.settle(this.#send(data, { ...batch.mode, isBatch }));
  }

  #open(mode: BroadcastMode): Batch {
    let settle: Batch['settle'] = () => {};
    const results = new Promise<Results>((resolve) => {
      settle = resolve;
    });
    return { mode, results: this.#clock.during(results), settle, count: 0, end: 0, bytesMax: BATCH_BYTES_MAX };
  }

  #endTurn(): void {
    this.#wasBurst = this.#sentInTurn > 1;
    this.#sentInTurn = 0;
    this.flush();
  }

  #headOf(topic: unknown): Uint8Array {
    if (topic !== this.#topic) {
      this.#head = topic === undefined ? NO_BYTES : encodeFrame(topicArgument(topic), NO_BYTES);
      this.#topic = topic;
    }
    return this.#head;
  }
}

function fits(batch: Batch, next: BroadcastMode, bytes: number, bytesMax: number): boolean {
  const { mode, count, end } = batch;
  const isSame =
    mode.wantsReport === next.wantsReport && mode.isOrdered === next.isOrdered && mode.hasTopic === next.hasTopic;
  return isSame && count < BATCH_MESSAGES_MAX && end + bytes <= Math.min(batch.bytesMax, bytesMax);
}
