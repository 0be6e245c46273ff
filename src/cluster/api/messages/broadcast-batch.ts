import type { Clock } from '../../../core/util/clock.ts';
import { SpareBuffer } from '../../../core/util/spare-buffer.ts';
import {
  BATCH_BYTES_MAX,
  BATCH_ENTRY_BYTES,
  BATCH_MESSAGES_MAX,
  SHORT_BATCH_BYTES_MAX,
  writeEntry,
} from '../../../core/wire/batch.ts';
import { PACKET_BYTES_MAX } from '../../../features/layers/broadcast/message.ts';
import type { BroadcastMode, Delivery } from '../../bridge/delivery.ts';

/** The engine's answer to a batch: one Delivery for all its messages, or one for each. */
export type Results = Delivery | Delivery[];

const buffers = new SpareBuffer();

/** Consecutive broadcasts with the same options, which the engine gets in one call. */
export class BroadcastBatch {
  readonly #mode: BroadcastMode;
  readonly #buffer = buffers.take(BATCH_BYTES_MAX);
  readonly #results: Promise<Results>;
  #settle!: (results: Promise<Results>) => void;
  #count = 0;
  #end = 0;
  #bytesMax = BATCH_BYTES_MAX;

  constructor(mode: BroadcastMode, clock: Clock) {
    this.#mode = mode;
    this.#results = clock.during(
      new Promise((resolve) => {
        this.#settle = resolve;
      }),
    );
  }

  /** True for a message that is never batched. */
  static isTooLong(length: number): boolean {
    return BATCH_ENTRY_BYTES + length > SHORT_BATCH_BYTES_MAX;
  }

  takes(length: number, { wantsReport, isOrdered, hasTopic }: BroadcastMode): boolean {
    const mode = this.#mode;
    const isSame = mode.wantsReport === wantsReport && mode.isOrdered === isOrdered && mode.hasTopic === hasTopic;
    const hasRoom =
      this.#count < BATCH_MESSAGES_MAX && this.#end + BATCH_ENTRY_BYTES + length <= this.#limitWith(length);
    return isSame && hasRoom && !BroadcastBatch.isTooLong(length);
  }

  add(head: Uint8Array, data: Uint8Array): Promise<Delivery> {
    const index = this.#count++;
    this.#bytesMax = this.#limitWith(head.length + data.length);
    this.#end = writeEntry(this.#buffer, this.#end, head, data);
    return this.#results.then((results) => (Array.isArray(results) ? (results[index] as Delivery) : results));
  }

  end(send: (data: Uint8Array, mode: BroadcastMode, messages: number) => Promise<Results>): void {
    const isBatch = this.#count > 1;
    const data = this.#buffer.slice(isBatch ? 0 : BATCH_ENTRY_BYTES, this.#end);
    buffers.giveBack(this.#buffer);
    this.#settle(send(data, { ...this.#mode, isBatch }, this.#count));
  }

  /** A batch with a short message has to fit into a datagram. */
  #limitWith(length: number): number {
    return length > PACKET_BYTES_MAX ? this.#bytesMax : SHORT_BATCH_BYTES_MAX;
  }
}
