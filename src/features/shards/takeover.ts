import type { Departure, HostList } from './host-list.ts';
import { HostsView } from './hosts.ts';

export const TAKEOVER_MS_DEFAULT = 1000;
/** The default for state in memory, ms. A takeover loses it, so the wait must outlast a pause or a short partition. */
export const STATEFUL_TAKEOVER_MS = 10_000;

/** A snapshot of the silent hosts whose `takeoverMs` has not elapsed yet. They may return with their shards. */
export class Takeover {
  /** The time at which `takeoverMs` will have elapsed for all silent hosts; -Infinity when there are none. */
  readonly untilMs: number;
  readonly #hosts: HostList;
  readonly #awaited: readonly Departure[];
  #views: readonly HostsView[] | undefined;

  /** With `isNew`, this host also waits for hosts that went silent before it joined. */
  constructor(hosts: HostList, takeoverMs: number, nowMs: number, isNew: boolean) {
    this.#hosts = hosts;
    this.#awaited = hosts.departures.filter(
      ({ atMs, before, hasEnded }) => !hasEnded && (before || isNew) && atMs + takeoverMs > nowMs,
    );
    this.untilMs = Math.max(...this.#awaited.map(({ atMs }) => atMs + takeoverMs));
  }

  /**
   * True when this host must wait for a silent host before it claims this ownerless shard. Normally it must, because a
   * handoff may have moved any shard to the silent host.
   *
   * The exception is a shard whose assigned host (its target) at the start of the silence is known to have crashed or
   * left. Such a shard can be claimed at once.
   */
  awaits(id: number): boolean {
    this.#views ??= this.#awaited.map(({ before = [] }) => new HostsView([...before]));
    return this.#views.some((view) => {
      const target = view.target(id);
      return !target || !this.#hosts.hasEnded(target.name, target.life);
    });
  }
}
