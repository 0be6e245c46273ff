/** Number of items that are serialized and cached together as one block. */
const BLOCK = 128;

/**
 * Caches the JSON bytes of a long list that changes little. Ten thousand members take two megabytes, so only the blocks
 * in which an item has changed are serialized again.
 */
export class JsonList<T extends object> {
  readonly #toJson: (item: T) => unknown;
  #items: readonly T[] = [];
  #blocks: readonly Uint8Array[] = [];
  #bytes: Uint8Array = Buffer.from('[]');

  /** `toJson` converts an item. It must always give the same result for the same object. */
  constructor(toJson: (item: T) => unknown) {
    this.#toJson = toJson;
  }

  read(items: readonly T[]): Uint8Array {
    if (items === this.#items) return this.#bytes;
    const blocks: Uint8Array[] = [];
    for (let start = 0; start < items.length; start += BLOCK) {
      const known = this.#isSame(items, start) ? this.#blocks[start / BLOCK] : undefined;
      blocks.push(known ?? this.#write(items.slice(start, start + BLOCK), start > 0));
    }
    this.#items = items;
    this.#blocks = blocks;
    this.#bytes = Buffer.concat([Buffer.from('['), ...blocks, Buffer.from(']')]);
    return this.#bytes;
  }

  #isSame(items: readonly T[], start: number): boolean {
    const end = start + BLOCK;
    if (Math.min(end, items.length) !== Math.min(end, this.#items.length)) return false;
    for (let i = start; i < end; i++) if (items[i] !== this.#items[i]) return false;
    return true;
  }

  #write(items: readonly T[], isContinued: boolean): Uint8Array {
    const text = JSON.stringify(items.map(this.#toJson)).slice(1, -1);
    return Buffer.from(isContinued ? `,${text}` : text);
  }
}
