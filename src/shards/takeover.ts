import type { Departure, HostList } from './host-list.ts';
import { View } from './hosts.ts';

export const TAKEOVER_MS_DEFAULT = 1000;

/** A snapshot of the silent hosts whose `takeoverMs` has not elapsed yet. They may return with their shards. */
export class Takeover {
  /** When the last wait ends; -Infinity without one. */
  readonly untilMs: number;
  readonly #hosts: HostList;
  readonly #awaited: readonly Departure[];
  #views: readonly View[] | undefined;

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
   * There is one exception. Take the host to which the shard was assigned (its target) when the silence began. If that
   * target is known to have crashed or left, there is no wait.
   */
  awaits(id: number): boolean {
    this.#views ??= this.#awaited.map(({ before = [] }) => new View([...before]));
    return this.#views.some((view) => {
      const target = view.target(id);
      return !target || !this.#hosts.hasEnded(target.name, target.life);
    });
  }
}
