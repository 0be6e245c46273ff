import { distance } from '../../cluster/api/operations/admin.ts';
import type { Clock } from '../../core/util/clock.ts';
import type { Cluster, Coordinate } from '../../index.ts';
import type { Network } from './messages.ts';

/** Viewers that ask within this time get the same answer. */
const FRESH_MS = 5000;
/** Current round trips are compared with a baseline from this long ago, ms. */
const HOUR_MS = 3_600_000;
const KEEP_MS = 300_000;
/** Maximum number of member pairs that are sampled for two zones. */
const PAIRS_MAX = 64;
/** Number of power iterations for finding the principal axis of the coordinates. */
const STEPS = 30;

type Trips = Network['trips'];

/**
 * Derives two things from the members' network coordinates: the round trips between zones, and each member's position
 * on a plane. When members probe only their own zone, there are no coordinates for other zones, and the relays'
 * measurements are used instead.
 */
export class NetworkView {
  readonly #cluster: Cluster;
  readonly #clock: Clock;
  readonly #idOf: (name: string) => number;
  #answer: { readonly at: number; readonly network: Promise<Network> } | undefined;
  /** Earlier snapshots of the round trips between pairs of zones, the oldest first. */
  readonly #before: { readonly at: number; readonly trips: ReadonlyMap<string, number> }[] = [];

  constructor(cluster: Cluster, clock: Clock, idOf: (name: string) => number) {
    this.#cluster = cluster;
    this.#clock = clock;
    this.#idOf = idOf;
  }

  read(): Promise<Network> {
    const now = this.#clock.now();
    if (this.#answer && now - this.#answer.at < FRESH_MS) return this.#answer.network;
    this.#answer = { at: now, network: this.#look(now) };
    return this.#answer.network;
  }

  async #look(now: number): Promise<Network> {
    const coordinates = await this.#cluster.admin.coordinates();
    const byZone = new Map<string, Coordinate[]>();
    for (const { name, tags } of this.#cluster.members()) {
      const coordinate = coordinates.get(name);
      if (!coordinate) continue;
      const zone = tags['zone'] ?? tags['dc'] ?? '';
      byZone.set(zone, [...(byZone.get(zone) ?? []), coordinate]);
    }
    const lines = await this.#cluster.zones();
    const zones = [...new Set([...byZone.keys(), ...lines.map(({ name }) => name)])].sort();
    const own = lines.find(({ isOwn }) => isOwn)?.name;
    const trips = new Map<string, number>();
    for (const from of zones) {
      for (const to of zones) {
        const trip = medianTrip(byZone.get(from) ?? [], byZone.get(to) ?? []);
        if (trip !== undefined) trips.set(`${from}\n${to}`, trip);
      }
    }
    for (const { name, roundTripMs } of lines) {
      if (own === undefined || roundTripMs === undefined) continue;
      trips.set(`${own}\n${name}`, roundTripMs).set(`${name}\n${own}`, roundTripMs);
    }
    const usual = this.#remember(now, trips);
    const matrix = (known: ReadonlyMap<string, number>): Trips =>
      zones.map((from) => zones.map((to) => known.get(`${from}\n${to}`) ?? null));
    return {
      zones,
      trips: matrix(trips),
      usual: matrix(usual),
      lost: lines.filter(({ isReachable }) => !isReachable).map(({ name }) => name),
      lines: lines.flatMap(({ name, lagMs, traffic }) =>
        lagMs === undefined || traffic === undefined ? [] : [{ zone: name, lagMs, ...traffic }],
      ),
      places: this.#onPlane(coordinates),
    };
  }

  /** Stores the current round trips, and returns those of an hour ago, or the oldest ones that are known. */
  #remember(now: number, trips: ReadonlyMap<string, number>): ReadonlyMap<string, number> {
    const last = this.#before.at(-1);
    if (!last || now - last.at >= KEEP_MS) this.#before.push({ at: now, trips });
    while (this.#before.length > 1 && now - (this.#before[1]?.at ?? now) >= HOUR_MS) this.#before.shift();
    return this.#before[0]?.trips ?? trips;
  }

  #onPlane(coordinates: ReadonlyMap<string, Coordinate>): Network['places'] {
    const places = [...coordinates].filter(([name]) => this.#idOf(name) >= 0);
    const points = centered(places.map(([, { vec }]) => vec));
    const first = longestAxis(points);
    const rest = points.map((point) => without(point, first));
    const second = longestAxis(rest);
    const ms = (seconds: number): number => Math.round(100_000 * seconds) / 100;
    return {
      id: places.map(([name]) => this.#idOf(name)),
      x: points.map((point) => ms(dot(point, first))),
      y: points.map((point) => ms(dot(point, second))),
      height: places.map(([, { height }]) => ms(height)),
    };
  }
}

/** The median round trip of a sample of member pairs, ms; undefined if there is no pair of two different members. */
function medianTrip(from: readonly Coordinate[], to: readonly Coordinate[]): number | undefined {
  const trips: number[] = [];
  for (let i = 0; trips.length < PAIRS_MAX && i < 2 * PAIRS_MAX; i++) {
    const a = from[i % from.length];
    const b = to[(i + 1 + Math.floor(i / from.length)) % to.length];
    if (a && b && a !== b) trips.push(1000 * distance(a, b));
  }
  trips.sort((a, b) => a - b);
  const median = trips[trips.length >> 1];
  return median === undefined ? undefined : Math.round(100 * median) / 100;
}

type Vector = readonly number[];

function dot(a: Vector, b: Vector): number {
  return a.reduce((sum, value, i) => sum + value * (b[i] as number), 0);
}

function centered(points: readonly Vector[]): Vector[] {
  const mean = (points[0] ?? []).map((_, i) => points.reduce((sum, point) => sum + (point[i] as number), 0));
  return points.map((point) => point.map((value, i) => value - (mean[i] as number) / points.length));
}

function without(point: Vector, axis: Vector): Vector {
  const along = dot(point, axis);
  return point.map((value, i) => value - along * (axis[i] as number));
}

/** The direction in which the points differ most: the first principal axis, by power iteration. */
function longestAxis(points: readonly Vector[]): Vector {
  const size = points[0]?.length ?? 0;
  // Power iteration fails if its start vector is orthogonal to the principal axis. With a symmetric set of points, that
  // could easily happen to a vector like (1, 1, 1). So start with a vector whose components all differ.
  let axis: Vector = Array.from({ length: size }, (_, i) => 1 / (i + 1));
  for (let step = 0; step < STEPS; step++) {
    const next = new Array<number>(size).fill(0);
    for (const point of points) {
      const along = dot(point, axis);
      for (let i = 0; i < size; i++) next[i] = (next[i] as number) + along * (point[i] as number);
    }
    const length = Math.sqrt(dot(next, next));
    if (length === 0) return axis;
    axis = next.map((value) => value / length);
  }
  return axis;
}
