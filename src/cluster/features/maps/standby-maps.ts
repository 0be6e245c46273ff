import type { MapDriver } from '../../../driver/map-driver.ts';
import { type MapOptions, resolveMapOptions } from '../../../maps/map-options.ts';
import { checkLimits } from '../../../maps/store/limits.ts';
import { backoffMs } from '../../../util/backoff.ts';
import type { Clock } from '../../../util/clock.ts';
import { parseMixed } from '../../leaf/request.ts';
import type { ClusterMap } from './map.ts';
import { ANNOUNCED_MS, CHECK_MS } from './map-holders.ts';
import type { HeldMap, MapRequest } from './map-requests.ts';

/** The pause before a program that has not answered is asked for its options again. */
const RETRY = { firstMs: 1000, maxMs: 60_000 };

interface StandbyPort {
  readonly driver: MapDriver;
  readonly clock: Clock;
  open(name: string, options: MapOptions): HeldMap;
  ask(request: MapRequest): Promise<Uint8Array | undefined>;
}

interface Standby {
  held: HeldMap;
  /** The program's replica whose options this one has, or is asking for. */
  followed: string | undefined;
  following: Promise<void>;
  failures: number;
  cancelRetry(): void;
}

/**
 * The replicas that an agent keeps of the maps of programs, so that the data outlives those. A standby replica answers
 * a request only when no program does, and takes over the options of the program that requests go to.
 */
export class StandbyMaps {
  readonly #port: StandbyPort;
  readonly #standbys = new Map<string, Standby>();
  #cancelReview: (() => void) | undefined;

  constructor(port: StandbyPort) {
    this.#port = port;
    port.driver.onHoldersChange = () => {
      if (this.#standbys.size > 0) this.#cancelReview ??= port.clock.after(CHECK_MS, () => this.#review());
    };
  }

  has(name: string): boolean {
    return this.#standbys.has(name);
  }

  /** Opens a map that is not open on this node. */
  open(name: string, options: MapOptions): ClusterMap {
    const held = this.#port.open(name, options);
    const following = Promise.resolve();
    this.#standbys.set(name, { held, followed: undefined, following, failures: 0, cancelRetry() {} });
    return held.map;
  }

  /** The member whose program gets the requests for a map. */
  programOf(name: string): string | undefined {
    return this.#port.driver.holdersOf(name).programs[0]?.name;
  }

  /** The members that may answer a request, the preferred one first. This node is among them if it has a standby. */
  holdersFor({ map, do: verb }: Pick<MapRequest, 'map' | 'do'>): readonly string[] {
    const { driver } = this.#port;
    const { announced, programs, older } = driver.holdersOf(map);
    const standby = this.#standbys.get(map);
    if (!standby) return announced;
    if (verb === 'options') return programs.slice(0, 1).map(({ name }) => name);
    // A program that has just opened the map can be a peer of our replica before its announcement has arrived.
    const isNew = (peer: string): boolean => !announced.includes(peer) && !older.some(({ name }) => name === peer);
    if (programs.length === 0 && standby.held.map.peers.some(isNew)) return [];
    return [...announced.slice(0, programs.length), driver.node, ...announced.slice(programs.length)];
  }

  /** Resolves with true when a program has the map, or announces it soon. */
  async awaitProgram(name: string): Promise<boolean> {
    for (let ms = 0; ms < ANNOUNCED_MS && this.programOf(name) === undefined; ms += CHECK_MS)
      await new Promise<void>((resolve) => this.#port.clock.after(CHECK_MS, resolve));
    return this.programOf(name) !== undefined;
  }

  /** Resolves when the replica has the options of its program, or the attempt has failed. It may be reopened by then. */
  follow(name: string): Promise<void> {
    const standby = this.#standbys.get(name);
    const [program] = this.#port.driver.holdersOf(name).programs;
    if (!standby || !program) return Promise.resolve();
    const followed = `${program.openedMs} ${program.name}`;
    if (standby.followed === followed) return standby.following;
    standby.followed = followed;
    standby.cancelRetry();
    const isWanted = (): boolean => this.#standbys.get(name) === standby && standby.followed === followed;
    standby.following = this.#adopt(standby, program.name, isWanted).then((isDone) => {
      if (!isWanted()) return;
      standby.failures = isDone ? 0 : standby.failures + 1;
      if (isDone) return;
      standby.cancelRetry = this.#port.clock.after(backoffMs(RETRY, standby.failures, 0), () => {
        standby.followed = undefined;
        void this.follow(name);
      });
    });
    return standby.following;
  }

  stop(): void {
    this.#cancelReview?.();
    for (const { cancelRetry } of this.#standbys.values()) cancelRetry();
    this.#standbys.clear();
  }

  #review(): void {
    this.#cancelReview = undefined;
    for (const name of this.#standbys.keys()) void this.follow(name);
  }

  /** Returns false when the program has not answered. */
  async #adopt(standby: Standby, program: string, isWanted: () => boolean): Promise<boolean> {
    const { map, options } = standby.held;
    const wanted = await this.#port.ask({ do: 'options', map: map.name }).then(
      (answer) => answer && optionsIn(answer),
      ({ code }) => (code === 'ERR_ARGUMENT_INVALID' ? 'secret' : undefined),
    );
    if (!wanted || !isWanted()) return false;
    if (JSON.stringify(wanted) === JSON.stringify(options)) return true;
    // The next replica may not take over all records, so the program gets them first, if it shares this map at all.
    const isShared = await map.exchange(program).then(
      ({ isComplete }) => isComplete,
      ({ code }) => code === 'ERR_MEMBER_UNKNOWN',
    );
    if (!isShared || !isWanted()) return false;
    map.close();
    if (wanted === 'secret') {
      // No comparison with a replica that has another secret is conclusive, so the program's synced() would not end.
      this.#standbys.delete(map.name);
      this.#port.driver.discard(map.name);
    } else standby.held = this.#port.open(map.name, wanted);
    return true;
  }
}

/** undefined for options that this release cannot open a map with. The replica then stays as it is. */
function optionsIn(answer: Uint8Array): MapOptions | undefined {
  try {
    const options = parseMixed(answer).head as MapOptions;
    resolveMapOptions(options);
    checkLimits(options.limits);
    return options;
  } catch {
    return undefined;
  }
}
