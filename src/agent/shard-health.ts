import { BoundedMap } from '../core/util/bounded-map.ts';
import type { Clock } from '../core/util/clock.ts';
import type { Cluster, HostLosses, ShardsStatus } from '../index.ts';
import type { LiveEventKind } from './view/messages.ts';
import { conditionOf, ownerless, shardCount } from './view/shard-words.ts';

/** The shortest pause between two surveys of the shards, ms. */
const PAUSE_MIN_MS = 5000;
/** The pause between two surveys grows by this much per member, ms, because every agent queries every host. */
const PAUSE_PER_MEMBER_MS = 200;
/** The pause between two surveys while somebody watches the dashboard, ms. */
const WATCHED_PAUSE_MS = 1500;

/** An event about shards. `name` is the host that it concerns, or '' if there is none. */
export interface ShardEvent {
  readonly kind: Extract<LiveEventKind, 'unavailable' | 'available' | 'lost'>;
  readonly name: string;
  readonly text: string;
}

/** As long as hosts show the losses that they report themselves, ms. */
const SHOWN_MS = 600_000;
/** Beyond this number, the oldest losses are forgotten. */
const LOSSES_MAX = 1024;

interface Process {
  readonly startedAt: number | undefined;
  /** Its open shards at its last answer, by the name of the actors. */
  readonly held: Map<string, number>;
}

interface Loss extends HostLosses {
  readonly name: string;
  readonly startedAt: number | undefined;
}

/** Finds the actors in memory that were lost with their host, which can no longer report that. */
class CrashLosses {
  readonly #cluster: Cluster;
  readonly #clock: Clock;
  readonly #hosts = new Map<string, Process>();
  readonly #losses = new BoundedMap<string, Loss>(LOSSES_MAX);

  constructor(cluster: Cluster, clock: Clock) {
    this.#cluster = cluster;
    this.#clock = clock;
    // By the next survey, a new process may have taken the name, and nothing would show that the old one has left.
    cluster.on('leave', ({ name }) => this.#hosts.delete(name));
  }

  /** Takes a new survey, and returns it with these losses added. */
  complete(all: readonly ShardsStatus[]): ShardsStatus[] {
    this.#noteFailures();
    for (const status of all) if (status.isInMemory) this.#noteHoldings(status);
    for (const [key, { host, startedAt, at }] of this.#losses) {
      // A host that was only paused or cut off reports itself what it has to discard.
      if (this.#isRunning(host, startedAt) || this.#clock.wallMs() - at >= SHOWN_MS) this.#losses.delete(key);
    }
    return all.map((status) => {
      const own = [...this.#losses.values()].filter(({ name }) => name === status.name);
      const losses = own.map(({ host, count, at }) => ({ host, count, at, hasFailed: true }));
      return own.length > 0 ? { ...status, losses: [...(status.losses ?? []), ...losses] } : status;
    });
  }

  #noteFailures(): void {
    for (const [host, { startedAt, held }] of this.#hosts) {
      if (this.#isRunning(host, startedAt)) continue;
      this.#hosts.delete(host);
      if (this.#cluster.member(host)?.status === 'left') continue;
      for (const [name, count] of held)
        if (count > 0) this.#losses.set(`${name} ${host}`, { name, host, startedAt, count, at: this.#clock.wallMs() });
    }
  }

  #noteHoldings({ name, hosts }: ShardsStatus): void {
    for (const { name: host, state, open } of hosts) {
      const startedAt = this.#cluster.member(host)?.startedAt;
      if (state === 'silent' || !this.#isRunning(host, startedAt)) continue;
      const process = this.#hosts.get(host) ?? { startedAt, held: new Map() };
      process.held.set(name, open.length);
      this.#hosts.set(host, process);
    }
  }

  #isRunning(host: string, startedAt: number | undefined): boolean {
    const member = this.#cluster.member(host);
    return (member?.status === 'alive' || member?.status === 'suspect') && member.startedAt === startedAt;
  }
}

/**
 * Periodically surveys the shards of the cluster. The results feed the dashboard's headline, its events and the
 * metrics.
 */
export class ShardHealth {
  /** The status of each named set of shards, as of the latest refresh(). */
  all: readonly ShardsStatus[] = [];
  onEvent: ((event: ShardEvent) => void) | undefined;
  readonly #cluster: Cluster;
  readonly #clock: Clock;
  /** For each set of shards, by name: how many shards each host had open when it last replied. */
  #held = new Map<string, ReadonlyMap<string, number>>();
  readonly #crashes: CrashLosses;
  #dueMs = 0;

  constructor(cluster: Cluster, clock: Clock) {
    this.#cluster = cluster;
    this.#clock = clock;
    this.#crashes = new CrashLosses(cluster, clock);
  }

  /** Fetches the status of all shards now. */
  async survey(): Promise<ShardsStatus[]> {
    return this.#crashes.complete(await this.#cluster.admin.shards());
  }

  /** Calls refresh() now and then periodically, until the cluster stops. */
  watch(): void {
    if (this.#cluster.isStopped) return;
    void this.refresh();
    this.#clock.after(Math.max(PAUSE_MIN_MS, PAUSE_PER_MEMBER_MS * this.#cluster.members().length), () => this.watch());
  }

  /** Fetches the status of all shards, unless a fetch is running or ended less than WATCHED_PAUSE_MS ago. */
  async refresh(): Promise<void> {
    if (this.#clock.now() < this.#dueMs) return;
    this.#dueMs = Number.POSITIVE_INFINITY;
    // The call rejects only on a member that has stopped or has no maps, and such a member sees no shards.
    const all = await this.survey().catch(() => []);
    this.#dueMs = this.#clock.now() + WATCHED_PAUSE_MS;
    if (this.#cluster.isStopped) return;
    const before = new Map(this.all.map((status) => [status.name, status]));
    const events = all.flatMap((status) => [...this.#changes(before.get(status.name), status)]);
    this.all = all;
    this.#held = new Map(all.map((status) => [status.name, this.#heldBy(status)]));
    for (const event of events) this.onEvent?.(event);
  }

  #heldBy({ name, hosts }: ShardsStatus): Map<string, number> {
    const known = this.#held.get(name);
    return new Map(
      hosts.map((host) => [host.name, host.state === 'silent' ? (known?.get(host.name) ?? 0) : host.open.length]),
    );
  }

  *#changes(before: ShardsStatus | undefined, now: ShardsStatus): Generator<ShardEvent> {
    const failed = [...(this.#held.get(now.name) ?? [])].filter(
      ([name, count]) =>
        count > 0 && this.#cluster.member(name)?.status === 'dead' && !now.hosts.some((host) => host.name === name),
    );
    for (const [name, count] of failed)
      yield { kind: 'unavailable', name, text: `${now.name}, it failed with ${shardCount(count)}` };
    for (const { host, count, at } of now.losses ?? []) {
      if (!before?.losses?.some((known) => known.host === host && known.at === at))
        yield { kind: 'lost', name: host, text: `${now.name}, ${shardCount(count)} since its start` };
    }
    const [wasDown, isDown] = [before !== undefined && ownerless(before) > 0, ownerless(now) > 0];
    if (isDown && !wasDown) yield { kind: 'unavailable', name: '', text: `${now.name}, ${conditionOf(now)}` };
    // Also report 'available' after a host has failed, even if its shards were never seen down, because a takeover may
    // begin and end between two surveys.
    if ((wasDown || failed.length > 0) && !isDown) yield { kind: 'available', name: '', text: now.name };
  }
}
