import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { zoneNameOf } from '../../cluster/api/operations/zone-name.ts';
import { backoffMs } from '../../core/util/backoff.ts';
import type { Cluster, ClusterMap } from '../../index.ts';

/** How long one member may take to receive the writes, ms. */
const COPY_MS = 500;
/** Maximum number of attempts to copy the writes. An attempt has failed if no member has received them. */
const ROUNDS = 3;
/** Pause before a busy member is asked again. */
const BUSY_PAUSE = { firstMs: 10, maxMs: 100 };
/**
 * If the map has more than `allMax` other members, only one of them gets a direct copy. A write then waits this long
 * before it is acknowledged, ms. Without packet loss, normal replication reaches the rest within this time.
 */
const SPREAD_MS = 400;

/**
 * Replicates the latest writes of a map to other members before the client gets its acknowledgement. A crash of this
 * member then does not lose the writes. And a client behind a load balancer can read its own write, whichever agent its
 * next request reaches.
 */
export class WriteCopies {
  readonly #cluster: Cluster;
  readonly #map: ClusterMap;
  readonly #allMax: number;
  /**
   * Members that have not received a copy within COPY_MS. Later writes skip such a member until the overdue exchange
   * with it has ended.
   */
  readonly #late = new Set<string>();
  /**
   * `#last` is the latest copy operation, whether running or queued. `#queued` is the one that has not started yet, if
   * any. Concurrent writes share the queued operation.
   */
  #last: Promise<boolean> = Promise.resolve(true);
  #queued: Promise<boolean> | undefined;

  /** If the map has at most `allMax` other members, each gets a copy. */
  constructor(cluster: Cluster, map: ClusterMap, allMax: number) {
    this.#allMax = allMax;
    this.#cluster = cluster;
    this.#map = map;
  }

  /**
   * Copies the writes made so far to other members. Resolves with false when other members share the map, but none of
   * them has received the writes.
   */
  async make(): Promise<boolean> {
    if (this.#queued === undefined) {
      this.#queued = this.#last.then(() => this.#copy());
      this.#last = this.#queued;
    }
    const [isCopied] = await Promise.all([this.#last, this.#map.peers.length > this.#allMax && sleep(SPREAD_MS)]);
    return isCopied;
  }

  async #copy(): Promise<boolean> {
    // The map sends new records in its next turn. An exchange that follows them only has to confirm equal checksums.
    await nextTurn();
    this.#queued = undefined;
    for (let round = 0; round < ROUNDS; round++) {
      const results = await Promise.all(this.#choose().map((peer) => this.#copyTo(peer)));
      if (results.includes(true)) return true;
    }
    return this.#map.peers.length === 0;
  }

  /**
   * Chooses the members that get a copy: all members in a small cluster, or else a random one, from our zone if
   * possible.
   */
  #choose(): string[] {
    const { peers } = this.#map;
    const answering = peers.filter((name) => !this.#late.has(name));
    // If all members are in #late, try them anyway. One may have recovered although its old exchange has not ended yet.
    const left = answering.length > 0 ? answering : [...peers];
    if (peers.length <= this.#allMax) return left;
    const zoneOf = (name: string): string | undefined => {
      const member = this.#cluster.member(name);
      return member && zoneNameOf(member);
    };
    const zone = zoneOf(this.#cluster.name);
    const near = left.filter((name) => zoneOf(name) === zone);
    const best = near.length > 0 ? near : left;
    return [best[Math.floor(Math.random() * best.length)] as string];
  }

  #copyTo(peer: string): Promise<boolean> {
    return new Promise((resolve) => {
      let isOverdue = false;
      const timer = setTimeout(() => {
        isOverdue = true;
        this.#late.add(peer);
        resolve(false);
      }, COPY_MS);
      void this.#exchange(peer, () => isOverdue).then((isComplete) => {
        clearTimeout(timer);
        this.#late.delete(peer);
        resolve(isComplete);
      });
    });
  }

  async #exchange(peer: string, isOverdue: () => boolean): Promise<boolean> {
    for (let tries = 1; ; tries++) {
      const report = await this.#map.exchange(peer).catch(() => undefined);
      if (report?.problem !== 'busy' || isOverdue()) return report?.isComplete === true;
      await sleep(backoffMs(BUSY_PAUSE, tries, Math.random()));
    }
  }
}
