import { zoneNameOf } from '../../cluster/api/operations/zone-name.ts';
import { systemClock } from '../../cluster/bridge/system-clock.ts';
import { bytesEqual } from '../../core/util/bytes.ts';
import type { Cluster, Instance, Member, Registry } from '../../index.ts';
import { caughtUp } from './caught-up.ts';
import { EarlierFailures } from './earlier-failures.ts';
import { FailedMembers } from './failed-members.ts';
import { listedUnder, MemberInstances } from './member-instances.ts';
import { ServiceHealth } from './service-health.ts';

/** The datacenter of members without a zone. It is also Consul's default name. */
export const DATACENTER = 'dc1';

/**
 * The nodes and services of the whole cluster, with their health. The HTTP and DNS servers take their answers from it.
 */
export class Catalog {
  /** Resolves when the registry has been opened. */
  readonly whenOpened: Promise<Registry>;
  /** Resolves when the agent has joined its cluster, or has reason to think that it is alone. */
  readonly joined: Promise<void>;
  readonly failed: FailedMembers;
  readonly health: ServiceHealth;
  readonly earlier: EarlierFailures;
  /** While the agent asks others what failed before its start: resolves when `failed` and `health` have it. */
  recalling: Promise<void> | undefined;
  readonly #cluster: Cluster;
  #isOpen: (registry: Registry) => void = () => undefined;
  #opening: Promise<Registry> | undefined;
  #registry: Registry | undefined;
  /** The service names that contain capital letters, by their lower-case form. */
  readonly #spellings = new Map<string, string[]>();
  /** The names whose entry in #spellings is out of date. */
  readonly #respelled = new Set<string>();
  #members: Readonly<Record<'latest' | 'shown', readonly Member[]>> = { latest: [], shown: [] };
  #nodes: { readonly from: readonly Member[]; readonly sorted: readonly Member[] } | undefined;
  #byMember: MemberInstances | undefined;

  constructor(cluster: Cluster, joined = Promise.resolve()) {
    this.joined = joined;
    this.#cluster = cluster;
    this.failed = new FailedMembers(cluster);
    this.health = new ServiceHealth(this.failed);
    this.earlier = new EarlierFailures(cluster, this.failed, this.health, systemClock(true));
    this.whenOpened = new Promise((resolve) => {
      this.#isOpen = resolve;
    });
  }

  /** Opens the registry. Resolves when the services of the other members have arrived. */
  open(): Promise<Registry> {
    this.#opening ??= this.#open();
    return this.#opening;
  }

  /**
   * The registry, for callers that cannot wait. If it is not open yet, this starts opening it and returns undefined.
   */
  get registry(): Registry | undefined {
    if (!this.#opening) void this.open().catch(() => undefined);
    return this.#registry;
  }

  /**
   * All members, for answers that do not show incarnations. It stays the same array when only those change, as they do
   * with each change of an instance. So the cached answers about other services remain valid.
   */
  get members(): readonly Member[] {
    const all = this.#cluster.members({ all: true });
    if (all === this.#members.latest) return this.#members.shown;
    const { shown } = this.#members;
    const isSame = all.length === shown.length && all.every((one, i) => isAlike(one, shown[i] as Member));
    this.#members = { latest: all, shown: isSame ? shown : all };
    return this.#members.shown;
  }

  /** All members that have not left, failed ones too. They are sorted by name, because members() has no fixed order. */
  get nodes(): readonly Member[] {
    const from = this.members;
    if (this.#nodes?.from !== from) {
      const sorted = from.filter(({ status }) => status !== 'left').sort((a, b) => (a.name < b.name ? -1 : 1));
      this.#nodes = { from, sorted };
    }
    return this.#nodes.sorted;
  }

  /** Names of all datacenters, that of this agent first. */
  get datacenters(): readonly string[] {
    const others = new Set(this.nodes.map((node) => zoneNameOf(node) ?? DATACENTER));
    const own = this.datacenterOf(this.#cluster.name);
    others.delete(own);
    return [own, ...[...others].sort()];
  }

  /** Name of the datacenter that a member is in: its zone. */
  datacenterOf(name: string): string {
    const member = this.#cluster.member(name);
    return (member && zoneNameOf(member)) ?? DATACENTER;
  }

  /** A member by its name, in any letter case. */
  node(name: string): Member | undefined {
    return this.#cluster.member(name) ?? this.nodes.find((node) => node.name.toLowerCase() === name.toLowerCase());
  }

  /** The instances of a service, whatever their health and the letter case of its name. They are sorted by id. */
  instancesOf(service: string): readonly Instance[] {
    const [{ registry }, lower] = [this, service.toLowerCase()];
    return registry ? listedUnder(registry, lower, this.spellingsOf(lower)) : [];
  }

  /** The names with capitals under which a service is registered. `service` is in lower case. */
  spellingsOf(service: string): readonly string[] {
    if (this.#respelled.size > 0) this.#updateSpellings();
    return this.#spellings.get(service) ?? [];
  }

  /** Everything that a member runs, whatever its health, sorted by id. It is the same array until something changes. */
  servicesOf(member: string): readonly Instance[] {
    if (this.registry) this.#byMember ??= new MemberInstances(this.registry);
    return this.#byMember?.of(member) ?? [];
  }

  #noteSpelling(name: string): void {
    if (name === name.toLowerCase()) return;
    // Defer the work, because the registry reports a change while it is still applying it.
    if (this.#respelled.size === 0) queueMicrotask(() => this.#updateSpellings());
    this.#respelled.add(name);
  }

  #updateSpellings(): void {
    for (const name of this.#respelled) {
      const lower = name.toLowerCase();
      const others = (this.#spellings.get(lower) ?? []).filter((one) => one !== name);
      const all = this.#registry?.listed(name).length ? [...others, name] : others;
      if (all.length > 0) this.#spellings.set(lower, all);
      else this.#spellings.delete(lower);
    }
    this.#respelled.clear();
  }

  async #open(): Promise<Registry> {
    const registry = this.#cluster.registry();
    this.health.track(registry);
    await this.joined;
    const offers = this.#cluster.offers();
    offers.readMembers();
    if (offers.map) await caughtUp(offers.map);
    for (const name of registry.allNames) this.#noteSpelling(name);
    registry.follow((name) => this.#noteSpelling(name));
    this.#registry = registry;
    this.#isOpen(registry);
    return registry;
  }
}

const SHOWN_FIELDS = ['name', 'address', 'status', 'failure', 'stalled', 'extended', 'startedAt'] as const;

function isAlike(a: Member, b: Member): boolean {
  return a === b || (SHOWN_FIELDS.every((field) => a[field] === b[field]) && bytesEqual(a.meta, b.meta));
}
