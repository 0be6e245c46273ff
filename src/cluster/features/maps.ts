import type { MapDriver } from '../../driver/map-driver.ts';
import type { MemberInfo } from '../../protocol/base/types.ts';
import type { MapOptions } from '../../state/map-options.ts';
import type { MapUsage } from '../../state/replicated-map.ts';
import type { Clock } from '../../util/clock.ts';
import { HearsayError } from '../../util/errors.ts';
import type { ClusterSettings } from '../bridge/attachment.ts';
import { ClusterMap } from './map.ts';
import type { MapWarning } from './map-warnings.ts';

/** Maximum number of maps that one member opens on behalf of leaves. */
export const LENT_MAX = 16;
/** How long a leaving node waits for a handover of its maps that makes no progress, ms. */
const HAND_OVER_IDLE_MS = 2500;

/**
 * The maps of one Cluster. They are on the application's thread, so that reading and writing are synchronous.
 */
export class ClusterMaps {
  readonly #driver: MapDriver;
  readonly #clock: Clock;
  readonly #warn: MapWarning;
  readonly #maps = new Map<string, ClusterMap>();
  /** Names of the maps that only leaves use. */
  readonly #lent = new Set<string>();

  constructor(driver: MapDriver, clock: Clock, warn: MapWarning) {
    this.#driver = driver;
    this.#clock = clock;
    this.#warn = warn;
  }

  open(name: string, options: MapOptions | undefined): ClusterMap {
    // If the map was opened only on behalf of leaves, close it, so that it is reopened below with the program's
    // options.
    if (this.#lent.delete(name) && options !== undefined) this.#maps.get(name)?.close();
    const known = this.#maps.get(name);
    if (known) {
      if (options !== undefined) {
        throw new HearsayError(
          'ERR_ARGUMENT_INVALID',
          `map: ${JSON.stringify(name)} is open already; give options only the first time, or close() it before`,
        );
      }
      return known;
    }
    const map = new ClusterMap(this.#driver.open(name, options), this.#clock, this.#warn, () =>
      this.#maps.delete(name),
    );
    this.#maps.set(name, map);
    return map;
  }

  /**
   * Returns the map that a leaf asks for, once it is synchronized with other members. If necessary, the map is opened
   * for the leaf.
   *
   * A leaf must not fill our memory with maps. So the result is undefined when neither our program nor another member
   * uses this map, or when it would exceed the limit of LENT_MAX maps opened for leaves.
   */
  async lend(name: string): Promise<ClusterMap | undefined> {
    if (!this.#maps.has(name)) {
      if (this.#lent.size >= LENT_MAX) return undefined;
      this.open(name, undefined);
      this.#lent.add(name);
    }
    const map = this.#maps.get(name) as ClusterMap;
    await map.synced();
    // The map was closed or replaced during the wait, for example by a concurrent lend() that found that no other
    // member shares it.
    if (this.#maps.get(name) !== map) return undefined;
    if (!this.#lent.has(name) || map.peers.length > 0) return map;
    this.#lent.delete(name);
    map.close();
    return undefined;
  }

  get names(): string[] {
    return [...this.#maps.keys()];
  }

  get usage(): MapUsage[] | undefined {
    return this.#maps.size > 0 ? [...this.#maps.values()].map(({ usage }) => usage) : undefined;
  }

  /**
   * Reads the member list directly when a join has ended. The join's events may not have been delivered yet, and until
   * then synced() would wrongly conclude that this node is alone.
   */
  onJoined(): void {
    this.#driver.readMembers();
  }

  onMemberChange(member: MemberInfo): void {
    this.#driver.onMemberChange(member);
  }

  /**
   * Hands the maps over to other members, then calls `leave` with the remaining time, but with at least half of
   * `timeoutMs`.
   *
   * The handover continues for as long as it makes progress. It is abandoned when it has made none for
   * HAND_OVER_IDLE_MS, or for half of `timeoutMs` if that is shorter.
   */
  beforeLeaving<T>(timeoutMs: number, leave: (timeoutMs: number) => Promise<T>): Promise<T> {
    const beganMs = this.#clock.now();
    const idleMs = Math.min(HAND_OVER_IDLE_MS, timeoutMs > 0 ? timeoutMs / 2 : HAND_OVER_IDLE_MS);
    const leftMs = (): number => Math.ceil(Math.max(timeoutMs / 2, timeoutMs - (this.#clock.now() - beganMs)));
    return this.#clock.during(new Promise((resolve) => this.#driver.handOver(idleMs, () => resolve(leave(leftMs())))));
  }

  stop(): void {
    this.#driver.stop();
    for (const map of this.#maps.values()) map.end();
  }
}

/** Throws ERR_MAP_UNAVAILABLE when a node with these settings has no maps. */
export function checkMaps({ tuning }: ClusterSettings): void {
  if (tuning.extensions !== false) return;
  throw new HearsayError(
    'ERR_MAP_UNAVAILABLE',
    'map: this node has `extensions` off, so it speaks plain memberlist, which knows no maps',
  );
}
