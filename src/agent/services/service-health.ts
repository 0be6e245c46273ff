import type { Cluster, Instance, Registry } from '../../index.ts';

/**
 * Changes are collected for this long and then evaluated together, ms, because a service may have thousands of
 * instances.
 */
const SETTLE_MS = 100;

/** An instance whose member has failed. */
export interface FailedInstance extends Pick<Instance, 'id' | 'name' | 'member' | 'host' | 'port' | 'since' | 'tags'> {
  /** ms since 1970. */
  readonly failedAt: number;
  /** For one from the last run: when it was saved. Only an instance that was registered later replaces it. */
  readonly savedAt?: number | undefined;
}

/** A service as an operator sees it. */
export interface ServiceState {
  readonly name: string;
  /** The instances on living members, whatever their status. */
  readonly instances: readonly Instance[];
  /** The instances whose member has failed. The registry no longer has them. */
  readonly lost: readonly FailedInstance[];
  /** True when no instance has the health 'passing'. An instance whose member is only suspected still has it. */
  readonly isDown: boolean;
}

/** An instance's health in the words of the CLI, the dashboard and the metrics. `status` adds 'draining' and doubt. */
export function shownStatusOf({ health, status }: Instance): Instance['status'] | 'failed' {
  if (health === 'lost') return 'failed';
  return health === 'stalled' ? 'critical' : status;
}

/** Called when the status of an instance's checks has changed from `before`. */
export type CheckListener = (instance: Instance, before: Instance['ownStatus']) => void;

interface Tracked {
  instances: ReadonlyMap<string, Instance>;
  hasPassing: boolean;
  /** True when an instance neither passes nor is drained. */
  hasFailing: boolean;
  /** The instances of failed members, the oldest first. */
  readonly lost: Map<string, FailedInstance>;
}

/**
 * Remembers the instances of failed members, so that a service does not vanish when its last instance crashes. An
 * instance is remembered until its member is back, pruned or forgotten, or until a new instance of the service replaces
 * it.
 */
export class ServiceHealth {
  readonly #cluster: Pick<Cluster, 'member'>;
  readonly #services = new Map<string, Tracked>();
  readonly #dirty = new Set<string>();
  readonly #listeners = new Set<{ readonly changed: () => void; readonly checked: CheckListener }>();
  #registry: Registry | undefined;

  constructor(cluster: Pick<Cluster, 'member'>) {
    this.#cluster = cluster;
  }

  /** Subscribes to a registry, and tracks the health of its services. */
  track(registry: Registry): void {
    this.#registry = registry;
    for (const name of registry.allNames) this.#touch(name);
    registry.follow((name) => this.#touch(name));
  }

  /**
   * Subscribes to changes. `checked` is called when an instance's check status changes, and `changed` when any service
   * does. Returns a function that unsubscribes.
   */
  follow(checked: CheckListener, changed: () => void = () => undefined): () => void {
    const listener = { changed, checked };
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** All services, sorted by name. */
  get all(): ServiceState[] {
    return this.#names().map((name) => this.#stateOf(name) as ServiceState);
  }

  /** Names of the services that are down. */
  get down(): string[] {
    return this.#names().filter((name) => !this.#services.get(name)?.hasPassing);
  }

  /** Names of the services that are up, but have a failing instance. */
  get degraded(): string[] {
    return this.#names().filter((name) => {
      const { hasPassing, hasFailing, lost } = this.#services.get(name) as Tracked;
      return hasPassing && (hasFailing || lost.size > 0);
    });
  }

  /** Adds instances that failed before this agent started. */
  addFailed(instances: readonly FailedInstance[], savedAt?: number): void {
    this.#settle();
    for (const one of instances) {
      const service = this.#services.get(one.name) ?? untracked();
      if (service.instances.has(one.id) || service.lost.has(one.id)) continue;
      service.lost.set(one.id, { ...one, savedAt });
      this.#services.set(one.name, service);
      this.#touch(one.name);
    }
  }

  /** Returns the state of a service; undefined when there is no service of this name. */
  of(name: string): ServiceState | undefined {
    this.#names();
    return this.#stateOf(name);
  }

  #stateOf(name: string): ServiceState | undefined {
    const { instances, lost, hasPassing } = this.#services.get(name) ?? {};
    return (
      instances && lost && { name, instances: [...instances.values()], lost: [...lost.values()], isDown: !hasPassing }
    );
  }

  /** Returns the names of all services, after processing any pending changes. */
  #names(): string[] {
    this.#settle();
    for (const [name, { instances, lost }] of this.#services) {
      for (const [id, instance] of lost) if (!this.#hasFailed(instance)) lost.delete(id);
      if (instances.size + lost.size === 0) this.#services.delete(name);
    }
    return [...this.#services.keys()].sort();
  }

  #touch(name: string): void {
    if (this.#dirty.size === 0) setTimeout(() => this.#settle(), SETTLE_MS).unref();
    this.#dirty.add(name);
  }

  #settle(): void {
    const names = [...this.#dirty];
    this.#dirty.clear();
    for (const name of names) this.#compare(name);
    if (names.length > 0) for (const { changed } of this.#listeners) changed();
  }

  #compare(name: string): void {
    const all = this.#registry?.listed(name) ?? [];
    const { instances: before, lost } = this.#services.get(name) ?? untracked();
    const instances = new Map(all.map((one) => [one.id, one]));
    for (const [id, one] of before)
      if (!instances.has(id) && this.#hasFailed(one)) lost.set(id, { ...one, failedAt: Date.now() });
    for (const one of all) {
      const known = before.get(one.id);
      if (!known && !lost.delete(one.id)) dropReplaced(lost, one);
      // An instance's first status is no result: it is critical until its checks have run.
      if (!known || one.ownStatus === known.ownStatus) continue;
      for (const { checked } of this.#listeners) checked(one, known.ownStatus);
    }
    const hasPassing = all.some(({ health }) => health === 'passing');
    const hasFailing = all.some(({ health, ownStatus }) => health !== 'passing' && ownStatus !== 'draining');
    if (instances.size + lost.size > 0) this.#services.set(name, { instances, lost, hasPassing, hasFailing });
    else this.#services.delete(name);
  }

  #hasFailed({ member }: Pick<FailedInstance, 'member'>): boolean {
    return this.#cluster.member(member)?.status === 'dead';
  }
}

/** Drops the oldest failed instance that a new one replaces. */
function dropReplaced(lost: Tracked['lost'], { since }: Instance): void {
  for (const { id, savedAt = Number.NEGATIVE_INFINITY } of lost.values()) {
    if (savedAt >= since) continue;
    lost.delete(id);
    return;
  }
}

function untracked(): Tracked {
  return { instances: new Map(), lost: new Map(), hasPassing: false, hasFailing: false };
}
