import { zoneNameOf } from '../../cluster/features/zone-name.ts';
import type { Cluster, ClusterMap } from '../../index.ts';

/** Time for one member to take a copy, ms, and members that are tried for one write. */
const COPY_MS = 500;
const TRIES = 3;

/** Hands the latest writes of a map to another member, so that a crash of this one does not lose them. */
export class SecondCopy {
  readonly #cluster: Cluster;
  readonly #map: ClusterMap;
  /** The member that took the last copy. It lacks the least. */
  #peer: string | undefined;
  /** The last copy that has begun or is queued, and the queued one. Concurrent writes share it. */
  #last: Promise<boolean> = Promise.resolve(true);
  #queued: Promise<boolean> | undefined;

  constructor(cluster: Cluster, map: ClusterMap) {
    this.#cluster = cluster;
    this.#map = map;
  }

  /** Resolves with false when other members share the map and none has taken the writes made so far. */
  make(): Promise<boolean> {
    if (this.#queued === undefined) {
      this.#queued = this.#last.then(() => this.#copy());
      this.#last = this.#queued;
    }
    return this.#last;
  }

  async #copy(): Promise<boolean> {
    this.#queued = undefined;
    const tried: string[] = [];
    for (let peer = this.#choose(tried); peer !== undefined && tried.length < TRIES; peer = this.#choose(tried)) {
      tried.push(peer);
      this.#peer = (await this.#exchange(peer)) ? peer : undefined;
      if (this.#peer !== undefined) return true;
    }
    return this.#map.peers.length === 0;
  }

  /** A member of our zone, if there is one. */
  #choose(tried: readonly string[]): string | undefined {
    const { peers } = this.#map;
    if (this.#peer !== undefined && peers.includes(this.#peer)) return this.#peer;
    const zoneOf = (name: string): string | undefined => {
      const member = this.#cluster.member(name);
      return member && zoneNameOf(member);
    };
    const zone = zoneOf(this.#cluster.name);
    const left = peers.filter((name) => !tried.includes(name));
    const near = left.filter((name) => zoneOf(name) === zone);
    const best = near.length > 0 ? near : left;
    return best[Math.floor(Math.random() * best.length)];
  }

  #exchange(peer: string): Promise<boolean> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, COPY_MS, false);
      this.#map
        .exchange(peer)
        .then(
          ({ isComplete }) => resolve(isComplete),
          () => resolve(false),
        )
        .finally(() => clearTimeout(timer));
    });
  }
}
