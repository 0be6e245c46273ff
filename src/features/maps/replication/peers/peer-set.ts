import type { Prng } from '../../../../core/util/prng.ts';

/** Names of members. Adding, removing and drawing one take constant time. */
export class PeerSet {
  readonly #names: string[] = [];
  readonly #places = new Map<string, number>();
  /** The names before this index have already been drawn in the current round of draw(). */
  #drawn = 0;

  /** The names, in no special order. The array changes with the set. */
  get names(): readonly string[] {
    return this.#names;
  }

  get size(): number {
    return this.#names.length;
  }

  has(name: string): boolean {
    return this.#places.has(name);
  }

  /** Adds a name, which must not be in the set yet. */
  add(name: string): void {
    this.#places.set(name, this.#names.push(name) - 1);
  }

  delete(name: string): boolean {
    let place = this.#places.get(name);
    if (place === undefined) return false;
    if (place < this.#drawn) place = this.#swap(place, --this.#drawn);
    this.#swap(place, this.#names.length - 1);
    this.#names.pop();
    return this.#places.delete(name);
  }

  /**
   * Returns the next few names in a random order. Each name is drawn once per round, as with SWIM's probes, so that
   * nobody is left out by chance. A new name takes part in the running round.
   */
  draw(prng: Prng, count: number): string[] {
    const names = this.#names;
    const chosen: string[] = [];
    while (chosen.length < Math.min(count, names.length)) {
      if (this.#drawn === names.length) this.#drawn = 0;
      const name = names[this.#swap(this.#drawn + prng.below(names.length - this.#drawn), this.#drawn++)] as string;
      if (!chosen.includes(name)) chosen.push(name);
    }
    return chosen;
  }

  /** Swaps two names, and returns `to`. */
  #swap(from: number, to: number): number {
    const names = this.#names;
    const [moved, other] = [names[from] as string, names[to] as string];
    names[to] = moved;
    names[from] = other;
    this.#places.set(moved, to);
    this.#places.set(other, from);
    return to;
  }
}
