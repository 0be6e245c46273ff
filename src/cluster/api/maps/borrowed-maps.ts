import type { Clock } from '../../../core/util/clock.ts';
import type { MapOptions } from '../../../features/maps/map-options.ts';
import type { Peer } from '../../../features/maps/replication/peers/peers.ts';
import type { ClusterMap } from './map.ts';
import type { HeldMap } from './map-requests.ts';

/** Maximum number of borrowed maps. A further one replaces the oldest. */
const BORROWED_MAX = 16;
/** How long a borrowed replica is kept, ms. */
const KEPT_MS = 10_000;

interface Loan {
  map?: ClusterMap;
  held?: Promise<HeldMap | undefined>;
  cancel(): void;
}

/**
 * Short-lived replicas of maps that only members of releases up to 0.4.0 hold. Those answer no requests (MapHolders),
 * and do not tell their options. So a replica keeps to our zone if a member there has the map, and can never join the
 * `isLocal` maps of two zones.
 */
export class BorrowedMaps {
  readonly #clock: Clock;
  readonly #open: (name: string, options: MapOptions) => ClusterMap;
  readonly #synced: (map: ClusterMap) => Promise<void>;
  readonly #loans = new Map<string, Loan>();

  constructor(
    clock: Clock,
    open: (name: string, options: MapOptions) => ClusterMap,
    synced: (map: ClusterMap) => Promise<void>,
  ) {
    this.#clock = clock;
    this.#open = open;
    this.#synced = synced;
  }

  has(name: string): boolean {
    return this.#loans.has(name);
  }

  /** Resolves with a replica that is up to date, or with undefined when none of the `older` members has the map. */
  async borrow(name: string, older: readonly Peer[]): Promise<HeldMap | undefined> {
    const loan = this.#loans.get(name) ?? { cancel: this.#clock.after(KEPT_MS, () => this.end(name)) };
    this.#loans.set(name, loan);
    if (this.#loans.size > BORROWED_MAX) this.end(this.#loans.keys().next().value as string);
    loan.held ??= this.#fetch(name, loan, older);
    return loan.held;
  }

  end(name: string): void {
    const loan = this.#loans.get(name);
    this.#loans.delete(name);
    loan?.cancel();
    loan?.map?.close();
  }

  stop(): void {
    for (const name of this.#loans.keys()) this.end(name);
  }

  async #fetch(name: string, loan: Loan, older: readonly Peer[]): Promise<HeldMap | undefined> {
    for (const isLocal of older.some(({ zone }) => zone !== undefined) ? [true, false] : [true]) {
      loan.map?.close();
      loan.map = this.#open(name, { isLocal });
      await this.#synced(loan.map);
      if (this.#loans.get(name) !== loan) return undefined;
      if (loan.map.peers.length > 0) return { map: loan.map, options: { isLocal } };
    }
    this.end(name);
    return undefined;
  }
}
