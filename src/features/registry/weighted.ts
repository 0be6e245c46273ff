import type { Prng } from '../../core/util/prng.ts';
import { partitionPoint } from '../../core/util/search.ts';

interface Weighted {
  readonly id: string;
  readonly weight: number;
}

interface Turn<T> {
  readonly item: T;
  /** The virtual time at which this item is next picked. One full round of all items takes one unit of that time. */
  due: number;
}

/**
 * Weighted round robin by stride scheduling (Waldspurger and Weihl 1995): the turns of each item are evenly
 * spread. A turn costs O(log n) while the list is the same array.
 */
export class WeightedTurns<T extends Weighted> {
  readonly #prng: Prng;
  #items: readonly T[] = [];
  /** A binary heap, the earliest first. */
  #turns: Turn<T>[] = [];
  #now = 0;

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  /** `items` must not be empty. */
  next(items: readonly T[]): T {
    if (items !== this.#items) this.#replace(items);
    const turns = this.#turns;
    const first = turns[0] as Turn<T>;
    this.#now = first.due;
    first.due += 1 / first.item.weight;
    let at = 0;
    for (let child = 1; child < turns.length; child = 2 * at + 1) {
      if (child + 1 < turns.length && (turns[child + 1] as Turn<T>).due < (turns[child] as Turn<T>).due) child++;
      if (first.due <= (turns[child] as Turn<T>).due) break;
      turns[at] = turns[child] as Turn<T>;
      at = child;
    }
    turns[at] = first;
    return first.item;
  }

  /** Switches to a new list of items. Known items keep their place in the round, and new items get a random place. */
  #replace(items: readonly T[]): void {
    const waits = new Map(this.#turns.map(({ item, due }) => [item.id, (due - this.#now) * item.weight]));
    this.#items = items;
    this.#now = 0;
    this.#turns = items
      .map((item) => ({ item, due: (waits.get(item.id) ?? this.#prng.unit()) / item.weight }))
      .sort((a, b) => a.due - b.due);
  }
}

/** Draws items at random, in proportion to their weights. A draw costs O(log n) while the list is the same array. */
export class WeightedDraws<T extends Weighted> {
  readonly #prng: Prng;
  #items: readonly T[] = [];
  /** The sum of the weights up to each item. */
  #sums: number[] = [];

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  /** `items` must not be empty. */
  next(items: readonly T[]): T {
    if (items !== this.#items) {
      this.#items = items;
      this.#sums = [];
      for (const { weight } of items) this.#sums.push((this.#sums.at(-1) ?? 0) + weight);
    }
    const drawn = this.#prng.unit() * (this.#sums.at(-1) as number);
    return items[partitionPoint(items.length - 1, (i) => (this.#sums[i] as number) <= drawn)] as T;
  }
}
