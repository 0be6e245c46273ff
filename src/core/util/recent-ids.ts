/** The latest ids, for deduplication. The oldest is evicted at capacity. */
export class RecentIds {
  readonly #ids = new Set<string>();
  /** A ring. Once it is full, `#next` is the place of the oldest id. */
  readonly #order: string[] = [];
  readonly #max: number;
  #next = 0;

  constructor(max: number) {
    this.#max = max;
  }

  has(id: string): boolean {
    return this.#ids.has(id);
  }

  /** Returns false when the id is known. */
  add(id: string): boolean {
    if (this.#ids.has(id)) return false;
    if (this.#ids.size === this.#max) this.#ids.delete(this.#order[this.#next] as string);
    this.#ids.add(id);
    this.#order[this.#next] = id;
    this.#next = (this.#next + 1) % this.#max;
    return true;
  }
}
