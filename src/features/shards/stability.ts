import { BoundedMap } from '../../core/util/bounded-map.ts';
import { type Host, type HostsView, STAGE } from './hosts.ts';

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
export class Stability {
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
