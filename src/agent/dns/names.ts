import { zoneNameOf } from '../../cluster/api/operations/zone-name.ts';
import type { Clock } from '../../core/util/clock.ts';
import { type Choice, choose } from '../../features/registry/choose.ts';
import type { Cluster, Instance, Member, Registry } from '../../index.ts';
import { type Catalog, DATACENTER } from '../services/catalog.ts';
import { listedUnder } from '../services/member-instances.ts';

type Services = Pick<Catalog, 'registry' | 'spellingsOf'>;

/**
 * Minimum interval between two rebuilds of the index of all members and services, ms. The limit is needed because
 * members and services may change all the time.
 */
const INDEX_MS = 100;
/** Maximum number of cached choices for one service, because a client may ask for any tag. */
const CHOICES_MAX = 100;

interface NodeIndex {
  readonly members: readonly Member[];
  readonly byName: ReadonlyMap<string, Member>;
  /**
   * Names that exist only because there are names below them, such as `example.com` when there is a member
   * `db.example.com`.
   */
  readonly parents: ReadonlySet<string>;
  readonly byHost: ReadonlyMap<string, readonly Member[]>;
  /** The datacenter of each member. The keys are member names in their original case, not in lower case. */
  readonly datacenters: ReadonlyMap<string, string>;
  /** The datacenter of this agent. It is undefined when the cluster has only one datacenter. */
  readonly own: string | undefined;
  /** The cached results of instances(), by the registry's list and then by datacenter and tag. */
  readonly choices: WeakMap<readonly Instance[], Map<string, readonly Instance[]>>;
}

/**
 * Finds members and services by names in lower case, as DNS has them. Members and services may have capital
 * letters.
 */
export class Names {
  readonly #cluster: Pick<Cluster, 'members'>;
  readonly #catalog: Services;
  readonly #clock: Pick<Clock, 'now'>;
  #nodes: NodeIndex | undefined;
  #nodesMs = 0;
  #byHost: Map<string, Instance[]> | undefined;
  #byHostMs = 0;

  constructor(cluster: Pick<Cluster, 'members'>, catalog: Services, clock: Pick<Clock, 'now'>) {
    this.#cluster = cluster;
    this.#catalog = catalog;
    this.#clock = clock;
  }

  /**
   * False just after the agent has started. It does not know all names yet, so it must not answer that a name does not
   * exist.
   */
  get isComplete(): boolean {
    return this.#catalog.registry !== undefined;
  }

  /**
   * Returns the instances that accept calls (see choose()). Without `datacenter`, our own datacenter is preferred.
   * Returns undefined until the services of the other members have arrived, because an empty list could be wrong
   * before then.
   */
  instances(service: string, tag: string | undefined, datacenter: string | undefined): readonly Instance[] | undefined {
    const { registry } = this.#catalog;
    if (!registry) return undefined;
    const all = listedUnder(registry, service, this.#catalog.spellingsOf(service));
    if (all.length === 0) return all;
    const index = this.#index();
    const choices = index.choices.get(all) ?? new Map<string, readonly Instance[]>();
    if (choices.size === 0) index.choices.set(all, choices);
    // The name of a datacenter is one label, so it has no dot.
    const key =
      datacenter === undefined && tag === undefined ? '' : `${datacenter ?? ''}.${tag === undefined ? '' : `.${tag}`}`;
    const known = choices.get(key);
    if (known) return known;
    if (choices.size >= CHOICES_MAX) choices.clear();
    const choice = choiceOf(index, datacenter, tag === undefined ? undefined : (one) => one === tag);
    const chosen = withoutEqualRecords(choose(all, choice));
    choices.set(key, chosen);
    return chosen;
  }

  /**
   * Finds a member by name, unless it has left. A failed member is found too, because its machine may still be running.
   */
  node(name: string, datacenter?: string): Member | undefined {
    const member = this.#index().byName.get(name);
    return member && this.#isIn(member.name, datacenter) ? member : undefined;
  }

  isParentOfNodes(name: string): boolean {
    return this.#index().parents.has(name);
  }

  /** True when a name below this one has instances, as the tag `v1.2` is below `2`. */
  isParentOfTags(service: string, tag: string | undefined, datacenter: string | undefined): boolean {
    const { registry } = this.#catalog;
    if (!registry || tag === undefined) return false;
    const all = listedUnder(registry, service, this.#catalog.spellingsOf(service));
    const choice = choiceOf(this.#index(), datacenter, (one) => one.endsWith(`.${tag}`));
    return choose(all, choice).length > 0;
  }

  /** Living members with this IP. */
  nodesAt(host: string): readonly Member[] {
    return this.#index().byHost.get(host) ?? [];
  }

  /** The instances that were registered with this IP instead of their member's, whatever their health. */
  instancesAt(host: string): readonly Instance[] {
    const { registry } = this.#catalog;
    return (registry && this.#instancesByHost(registry).get(host)) ?? [];
  }

  /** Returns the name of a member's datacenter, in lower case. */
  datacenterOf(member: string): string | undefined {
    return this.#index().datacenters.get(member);
  }

  hasDatacenter(name: string): boolean {
    return [...this.#index().datacenters.values()].includes(name);
  }

  #isIn(member: string, datacenter: string | undefined): boolean {
    return datacenter === undefined || this.#index().datacenters.get(member) === datacenter;
  }

  #instancesByHost(registry: Registry): Map<string, Instance[]> {
    const nowMs = this.#clock.now();
    if (this.#byHost && nowMs - this.#byHostMs < INDEX_MS) return this.#byHost;
    this.#byHostMs = nowMs;
    this.#byHost = new Map();
    for (const instance of registry.allNames.flatMap((name) => registry.listed(name))) {
      if (this.node(instance.member.toLowerCase())?.host === instance.host) continue;
      const others = this.#byHost.get(instance.host);
      if (others) others.push(instance);
      else this.#byHost.set(instance.host, [instance]);
    }
    return this.#byHost;
  }

  #index(): NodeIndex {
    const nowMs = this.#clock.now();
    if (this.#nodes && nowMs - this.#nodesMs < INDEX_MS) return this.#nodes;
    this.#nodesMs = nowMs;
    const members = this.#cluster.members({ all: true });
    if (members !== this.#nodes?.members) this.#nodes = makeIndex(members);
    return this.#nodes as NodeIndex;
  }
}

function choiceOf(
  { datacenters, own }: NodeIndex,
  datacenter: string | undefined,
  isTag: ((lowerCase: string) => boolean) | undefined,
): Choice {
  return {
    isWanted: ({ member, tags }) =>
      (datacenter === undefined || datacenters.get(member) === datacenter) &&
      (!isTag || tags.some((one) => isTag(one.toLowerCase()))),
    isLocal: own === undefined ? undefined : ({ member }) => datacenters.get(member) === own,
  };
}

/** Two ids at one address would give two equal SRV records, which RFC 2181, section 5, forbids. */
function withoutEqualRecords(all: readonly Instance[]): readonly Instance[] {
  return [...new Map(all.map((one) => [`${one.host} ${one.port} ${one.weight}`, one])).values()];
}

function makeIndex(members: readonly Member[]): NodeIndex {
  const byName = new Map<string, Member>();
  const parents = new Set<string>();
  const byHost = new Map<string, Member[]>();
  const datacenters = new Map<string, string>();
  for (const member of members) {
    if (member.status === 'left') continue;
    const name = member.name.toLowerCase();
    byName.set(name, member);
    for (let at = name.indexOf('.'); at >= 0; at = name.indexOf('.', at + 1)) parents.add(name.slice(at + 1));
    datacenters.set(member.name, (zoneNameOf(member) ?? DATACENTER).toLowerCase());
    if (member.status === 'dead') continue;
    const neighbours = byHost.get(member.host);
    if (neighbours) neighbours.push(member);
    else byHost.set(member.host, [member]);
  }
  const isOne = new Set(datacenters.values()).size < 2;
  const self = members.find(({ isSelf }) => isSelf);
  return {
    members,
    byName,
    parents,
    byHost,
    datacenters,
    own: isOne || !self ? undefined : datacenters.get(self.name),
    choices: new WeakMap(),
  };
}
