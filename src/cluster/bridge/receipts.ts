import { payloadBytes } from '../../protocol/base/events.ts';
import type { RuntimeEvent } from './change-log.ts';

/** Indexes into the shared memory: the number of batches taken, and whether the engine waits for a receipt. */
const TAKEN = 0;
const AWAITED = 1;
/** Bytes of this memory. */
export const RECEIPTS_BYTES = 8;
/**
 * For a payload of at least this many bytes, the engine is woken as soon as the program has taken it. Until then the
 * payload counts against the byte limit of EventOutbox, and uses a noticeable part of it.
 */
const PROMPT_FROM_BYTES = 16_384;

/**
 * Notifies the engine's thread that the program has taken batches of events. The program counts the batches in shared
 * memory. It posts a message as well only when the engine is waiting for a receipt, because waking a thread costs more
 * than delivering several events.
 */
export class Receipts {
  readonly #shared: Int32Array;
  /** The batches that are not known to be taken, in their order. */
  readonly #untaken: { readonly taken: () => void; readonly isLarge: boolean }[] = [];
  #collected = 0;

  constructor(memory: SharedArrayBuffer) {
    this.#shared = new Int32Array(memory);
  }

  /** For the engine's thread: a batch was posted. */
  expect(events: readonly RuntimeEvent[], taken: () => void): void {
    const isLarge = events.some((event) => event.type !== 'changes' && payloadBytes(event) >= PROMPT_FROM_BYTES);
    this.#untaken.push({ taken, isLarge });
    this.collect();
  }

  /**
   * Called on the engine's thread. It runs the `taken` callback of each batch that the program has taken since the last
   * call.
   */
  collect(): void {
    const untaken = this.#untaken;
    do {
      while (this.#hasUncollected) {
        this.#collected = (this.#collected + 1) | 0;
        untaken.shift()?.taken();
      }
      Atomics.store(this.#shared, AWAITED, untaken.length > 1 || untaken[0]?.isLarge ? 1 : 0);
      // Check again, because if the program took a batch just before AWAITED was set, it sends no message to wake us.
    } while (this.#hasUncollected);
  }

  /** Called on the program's thread when it has taken the next batch. Returns true when the engine must be woken. */
  give(): boolean {
    Atomics.add(this.#shared, TAKEN, 1);
    return Atomics.exchange(this.#shared, AWAITED, 0) === 1;
  }

  get #hasUncollected(): boolean {
    return Atomics.load(this.#shared, TAKEN) !== this.#collected;
  }
}
