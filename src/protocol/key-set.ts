import { mixBits } from '../util/hash.ts';

/**
 * A set of hashes of up to 53 bits. A Set would make an object of each such number. Others can choose the
 * hashes, so the place of each depends on a secret `salt`.
 */
export class KeySet {
  readonly #salt: number;
  /** Each key plus 1, or 0. At most half of the places are used. */
  #places = new Float64Array(8);
  size = 0;

  constructor(salt: number) {
    this.#salt = salt;
  }

  /** Makes room for so many more keys. */
  reserve(count: number): void {
    const old = this.#places;
    let { length } = old;
    while (length < 2 * (this.size + count)) length *= 4;
    if (length === old.length) return;
    this.#places = new Float64Array(length);
    this.size = 0;
    for (let i = 0; i < old.length; i++) if (old[i] !== 0) this.add((old[i] as number) - 1);
  }

  /** Call reserve() before. */
  add(key: number): void {
    const places = this.#places;
    const mask = places.length - 1;
    let at = mixBits(mixBits(key ^ this.#salt) ^ (key / 2 ** 32)) & mask;
    for (; places[at] !== 0; at = (at + 1) & mask) if (places[at] === key + 1) return;
    places[at] = key + 1;
    this.size++;
  }
}
