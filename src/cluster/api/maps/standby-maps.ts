import type { MapOptions } from '../../../features/maps/map-options.ts';
import { ANNOUNCED_MS, CHECK_MS } from './map-holders.ts';
import type { MapRequest } from './map-requests.ts';
import { Standby, type StandbyPort } from './standby.ts';

/** The replicas that an agent keeps of the maps of programs, so that the data outlives those. */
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

  get(name: string): Standby | undefined {
    return this.#standbys.get(name);
  }

  /** Opens a map that is not open on this node. */
  open(name: string, options: MapOptions): void {
    const standby = new Standby(this.#port, name, options);
    this.#standbys.set(name, standby);
    void standby.follow();
  }

  /** The members that may answer a request, the preferred one first. That is this node if it has a standby. */
  holdersFor({ map, do: verb }: Pick<MapRequest, 'map' | 'do'>): readonly string[] {
    const { driver } = this.#port;
    const { announced } = driver.holdersOf(map);
    const standby = this.#standbys.get(map);
    if (!standby) return announced;
    const name = standby.program?.name;
    const program = name === undefined ? [] : [name];
    return verb === 'options' ? program : [...new Set([driver.node, ...program, ...announced])];
  }

  /** Resolves with true when a program has the map, or announces it soon. */
  async awaitProgram(standby: Standby): Promise<boolean> {
    for (let ms = 0; ms < ANNOUNCED_MS && !standby.program; ms += CHECK_MS)
      await new Promise<void>((resolve) => this.#port.clock.after(CHECK_MS, resolve));
    return standby.program !== undefined;
  }

  stop(): void {
    this.#cancelReview?.();
    for (const standby of this.#standbys.values()) standby.stop();
    this.#standbys.clear();
  }

  #review(): void {
    this.#cancelReview = undefined;
    for (const standby of this.#standbys.values()) void standby.follow();
  }
}
