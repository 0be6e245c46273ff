import type { MemberInfo } from '../../../core/protocol/base/types.ts';
import { isWellFormed } from '../../../core/util/bytes.ts';
import type { Clock } from '../../../core/util/clock.ts';
import { invalidArgument } from '../../../core/util/error-helpers.ts';
import { HearsayError } from '../../../core/util/errors.ts';
import { STATUS } from '../../../core/wire/constants.ts';
import type { MapDriver } from '../../../features/maps/map-driver.ts';
import type { MapOptions } from '../../../features/maps/map-options.ts';
import type { MapUsage } from '../../../features/maps/replicated-map.ts';
import type { Warn } from '../../events/logger.ts';
import { invalidValue } from '../../input/describe.ts';
import type { ClusterSettings } from '../../options.ts';
import type { ListenerCalls } from '../topics/listener-calls.ts';
import { ClusterMap } from './map.ts';
import { MAP_REQUEST_MS, MapHolders } from './map-holders.ts';
import { answerFrom, type HeldMap, isWrite, type MapRequest } from './map-requests.ts';
import { StandbyMaps } from './standby.ts';

/**
 * The maps of one Cluster. They are on the application's thread, so that reading and writing are synchronous.
 */
export class ClusterMaps {
  readonly standbys: StandbyMaps;
  readonly #driver: MapDriver;
  readonly #clock: Clock;
  readonly #warn: Warn;
  readonly #listeners: ListenerCalls;
  readonly #maps = new Map<string, HeldMap>();
  readonly #holders: MapHolders;
  /** All requests for a map share one synced(), so that those which time out leave no waiter in the replica. */
  readonly #firstSyncs = new WeakMap<ClusterMap, Promise<number>>();
  #isLeaving = false;

  constructor(driver: MapDriver, clock: Clock, warn: Warn, listeners: ListenerCalls, lostZones: Iterable<string>) {
    this.#driver = driver;
    this.#clock = clock;
    this.#warn = warn;
    this.#listeners = listeners;
    this.#holders = new MapHolders(
      driver,
      clock,
      (...asked) => this.#serve(...asked),
      (request) => this.standbys.holdersFor(request),
    );
    this.standbys = new StandbyMaps({
      driver,
      clock,
      warn,
      open: (name, options) => this.#open(name, options, true),
      ask: (request) => this.#holders.ask(request, new Uint8Array(0)),
    });
    for (const zone of lostZones) driver.onZoneChange(zone, true);
  }

  open(name: string, options: MapOptions | undefined): ClusterMap {
    const known = this.#maps.get(name);
    if (known) {
      if (options !== undefined) {
        throw invalidArgument(
          `map: ${JSON.stringify(name)} is open already; give options only the first time, or close() it before`,
        );
      }
      return known.map;
    }
    return this.#open(name, options, false).map;
  }

  #open(name: string, options: MapOptions | undefined, isStandby: boolean): HeldMap {
    if (!isWellFormed(name)) throw invalidArgument(invalidValue('map', name, 'a name of well-formed text'));
    const replica = this.#driver.open(name, options, isStandby);
    const map = new ClusterMap(replica, this.#clock, this.#warn, this.#listeners, () => this.#maps.delete(name));
    const held = { map, options: { ...options } };
    this.#maps.set(name, held);
    return held;
  }

  /**
   * Runs the request of a leaf or an operator: here if our program has the map open, and otherwise at a member that
   * has. Rejects with ERR_MAP_UNAVAILABLE when there is none.
   */
  async request(request: MapRequest, value: Uint8Array): Promise<Uint8Array> {
    const standby = this.standbys.get(request.map);
    const lacksProgram = standby !== undefined && !standby.program;
    try {
      return await this.#request(request, value);
    } catch (error) {
      // The limits of a standby replica are those of past programs. The next may have just opened the map.
      if (!lacksProgram || Object(error).code !== 'ERR_MAP_LIMIT' || !(await this.standbys.awaitProgram(standby)))
        throw error;
      return this.#request(request, value);
    }
  }

  async #request(request: MapRequest, value: Uint8Array): Promise<Uint8Array> {
    const answer =
      (this.standbys.get(request.map) ? undefined : await this.#serve(request, value)) ??
      (await this.#holders.ask(request, value)) ??
      // Our program may have opened the map in the meantime.
      (await this.#serve(request, value));
    if (answer) return answer;
    const text = `map: no member has a map ${JSON.stringify(request.map)}; open it on a member with cluster.map()`;
    throw new HearsayError('ERR_MAP_UNAVAILABLE', text);
  }

  async #serve(
    request: MapRequest,
    value: Uint8Array,
    untilMs = Number.POSITIVE_INFINITY,
  ): Promise<Uint8Array | undefined> {
    const needsRecords = request.do !== 'options';
    const standby = needsRecords ? this.standbys.get(request.map) : undefined;
    if (standby) {
      await standby.prepare(request);
      if (!standby.takes(request, value)) return undefined;
    }
    const held = this.#maps.get(request.map);
    if (!held) return undefined;
    if (needsRecords && !held.map.isEstablished && !standby?.isLoaded) await this.#synced(held.map);
    // A write after the handover would be lost, so a leaving node passes it on to the next holder.
    if (this.#maps.get(request.map) !== held || (this.#isLeaving && isWrite(request))) return undefined;
    return this.#clock.wallMs() < untilMs ? answerFrom(held, request, value) : undefined;
  }

  /** Waits until a map is up to date or closed. An incomplete map counts too, because its rest will never arrive. */
  #synced(map: ClusterMap): Promise<void> {
    const first = this.#firstSyncs.get(map) ?? map.synced().catch(() => 0);
    this.#firstSyncs.set(map, first);
    return new Promise((resolve, reject) => {
      const text = `map ${JSON.stringify(map.name)} is not synchronized after ${MAP_REQUEST_MS} ms; nothing was changed`;
      const cancel = this.#clock.after(MAP_REQUEST_MS, () => reject(new HearsayError('ERR_TIMEOUT', text)));
      void first.then(cancel).then(resolve);
    });
  }

  get names(): string[] {
    return [...this.#maps.keys()];
  }

  get usage(): MapUsage[] | undefined {
    return this.#maps.size > 0 ? [...this.#maps.values()].map(({ map }) => map.usage) : undefined;
  }

  /**
   * Reads the member list directly when a join has ended. The join's events may not have been delivered yet, and until
   * then synced() would wrongly conclude that this node is alone.
   */
  onJoined(): void {
    this.#driver.readMembers();
  }

  onMemberChange(member: MemberInfo): void {
    if (member.status > STATUS.suspect) this.#holders.forget(member.name);
    this.#driver.onMemberChange(member);
  }

  onZoneChange(zone: string, isLost: boolean): void {
    this.#driver.onZoneChange(zone, isLost);
  }

  /**
   * Hands the maps over to other members, then calls `leave` with the remaining time, but with at least half of
   * `timeoutMs`.
   */
  beforeLeaving<T>(timeoutMs: number, leave: (timeoutMs: number) => Promise<T>): Promise<T> {
    this.#isLeaving = true;
    this.standbys.stop();
    const beganMs = this.#clock.now();
    const leftMs = (): number => Math.ceil(Math.max(timeoutMs / 2, timeoutMs - (this.#clock.now() - beganMs)));
    return this.#clock.during(new Promise((resolve) => this.#driver.handOver(() => resolve(leave(leftMs())))));
  }

  stop(): void {
    this.standbys.stop();
    this.#holders.stop();
    this.#driver.stop();
    for (const { map } of this.#maps.values()) map.end();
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
