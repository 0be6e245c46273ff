import { partitionPoint } from '../../core/util/search.ts';
import { addressOf, noteDistinct, withoutDoubles } from './doubles.ts';
import type { Instance } from './types.ts';

/** The instances of one service, sorted by id. update() merges changes in without sorting the whole list again. */
export class InstanceList {
  #all: Instance[] = [];
  /** How many instances accept calls: altogether, and at each address. */
  #accepting = 0;
  readonly #atAddress = new Map<string, number>();
  /** How many instances are draining at each address. */
  readonly #drainingAt = new Map<string, number>();

  /** All instances, whatever their health. It is the same array until update(). */
  get all(): readonly Instance[] {
    return this.#all;
  }

  /**
   * Returns a new array of the instances in rotation, with this tag if one is given. An address that several members
   * offer appears only once.
   */
  offered(tag: string | undefined): readonly Instance[] {
    const all = this.#all;
    const accepting = this.#accepting === all.length ? all.slice() : all.filter(accepts);
    return withoutDoubles(tag === undefined ? accepting : accepting.filter(({ tags }) => tags.includes(tag)), all);
  }

  isPortDraining(instance: Instance<unknown>): boolean {
    return this.#drainingAt.size > 0 && this.#drainingAt.has(addressOf(instance));
  }

  /** Removes and adds instances. Every instance in `removed` must be in the list. `added` is sorted in place. */
  update(removed: readonly Instance[], added: Instance[]): void {
    for (const instance of removed) this.#count(instance, -1);
    for (const instance of added) this.#count(instance, 1);
    const old = this.#all;
    const gaps = removed.map((instance) => old.indexOf(instance, placeOf(old, instance.id))).sort((a, b) => b - a);
    const next = new Array<Instance>(old.length - removed.length + added.length);
    let [from, to] = [0, 0];
    const keepUpTo = (end: number): void => {
      while (from < end) {
        const stop = Math.min(end, gaps.at(-1) ?? end);
        while (from < stop) next[to++] = old[from++] as Instance;
        if (from < end) from = (gaps.pop() as number) + 1;
      }
    };
    for (const instance of added.sort((a, b) => (a.id < b.id ? -1 : 1))) {
      keepUpTo(placeOf(old, instance.id));
      next[to++] = instance;
    }
    keepUpTo(old.length);
    this.#all = next;
    if (this.#atAddress.size === this.#accepting) noteDistinct(next);
  }

  #count(instance: Instance, by: 1 | -1): void {
    if (instance.status === 'draining') addTo(this.#drainingAt, addressOf(instance), by);
    if (!accepts(instance)) return;
    addTo(this.#atAddress, addressOf(instance), by);
    this.#accepting += by;
  }
}

function addTo(counts: Map<string, number>, key: string, by: number): void {
  const count = (counts.get(key) ?? 0) + by;
  if (count === 0) counts.delete(key);
  else counts.set(key, count);
}

function accepts({ health }: Instance): boolean {
  return health !== 'critical';
}

/** Index of the first instance whose id is not below this one. */
function placeOf(sorted: readonly Instance[], id: string): number {
  return partitionPoint(sorted.length, (i) => (sorted[i] as Instance).id < id);
}
