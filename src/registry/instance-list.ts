import type { Instance } from './types.ts';

/** The instances of one service, sorted by id. update() merges changes in without sorting the whole list again. */
export class InstanceList {
  #all: Instance[] = [];
  /** How many instances accept calls: altogether, and at each address. */
  #accepting = 0;
  readonly #atAddress = new Map<string, number>();
  /** How many instances are draining at each address. */
  readonly #drainingAt = new Map<string, number>();

  /** Returns a new array of all instances, whatever their status. */
  all(): Instance[] {
    return this.#all.slice();
  }

  /**
   * Returns a new array of the instances that accept calls. An address that several members offer appears only once.
   */
  offered(): Instance[] {
    const accepting = this.#accepting === this.#all.length ? this.all() : this.#all.filter(accepts);
    return this.#atAddress.size === accepting.length ? accepting : withoutDoubles(accepting);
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

function accepts({ status }: Instance): boolean {
  return status !== 'critical' && status !== 'draining';
}

function addressOf({ host, port }: Instance<unknown>): string {
  return `${port} ${host}`;
}

/** Index of the first instance whose id is not below this one. */
function placeOf(sorted: readonly Instance[], id: string): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] as Instance).id < id) low = middle + 1;
    else high = middle;
  }
  return low;
}

/**
 * Removes instances with a duplicate address. Two members can have the same address when a process has restarted under
 * another name, and the old member is not yet declared dead. The instance that was registered last is kept.
 */
function withoutDoubles(sorted: readonly Instance[]): Instance[] {
  const addresses = sorted.map(addressOf);
  const latest = new Map<string | undefined, Instance>();
  sorted.forEach((instance, i) => {
    if ((latest.get(addresses[i])?.since ?? 0) <= instance.since) latest.set(addresses[i], instance);
  });
  return sorted.filter(({ member }, i) => latest.get(addresses[i])?.member === member);
}
