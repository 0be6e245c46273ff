/** A semaphore: runs a limited number of tasks concurrently, and queues the others. */
export class Slots {
  readonly #size: number;
  readonly #waiting: (() => void)[] = [];
  #busy = 0;

  constructor(size: number) {
    this.#size = size;
  }

  async run<T>(task: () => Promise<T>): Promise<T> {
    if (this.#busy >= this.#size) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    else this.#busy++;
    try {
      return await task();
    } finally {
      // The next waiting task takes over this slot.
      const next = this.#waiting.shift();
      if (next) next();
      else this.#busy--;
    }
  }
}
