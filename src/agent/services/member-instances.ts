import type { Instance, Registry } from '../../index.ts';

const NONE: readonly Instance[] = [];

/** The registry's instances by member. It is updated on a read, and only for the services that have changed. */
export class MemberInstances {
  readonly #registry: Registry;
  /** The list of each service at the last update. */
  #lists = new Map<string, readonly Instance[]>();
  readonly #byMember = new Map<string, readonly Instance[]>();
  #isChanged = true;

  constructor(registry: Registry) {
    this.#registry = registry;
    registry.follow(() => {
      this.#isChanged = true;
    });
  }

  /** A member's instances, sorted by id. Returns the same array until one of them changes. */
  of(member: string): readonly Instance[] {
    if (this.#isChanged) this.#update();
    return this.#byMember.get(member) ?? NONE;
  }

  #update(): void {
    this.#isChanged = false;
    const lists = new Map(this.#registry.allNames.map((name) => [name, this.#registry.listed(name)]));
    const removed = new Set<Instance>();
    for (const [name, list] of this.#lists) if (lists.get(name) !== list) for (const one of list) removed.add(one);
    const changed = [...lists].flatMap(([name, list]) => (this.#lists.get(name) === list ? [] : list));
    const added = byMember(changed.filter((one) => !removed.delete(one)));
    this.#lists = lists;
    for (const member of new Set([...added.keys(), ...byMember(removed).keys()])) {
      const kept = this.of(member).filter((one) => !removed.has(one));
      const all = sorted([...kept, ...(added.get(member) ?? [])]);
      if (all.length > 0) this.#byMember.set(member, all);
      else this.#byMember.delete(member);
    }
  }
}

export function byMember(instances: Iterable<Instance>): Map<string, Instance[]> {
  const groups = new Map<string, Instance[]>();
  for (const instance of instances) {
    const group = groups.get(instance.member);
    if (group) group.push(instance);
    else groups.set(instance.member, [instance]);
  }
  return groups;
}

/** Sorts instances into the same order on every agent and at all times, so that an unchanged list looks unchanged. */
function sorted(instances: Instance[]): Instance[] {
  return instances.sort((a, b) => (a.id < b.id ? -1 : 1));
}

/** The instances of several spellings of a service, sorted by id. With only one in use, it is the registry's array. */
export function listedUnder(registry: Registry, name: string, spellings: readonly string[]): readonly Instance[] {
  let all = registry.listed(name);
  for (const spelling of spellings)
    all = all.length === 0 ? registry.listed(spelling) : sorted([...all, ...registry.listed(spelling)]);
  return all;
}
