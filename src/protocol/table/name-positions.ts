import { internerEntry } from '../../kernels/arenas/interner.ts';
import type { Interner } from '../../kernels/contract.ts';
import { INTERNER_ENTRY } from '../../kernels/layout.ts';
import { ringPosition } from '../../util/ring.ts';

/** Words per name: the position, and the interner's hash of the name to which it belongs. */
const WORDS = 2;

/**
 * Caches positions on the ring by name id. With it, searching all members for a neighbour or leader costs a
 * few ns per member instead of reading and hashing each name. Engines that share their names share this too.
 */
export class NamePositions {
  readonly #names: Interner;
  #known = new Uint32Array(0);

  constructor(names: Interner) {
    this.#names = names;
  }

  /** `ringPosition()` of the name with this id. The id must be in use. */
  of(id: number): number {
    const { u32, capacity } = this.#names;
    if (id * WORDS >= this.#known.length) this.#grow(Math.max(id, capacity));
    // An id is reused after its name is gone. The hash shows whether the cached position belongs to this
    // name.
    const hash = u32[internerEntry(u32, id) + (INTERNER_ENTRY.hash >>> 2)] as number;
    const at = id * WORDS;
    if (this.#known[at] !== hash || hash === 0) {
      this.#known[at] = hash;
      this.#known[at + 1] = ringPosition(this.#names.bytes(id));
    }
    return this.#known[at + 1] as number;
  }

  #grow(id: number): void {
    const larger = new Uint32Array((id + 1) * WORDS);
    larger.set(this.#known);
    this.#known = larger;
  }
}

const all = new WeakMap<Interner, NamePositions>();

/** The cached positions for an interner. */
export function positionsOf(names: Interner): NamePositions {
  let positions = all.get(names);
  if (positions === undefined) {
    positions = new NamePositions(names);
    all.set(names, positions);
  }
  return positions;
}
