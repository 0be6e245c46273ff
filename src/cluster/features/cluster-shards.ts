import type { Handler } from '../../calls/request.ts';
import type { Callbacks } from '../../shards/copies.ts';
import { absentHandler, Groups, NAME_PATTERN, SHARD_NAMES_MAX } from '../../shards/groups.ts';
import { SHARD_COUNT_MAX, SINGLETON } from '../../shards/hosts.ts';
import type { HostMap } from '../../shards/port.ts';
import type { ShardStats, ShardsStatus } from '../../shards/types.ts';
import type { MapOptions } from '../../state/map-options.ts';
import type { Clock } from '../../util/clock.ts';
import { HearsayError, type WarningCode } from '../../util/errors.ts';
import { isIntegerWithin } from '../../util/numbers.ts';
import { AS_IS, NUMBER } from '../../util/options.ts';
import { functionArgument, optionsArgument } from '../input/arguments.ts';
import { invalidValue } from '../input/describe.ts';
import { stopped } from '../link/abort.ts';
import type { Member } from '../members/member.ts';
import type { ClusterMap } from './map.ts';
import type { MemberCalls } from './member-calls.ts';
import { SHARD_COUNT_DEFAULT, Shards, Singleton } from './shards.ts';

/** Name of the map in which hosts announce themselves. */
const HOSTS_MAP = 'hearsay.shards';
/** Records are small, and a member that has missed one sends calls on a detour until the next comparison. */
const MAP_OPTIONS: MapOptions = {
  gossipIntervalMs: 100,
  antiEntropyIntervalMs: 5000,
  limits: { keyBytes: 128, valueBytes: 512, ownRecords: 2 * SHARD_NAMES_MAX },
};
const SINGLETON_FORMS = { quorum: NUMBER, gain: AS_IS, answer: AS_IS, lose: AS_IS };
const QUORUM_MAX = 10_000;

/** The parts of a Cluster that shards use. */
interface ShardsCluster {
  readonly name: string;
  readonly isStopped: boolean;
  member(name: string): Member | undefined;
  map(name: string, options?: MapOptions): ClusterMap;
  mapNames(): string[];
}

type Warn = (code: WarningCode, fields: object, message: string) => void;

/** The shards and singletons of a Cluster. A member that opens none creates nothing for them. */
export class ClusterShards {
  readonly #cluster: ShardsCluster;
  readonly #links: MemberCalls;
  readonly #clock: Clock;
  readonly #warn: Warn;
  readonly #opened = new Map<string, Shards | Singleton>();
  #groups: Groups | undefined;

  constructor(cluster: ShardsCluster, links: MemberCalls, clock: Clock, warn: Warn) {
    this.#cluster = cluster;
    this.#links = links;
    this.#clock = clock;
    this.#warn = warn;
  }

  /** undefined until a name is opened. */
  get stats(): ShardStats[] | undefined {
    return this.#groups?.all.size ? [...this.#groups.all.values()].map(({ stats }) => stats) : undefined;
  }

  shards(name: string, options: unknown): Shards {
    const { count = SHARD_COUNT_DEFAULT, ...others } = optionsArgument(options, { count: NUMBER, ...SINGLETON_FORMS });
    if (!isIntegerWithin(count, 1, SHARD_COUNT_MAX))
      throw invalid(invalidValue('count', count, `a whole number from 1 to ${SHARD_COUNT_MAX}`));
    return this.#open(name, count, others) as Shards;
  }

  singleton(name: string, options: unknown): Singleton {
    return this.#open(name, SINGLETON, optionsArgument(options, SINGLETON_FORMS)) as Singleton;
  }

  async overview(): Promise<ShardsStatus[]> {
    return this.#clock.during(this.#all().overview());
  }

  handler(service: number): Handler | undefined {
    return this.#groups ? this.#groups.handler(service) : absentHandler(service, this.#life);
  }

  onMemberChange(member: { readonly name: string }): void {
    this.#groups?.onMemberChange(member.name);
  }

  /** Drains everything that this member hosts. undefined when that is nothing. */
  drain(timeoutMs: number): Promise<unknown> | undefined {
    if (this.#cluster.isStopped) return undefined;
    const drains = [...(this.#groups?.all.values() ?? [])].flatMap(({ host }) => host?.drain(timeoutMs) ?? []);
    return drains.length > 0 ? this.#clock.during(Promise.all(drains)) : undefined;
  }

  stop(): void {
    this.#groups?.stop();
  }

  get #life(): number {
    return this.#cluster.member(this.#cluster.name)?.startedAt ?? 0;
  }

  #open(name: unknown, count: number, options: Readonly<Record<string, unknown>>): Shards | Singleton {
    const { quorum = 1, ...callbacks } = options;
    if (typeof name !== 'string' || !NAME_PATTERN.test(name))
      throw invalid(invalidValue('name', name, '1 to 128 letters, digits or characters of "_.:/-"'));
    if (!isIntegerWithin(quorum, 1, QUORUM_MAX))
      throw invalid(invalidValue('quorum', quorum, `a whole number from 1 to ${QUORUM_MAX}`));
    for (const [field, callback] of Object.entries(callbacks)) functionArgument(field, callback);
    const { gain, answer, lose } = callbacks;
    if (!gain && (answer || lose))
      throw invalid('gain: expected a function, because only a host has `answer` or `lose`');
    const known = this.#opened.get(name);
    if (known && known instanceof Singleton !== (count === SINGLETON))
      throw invalid(
        `name: ${JSON.stringify(name)} is open already as ${count === SINGLETON ? 'shards' : 'a singleton'}`,
      );
    if (!known && this.#opened.size >= SHARD_NAMES_MAX)
      throw invalid(`name: ${SHARD_NAMES_MAX} names are open already`);
    const group = this.#all().open(name);
    if (gain && group.host) throw invalid(`gain: this member is a host of ${JSON.stringify(name)} already`);
    const isJob = count === SINGLETON && !answer && !lose;
    if (gain) group.becomeHost({ count, quorum, callbacks: { gain, answer, lose, isJob } as Callbacks });
    const opened = known ?? (count === SINGLETON ? new Singleton(group) : new Shards(group, count));
    this.#opened.set(name, opened);
    return opened;
  }

  #all(): Groups {
    const cluster = this.#cluster;
    if (cluster.isStopped) throw stopped();
    this.#groups ??= new Groups({
      node: cluster.name,
      life: this.#life,
      clock: this.#clock,
      map: hostMapOf(cluster.map(HOSTS_MAP, cluster.mapNames().includes(HOSTS_MAP) ? undefined : MAP_OPTIONS)),
      calls: this.#links.calls,
      member: (name) => {
        const { status, startedAt } = cluster.member(name) ?? {};
        const isSuspect = status === 'suspect';
        return isSuspect || status === 'alive' ? { isSuspect, life: startedAt } : undefined;
      },
      warn: this.#warn,
    });
    return this.#groups;
  }
}

function hostMapOf(map: ClusterMap): HostMap {
  return {
    hasPeers: () => map.peers.length > 0,
    synced: (signal) => map.synced({ signal }),
    write: (name, record) => map.own.setJson(name, record),
    read: (member, name) => map.of(member).get(name),
    *entries() {
      for (const member of map.owners())
        for (const [name, record] of map.of(member).entries()) yield [member, name, record];
    },
    onRecord: (listener) =>
      map.on('change', ({ owner, key, value }) => {
        if (owner !== undefined && value !== undefined) listener(owner, key, value);
      }),
  };
}

function invalid(message: string): HearsayError {
  return new HearsayError('ERR_ARGUMENT_INVALID', message);
}
