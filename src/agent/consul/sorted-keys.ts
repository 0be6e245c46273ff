import { partitionPoint } from '../../core/util/search.ts';

/** A sorted set of keys. The keys with a given prefix are adjacent, so listing them needs no scan of all keys. */
export class SortedKeys {
  readonly #keys: string[];

  /** `sorted` must be in order. */
  constructor(sorted: string[] = []) {
    this.#keys = sorted;
  }

  set(key: string, isPresent: boolean): void {
    const at = this.#firstFrom(key);
    if (isPresent === (this.#keys[at] === key)) return;
    if (isPresent) this.#keys.splice(at, 0, key);
    else this.#keys.splice(at, 1);
  }

  below(prefix: string): string[] {
    const from = this.#firstFrom(prefix);
    let end = from;
    while (this.#keys[end]?.startsWith(prefix)) end++;
    return this.#keys.slice(from, end);
  }

  #firstFrom(key: string): number {
    return partitionPoint(this.#keys.length, (i) => (this.#keys[i] as string) < key);
  }
}
