import { BoundedMap } from '../../core/util/bounded-map.ts';
import { type Host, type HostRecord, HostsView, recordOf, STAGE } from './hosts.ts';
import type { ShardsPort } from './port.ts';
import type { HostLosses } from './types.ts';

/** A host that is gone is remembered for this long, ms. It is also the highest `takeoverMs`. */
export const TAKEOVER_MS_MAX = 3_600_000;
/** Maximum number of departed hosts that are remembered after the map has dropped their records. */
const DEPARTURES_MAX = 1024;

/** A host that is no longer living. */
export interface Departure {
  readonly host: Host;
  readonly atMs: number;
  /** The list of hosts just before this host departed. undefined when this member never saw the host alive. */
  readonly before: readonly Host[] | undefined;
  readonly hasEnded: boolean;
}

/** Maximum number of hosts whose last process is remembered. Forgetting one only makes a claim wait. */
const NAMES_MAX = 1024;
/** Maximum number of departures that may still turn out to be exempt. Earlier ones count. */
const UNDECIDED_MAX = 16;

/**
 * The changes of a list of hosts after which a claim must wait: a host that has gone may still hold a lease, and one
 * that appears may be the first of several that bring shards.
 *
 * So that a host in a crash loop cannot put claims off for ever, two changes are exempt:
 *
 * - A host appears that has restarted, or is within its `minUptimeMs`.
 * - A process ends within its `minUptimeMs`. Falling silent is not enough, because it may just have taken a shard.
 */
class Stability {
  readonly #hasEnded: (host: Host) => boolean;
  readonly #bootIds = new BoundedMap<string, number>(NAMES_MAX);
  /** The hosts that have gone within their `minUptimeMs`, and are not known to have ended. */
  #undecided: { readonly host: Host; readonly atMs: number }[] = [];
  #departedMs = Number.NEGATIVE_INFINITY;
  #changedMs: number;

  constructor(nowMs: number, hasEnded: (host: Host) => boolean) {
    this.#changedMs = nowMs;
    this.#hasEnded = hasEnded;
  }

  /** The time of the last departure that is not exempt. */
  get departedMs(): number {
    this.#undecided = this.#undecided.filter(({ host }) => !this.#hasEnded(host));
    return Math.max(this.#departedMs, ...this.#undecided.map(({ atMs }) => atMs));
  }

  /** The time of the last change that is not exempt. */
  get changedMs(): number {
    return Math.max(this.#changedMs, this.departedMs);
  }

  /** `self` is the name of this member, whose own start is never exempt. */
  onChange(before: HostsView, after: HostsView, self: string, nowMs: number): void {
    for (const host of before.all) {
      if (after.host(host.name)?.life === host.life) continue;
      if (isWarmingUp(host, before)) this.#undecided.push({ host, atMs: nowMs });
      else this.#departedMs = nowMs;
    }
    for (const { atMs } of this.#undecided.splice(0, this.#undecided.length - UNDECIDED_MAX))
      this.#departedMs = Math.max(this.#departedMs, atMs);
    for (const host of after.all) {
      const { name, life: bootId } = host;
      const hasRestarted = (this.#bootIds.get(name) ?? bootId) !== bootId;
      const isExempt = name !== self && (hasRestarted || isWarmingUp(host, after));
      if (!isExempt && !hasSameRole(host, before.host(name))) this.#changedMs = nowMs;
      this.#bootIds.set(name, bootId);
    }
  }
}

/** True for a host that leaves the shards to others because of `minUptimeMs`. 1 stands for a failing store. */
function isWarmingUp(host: Host, view: HostsView): boolean {
  return (host.warmUpMs ?? 0) > 1 && (host.stage === STAGE.draining || view.warming.includes(host));
}

function hasSameRole(host: Host, known: Host | undefined): boolean {
  const fields = ['life', 'stage', 'warmUpMs', 'failedAt', 'storage', 'excluded'] as const;
  return fields.every((field) => host[field] === known?.[field]);
}

/** The host records that this member has received for one named set of shards. */
export class HostList {
  onChange: (() => void) | undefined;
  readonly #name: string;
  readonly #port: ShardsPort;
  readonly #records = new Map<string, HostRecord>();
  readonly #departures = new Map<string, Departure>();
  readonly #losses = new Map<string, HostLosses>();
  readonly #stability: Stability;
  #view = new HostsView([]);
  #changedMs: number;
  #isStale = false;

  constructor(name: string, port: ShardsPort) {
    this.#name = name;
    this.#port = port;
    this.#changedMs = port.clock.now();
    this.#stability = new Stability(this.#changedMs, (host) => this.hasEnded(host.name, host.life));
  }

  get stability(): Stability {
    if (this.#isStale) this.#refresh();
    return this.#stability;
  }

  /** When the view last changed. */
  get changedMs(): number {
    if (this.#isStale) this.#refresh();
    return this.#changedMs;
  }

  /** The current view. It is the same object until the hosts change. */
  get view(): HostsView {
    if (this.#isStale) this.#refresh();
    return this.#view;
  }

  /** The hosts that are gone, the earliest first. */
  get departures(): Departure[] {
    if (this.#isStale) this.#refresh();
    const sinceMs = this.#port.clock.now() - TAKEOVER_MS_MAX;
    return [...this.#departures.values()].filter(({ atMs }) => atMs >= sinceMs);
  }

  /**
   * For each host, how many shard states it has reported as lost, and when. The entry survives a restart of the host.
   */
  get losses(): HostLosses[] {
    return [...this.#losses.values()];
  }

  /**
   * Stores a host's record if it is newer than the known one. With `isFirstHand`, the record comes directly from the
   * running process. It then replaces the record of another process even if it looks older, because that machine's
   * clock may have gone back.
   */
  learn(member: string, record: HostRecord, isFirstHand: boolean): void {
    const known = this.#records.get(member);
    if (member === this.#port.node && !isFirstHand) return;
    if (!known && record.stage === STAGE.caller) return;
    if (known?.life === record.life) {
      const order = record.stage - known.stage || (record.revision ?? 0) - (known.revision ?? 0);
      if (order <= 0) return;
    } else if (known && !isFirstHand) {
      const bootId = this.#port.member(member)?.bootId;
      if (record.life !== bootId && (known.life === bootId || record.life < known.life)) return;
    }
    this.#records.set(member, record);
    if (record.lost) this.#losses.set(member, { host: member, count: record.lost, at: record.lostAt ?? 0 });
    this.#changed();
  }

  /**
   * Stores the records from a list of hosts that another host has sent us. Hosts that are not known members are
   * skipped.
   */
  learnAll(named: readonly Host[]): void {
    for (const host of named)
      if (this.#port.member(host.name)) this.learn(host.name, recordOf(host) as HostRecord, false);
  }

  /**
   * Returns our list of hosts if `digest`, the digest of another member's list, differs from ours. Otherwise returns
   * [].
   */
  differingFrom(digest: number): readonly Host[] {
    return digest === this.view.digest ? [] : this.view.all;
  }

  onMemberChange(member: string): void {
    if (this.#records.has(member)) this.#changed();
  }

  onZoneChange(): void {
    this.#changed();
  }

  /** True when the member's process with this boot id has ended for good, or when we have no record of that process. */
  hasEnded(member: string, bootId: number): boolean {
    if (this.#isStale) this.#refresh();
    return this.#records.get(member)?.life !== bootId || this.#departures.get(member)?.hasEnded === true;
  }

  #changed(): void {
    this.#isStale = true;
    this.onChange?.();
  }

  #refresh(): void {
    const port = this.#port;
    const living: Host[] = [];
    for (const [name, record] of this.#records) {
      const member = name === port.node ? { bootId: port.bootId } : port.member(name);
      const isReplaced = record.stage === STAGE.caller || record.life < (member?.bootId ?? 0);
      if (member && !isReplaced) {
        living.push({ name, ...record });
        this.#departures.delete(name);
      } else this.#noteDeparture({ name, ...record }, isReplaced);
    }
    const view = new HostsView(living);
    // Equal digests are not enough: the digest omits these two fields.
    const differs = (host: Host, i: number): boolean =>
      (['storage', 'excluded'] as const).some((field) => host[field] !== this.#view.all[i]?.[field]);
    if (view.digest !== this.#view.digest || view.all.some(differs)) {
      this.#stability.onChange(this.#view, view, port.node, port.clock.now());
      this.#view = view;
      this.#changedMs = port.clock.now();
    }
    this.#isStale = false;
  }

  #noteDeparture(host: Host, isReplaced: boolean): void {
    const port = this.#port;
    const { name } = host;
    const nowMs = port.clock.now();
    const before = this.#view.host(name) && this.#view.all;
    const known = this.#departures.get(name) ?? { atMs: nowMs, before, hasEnded: false };
    const hasEnded = known.hasEnded || isReplaced || host.ended === 1 || port.absence(name) === 'ended';
    this.#departures.set(name, { ...known, host, hasEnded });
    // Forget a departed host when its departure is old, or when too many are kept. But keep it while the map still has
    // its record, because the map would not report that record again.
    const isOld = nowMs - known.atMs > TAKEOVER_MS_MAX || this.#departures.size > DEPARTURES_MAX;
    if (isOld && !port.map.read(name, this.#name))
      for (const kept of [this.#records, this.#departures, this.#losses]) kept.delete(name);
  }
}
