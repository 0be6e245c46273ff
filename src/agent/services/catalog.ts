import { zoneNameOf } from '../../cluster/features/operations/zone-name.ts';
import type { Cluster, Instance, Member, Registry } from '../../index.ts';
import { caughtUp } from './caught-up.ts';
import { ServiceHealth } from './service-health.ts';

/** The datacenter of members without a zone. It is also Consul's default name. */
export const DATACENTER = 'dc1';
/** The name of the replicated map in which the registry stores its instances. */
const MAP = 'hearsay.services';

/**
 * The nodes and services of the whole cluster, with their health. The HTTP and DNS servers take their answers from it.
 */
export class Catalog {
  /** Resolves when the registry has been opened. */
  readonly whenOpened: Promise<Registry>;
  /** Resolves when the agent has joined its cluster, or has reason to think that it is alone. */
  readonly joined: Promise<void>;
  readonly health: ServiceHealth;
  readonly #cluster: Cluster;
  #isOpen: (registry: Registry) => void = () => undefined;
  #opening: Promise<Registry> | undefined;
  #registry: Registry | undefined;
  /** The service names that contain capital letters, by their lower-case form. */
  readonly #spellings = new Map<string, string[]>();

  constructor(cluster: Cluster, joined = Promise.resolve()) {
    this.joined = joined;
    this.#cluster = cluster;
    this.health = new ServiceHealth(cluster);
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

  /** All members that have not left, failed ones too. */
  get nodes(): readonly Member[] {
    return this.#cluster.members({ all: true }).filter(({ status }) => status !== 'left');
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

  /** All instances of all services, whatever their health. */
  get instances(): readonly Instance[] {
    const registry = this.registry;
    return registry?.allNames.flatMap((name) => registry.all(name)) ?? [];
  }

  /**
   * The instances of a service, whatever the letter case of its name. With `near` they are sorted by distance, but
   * separately for each spelling of the name, such as `web` and `Web`.
   */
  instancesOf(service: string, near = false): readonly Instance[] {
    const lower = service.toLowerCase();
    return [lower, ...this.spellingsOf(lower)].flatMap((name) => this.registry?.all(name, { near }) ?? []);
  }

  /** The names with capitals under which a service is registered. `service` is in lower case. */
  spellingsOf(service: string): readonly string[] {
    return this.#spellings.get(service) ?? [];
  }

  /** Everything that a member runs, whatever its health. */
  servicesOf(member: string): readonly Instance[] {
    return this.instances.filter((one) => one.member === member);
  }

  #noteSpelling(registry: Registry, name: string): void {
    const lower = name.toLowerCase();
    if (lower === name) return;
    const others = (this.#spellings.get(lower) ?? []).filter((one) => one !== name);
    const all = registry.all(name).length > 0 ? [...others, name] : others;
    if (all.length > 0) this.#spellings.set(lower, all);
    else this.#spellings.delete(lower);
  }

  async #open(): Promise<Registry> {
    const registry = this.#cluster.registry();
    this.health.track(registry);
    await this.joined;
    await caughtUp(this.#cluster.map(MAP));
    for (const name of registry.allNames) this.#noteSpelling(registry, name);
    // Defer the work to a microtask, because the registry calls this listener while it is still applying a change.
    registry.follow((name) => queueMicrotask(() => this.#noteSpelling(registry, name)));
    this.#registry = registry;
    this.#isOpen(registry);
    return registry;
  }
}
