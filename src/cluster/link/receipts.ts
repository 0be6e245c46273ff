import { payloadBytes } from '../../protocol/base/events.ts';
import type { HostEvent } from './change-log.ts';

/** Bytes of the memory that both threads share: the number of batches that the program has taken. */
export const RECEIPTS_BYTES = 4;
/** A larger payload counts noticeably against the outbox's limit, so its receipt must not be late. */
const PROMPT_FROM_BYTES = 16_384;

/**
 * Tells the engine's thread that the program has taken batches of events. The program counts them in shared
 * memory. It also sends a message only when the engine waits for that, because waking a thread costs more
 * than several events.
 */
export class Receipts {
  readonly #shared: Int32Array;
  /** Callbacks of the batches that are not known to be taken. Batches stay in order. */
  readonly #untaken: (() => void)[] = [];
  #collected = 0;

  constructor(memory: SharedArrayBuffer) {
    this.#shared = new Int32Array(memory);
  }

  /** For the engine's thread: notes a batch. Returns true when its receipt has to come as a message. */
  expect(events: readonly HostEvent[], taken: () => void): boolean {
    const isBehind = this.#untaken.length > this.#uncollected;
    this.#untaken.push(taken);
    return isBehind || events.some((event) => event.type !== 'changes' && payloadBytes(event) >= PROMPT_FROM_BYTES);
  }

  /** For the engine's thread: calls the callbacks of the batches that were taken. */
  collect(): void {
    while (this.#uncollected > 0) {
      this.#collected = (this.#collected + 1) | 0;
      this.#untaken.shift()?.();
    }
  }

  /** For the program's thread: it has taken the next batch. */
  give(): void {
    Atomics.add(this.#shared, 0, 1);
  }

  get #uncollected(): number {
    return (Atomics.load(this.#shared, 0) - this.#collected) | 0;
  }
}
