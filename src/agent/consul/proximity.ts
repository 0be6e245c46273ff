import { distancesTo, roundTripsByName } from '../../cluster/api/calls/nearest.ts';
import type { Clock } from '../../core/util/clock.ts';
import type { Cluster } from '../../index.ts';
import { HttpError } from '../http/port.ts';

/** How long distances are used before the engine is asked again, ms. Round trips change slowly. */
const REFRESH_MS = 10_000;

/** The order that a request asks for. */
export interface Order {
  sort<T>(items: readonly T[], memberOf: (item: T) => string): readonly T[];
  /** A value that is replaced when the order may have changed. */
  readonly basis: unknown;
}

const UNSORTED: Order = { sort: (items) => items, basis: undefined };

/** Sorts by distance for `?near=`. Only the distances from this agent are known without asking other members. */
export class Proximity implements Order {
  readonly #cluster: Cluster;
  readonly #clock: Clock;
  #distances: ReadonlyMap<string, number>;
  #askedMs = Number.NEGATIVE_INFINITY;
  #asking = Promise.resolve();

  constructor(cluster: Cluster, clock: Clock) {
    this.#cluster = cluster;
    this.#clock = clock;
    this.#distances = new Map([[cluster.name, -1]]);
  }

  get basis(): unknown {
    return this.#distances;
  }

  /** Refuses a request that names another member than this one. */
  assertPossible(query: URLSearchParams): void {
    if (query.get('near') && !this.#isAsked(query))
      throw new HttpError(501, `near: only _agent is possible here. Ask the agent of ${query.get('near')} instead.`);
  }

  /** Sorts only if `?near=` names this agent. */
  async orderOf(query: URLSearchParams): Promise<Order> {
    if (!this.#isAsked(query)) return UNSORTED;
    if (this.#clock.now() - this.#askedMs >= REFRESH_MS) {
      this.#askedMs = this.#clock.now();
      // It fails without coordinates, or when the cluster has stopped. The old distances then stay in use.
      this.#asking = this.#refresh().catch(() => undefined);
    }
    await this.#asking;
    return this;
  }

  /** This agent comes first, and members of unknown distance last. */
  sort<T>(items: readonly T[], memberOf: (item: T) => string): readonly T[] {
    const distanceOf = (item: T): number => this.#distances.get(memberOf(item)) ?? Number.MAX_VALUE;
    return items.toSorted((a, b) => distanceOf(a) - distanceOf(b));
  }

  #isAsked(query: URLSearchParams): boolean {
    return ['_agent', this.#cluster.name].includes(query.get('near') ?? '');
  }

  async #refresh(): Promise<void> {
    const cluster = this.#cluster;
    this.#distances = new Map(roundTripsByName(await distancesTo(cluster.members(), cluster))).set(cluster.name, -1);
  }
}
