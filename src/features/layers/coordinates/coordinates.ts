import type { BuiltInPort } from '../../../core/protocol/built-in.ts';
import type { Layer, LayerKind, MemberRef } from '../../../core/protocol/layer.ts';
import { BoundedMap } from '../../../core/util/bounded-map.ts';
import { ByteReader } from '../../../core/util/byte-reader.ts';
import { ByteWriter } from '../../../core/util/byte-writer.ts';
import { bytesOf } from '../../../core/util/bytes.ts';
import { MsgpackReader, MsgpackWriter } from '../../../core/wire/msgpack.ts';
import type { AnyCommand, Command } from '../command.ts';
import { type Coordinate, DIMENSIONS, distance, ERROR_MAX, ROUND_TRIP_MAX, Vivaldi } from './vivaldi.ts';

/** Maximum number of members whose coordinates are remembered. The ones that answered last are kept. */
export const COORDINATES_MAX = 16_384;

/** After this many round trips our own coordinate has converged. */
const SETTLING_TRIPS = 300;
/**
 * If most members answer within NEAR_S seconds, there is little to learn. Our coordinate then counts as converged
 * early, after this many round trips. Once the program has asked for distances, that takes all members.
 */
const NEAR_SETTLING_TRIPS = 12;
const NEAR_S = 0.002;
/**
 * On a busy host, a round trip of up to this many times the lag of timers is no sign of distance. Otherwise load would
 * cause more probes. A timer waits for half a turn of the event loop, the ping and its ack for up to a whole one each,
 * and a factor of two allows for turns of unequal length.
 */
const LAGS_PER_TRIP = 8;

/** Another member's network coordinate, and our measurements of that member. */
interface Place {
  readonly coordinate: Coordinate;
  /** The member's most recent round trips, in seconds. */
  readonly lately: number[];
  /** The member runs Serf, which expects our coordinate in Serf's form. */
  readonly isSerf: boolean;
}

/**
 * Distances from this node to other members. They are stored as two parallel arrays, which are much faster to copy to
 * another thread than an array of pairs.
 */
export interface Distances {
  readonly names: readonly string[];
  /** Round trips in ms, in the order of the names. */
  readonly rttMs: Float64Array;
}

/** How many numbers a coordinate takes in Places: its vector, error, height and adjustment. */
export const PLACE_NUMBERS = DIMENSIONS + 3;

/**
 * The coordinates of all known members, including this one. As in Distances, they are stored in parallel lists, which
 * are faster to copy to another thread than pairs.
 */
export interface Places {
  readonly names: readonly string[];
  /** The coordinates, concatenated in the order of `names`. Each takes PLACE_NUMBERS numbers. */
  readonly numbers: Float64Array;
}

export interface CoordinatesCommands {
  rtt: { args: { readonly a: string; readonly b: string }; answer: number | undefined };
  places: { args: undefined; answer: Places };
  distances: { args: undefined; answer: Distances };
}

/** The first byte of an encoded coordinate, in both hearsay's format and Serf's. */
const VERSION = 1;
const NUMBERS = DIMENSIONS + 3;
export const COORDINATE_BYTES = 1 + 4 * NUMBERS;

const ADJUSTMENT = bytesOf('Adjustment');
const ERROR = bytesOf('Error');
const HEIGHT = bytesOf('Height');
const VEC = bytesOf('Vec');

/**
 * The coordinate in acks of hearsay members (docs/internals/wire.md §14): version u8 | vec, error, height,
 * adjustment as f32 LE. The vector has 8 dimensions, and distances are in s.
 */
export function encodeCoordinate({ vec, error, height, adjustment }: Coordinate): Uint8Array {
  const out = new ByteWriter(COORDINATE_BYTES).u8(VERSION);
  for (const value of vec) out.f32(value);
  return out.f32(error).f32(height).f32(adjustment).finish();
}

/** Returns undefined when the coordinate is invalid or impossible. */
export function parseCoordinate(data: Uint8Array): Coordinate | undefined {
  if (data.length !== COORDINATE_BYTES || data[0] !== VERSION) return undefined;
  const input = new ByteReader(data, 1);
  const vec = Array.from({ length: DIMENSIONS }, () => input.f32());
  return possible({ vec, error: input.f32(), height: input.f32(), adjustment: input.f32() });
}

/**
 * Encodes the coordinate in Serf's form.
 *
 * The form is `01`, then a msgpack map of `Adjustment`, `Error`, `Height` and the list `Vec`, all f64.
 */
export function encodeSerfCoordinate({ vec, error, height, adjustment }: Coordinate): Uint8Array {
  const writer = new MsgpackWriter().byte(VERSION).mapHeader(4);
  writer.raw(ADJUSTMENT).float64(adjustment).raw(ERROR).float64(error).raw(HEIGHT).float64(height);
  writer.raw(VEC).listHeader(vec.length);
  for (const value of vec) writer.float64(value);
  return writer.written().slice();
}

export function parseSerfCoordinate(data: Uint8Array): Coordinate | undefined {
  if (data[0] !== VERSION) return undefined;
  const reader = new MsgpackReader(data, 1);
  const vec: number[] = [];
  let [error, height, adjustment] = [0, 0, 0];
  reader.openStruct();
  for (let left = reader.entries; left > 0 && reader.readText(); left--) {
    if (reader.textIs(ADJUSTMENT)) adjustment = reader.readFloat();
    else if (reader.textIs(ERROR)) error = reader.readFloat();
    else if (reader.textIs(HEIGHT)) height = reader.readFloat();
    else if (reader.textIs(VEC) && reader.openStruct() && reader.entries === DIMENSIONS) {
      while (vec.length < DIMENSIONS) vec.push(reader.readFloat());
    } else return undefined;
  }
  return reader.ok ? possible({ vec, error, height, adjustment }) : undefined;
}

/**
 * Returns the coordinate if it is plausible, and otherwise undefined. No member can be farther away than the longest
 * accepted round trip.
 *
 * It rejects non-finite numbers, components above 10 s, a height of 0 or less, and an error above 1.5.
 */
function possible(coordinate: Coordinate): Coordinate | undefined {
  const { vec, error, height, adjustment } = coordinate;
  const isNear = (value: number): boolean => Math.abs(value) <= ROUND_TRIP_MAX;
  const isPossible =
    vec.length === DIMENSIONS &&
    vec.every(isNear) &&
    isNear(adjustment) &&
    isNear(height) &&
    height > 0 &&
    error >= 0 &&
    error <= ERROR_MAX;
  return isPossible ? coordinate : undefined;
}

/**
 * Estimates the round trip between any two members (protocol §26). Acks carry the coordinate of the member that
 * answers. A member probes at the full rate until its own coordinate has settled, and fetches the coordinates that it
 * lacks when its program asks.
 *
 * `rtt` returns the estimate between `{ a, b }`, and `distances`
 * returns all known distances from here.
 */
export const coordinates: LayerKind<undefined> = {
  id: 2,
  name: 'coordinates',
  limits: { bodyBytes: 0, perSecond: 0, answers: 0, ackBytes: COORDINATE_BYTES },
  create: (port) => new Coordinates(port as BuiltInPort),
};

/** The number of pings in flight. */
const PINGS_MAX = 32;

/** Fetches the coordinates of members that no probe has reached yet. It tries each member once. */
class CoordinateFetcher {
  readonly tried = new WeakSet<MemberRef>();
  readonly #port: BuiltInPort;
  readonly #onAck: (member: MemberRef, payload: Uint8Array) => void;
  readonly #queue: MemberRef[] = [];
  readonly #waiting: (() => void)[] = [];
  #inFlight = 0;

  constructor(port: BuiltInPort, onAck: (member: MemberRef, payload: Uint8Array) => void) {
    this.#port = port;
    this.#onAck = onAck;
  }

  /** Calls `done` when all have answered, or at the first timeout, so that a partition does not hold it up. */
  fetch(members: readonly MemberRef[], done: () => void): void {
    for (const member of members) {
      if (!this.tried.has(member)) this.#queue.push(member);
      this.tried.add(member);
    }
    this.#waiting.push(done);
    this.#proceed(false);
  }

  #proceed(hasTimedOut: boolean): void {
    while (this.#inFlight < PINGS_MAX && this.#queue.length > 0) {
      const member = this.#queue.pop() as MemberRef;
      if (!this.#port.has(member)) continue;
      this.#inFlight++;
      this.#port.ping(member, (payload) => {
        this.#inFlight--;
        if (payload.length > 0) this.#onAck(member, payload);
        this.#proceed(payload.length === 0);
      });
    }
    if (this.#inFlight === 0 || hasTimedOut) for (const done of this.#waiting.splice(0)) done();
  }
}

class Coordinates implements Layer {
  readonly #port: BuiltInPort;
  readonly #vivaldi: Vivaldi;
  /** The members' coordinates by name. The member that answered last is at the end. */
  readonly #places = new BoundedMap<string, Place>(COORDINATES_MAX);
  /** Created when the program first asks. */
  #fetcher: CoordinateFetcher | undefined;
  #trips = 0;
  /** Members whose last round trips were all too long to be near. Kept only until our coordinate has settled. */
  readonly #far = new Set<string>();

  constructor(port: BuiltInPort) {
    this.#port = port;
    this.#vivaldi = new Vivaldi(() => port.random());
  }

  ackPayload(): Uint8Array {
    return encodeCoordinate(this.#vivaldi.own);
  }

  plainAckPayload({ name }: MemberRef): Uint8Array | undefined {
    return this.#places.get(name)?.isSerf ? encodeSerfCoordinate(this.#vivaldi.own) : undefined;
  }

  wantsAck(member: MemberRef): boolean {
    const hasDistances = this.#far.size > (this.#fetcher ? 0 : this.#places.size / 2);
    if (this.#trips < (hasDistances ? SETTLING_TRIPS : NEAR_SETTLING_TRIPS)) return true;
    return this.#fetcher?.tried.has(member) === true && this.#lacks(member);
  }

  /** Coordinates of other zones are in a space of their own. */
  #lacks(member: MemberRef): boolean {
    const { self, zones } = this.#port;
    if (member === self || this.#places.has(member.name) || this.#places.size >= COORDINATES_MAX) return false;
    return zones?.zoneOf(member) === zones?.own;
  }

  acked(_: number, { name }: MemberRef, roundTripUs: number, payload: Uint8Array, isPlain: boolean): void {
    if (payload.length === 0) return;
    const coordinate = isPlain ? parseSerfCoordinate(payload) : parseCoordinate(payload);
    const lately = this.#places.get(name)?.lately ?? [];
    if (coordinate === undefined || !this.#vivaldi.update(coordinate, roundTripUs / 1e6, lately)) {
      this.#port.refuse();
      return;
    }
    if (++this.#trips >= SETTLING_TRIPS) this.#far.clear();
    else if (Math.min(...lately) > NEAR_S + (LAGS_PER_TRIP * this.#port.host.lagMs) / 1000) this.#far.add(name);
    else this.#far.delete(name);
    this.#places.set(name, { coordinate, lately, isSerf: isPlain });
  }

  command(_: number, ...call: AnyCommand): void {
    const [name, args, answer] = call as Command<CoordinatesCommands>;
    const port = this.#port;
    const wanted = name === 'rtt' ? [args.a, args.b].flatMap((one) => port.find(one) ?? []) : port.members();
    // Distances would be wrong before our own coordinate has settled.
    const missing = this.#trips < NEAR_SETTLING_TRIPS ? [] : wanted.filter((member) => this.#lacks(member));
    this.#fetcher ??= new CoordinateFetcher(port, (member, payload) => this.#onFetched(member, payload));
    this.#fetcher.fetch(missing, () => {
      if (name === 'rtt') answer(this.#rttMs(args.a, args.b));
      else if (name === 'places') answer(this.#allPlaces());
      else answer(this.#distances());
    });
  }

  /** These pings go in bursts, so their round trips are no samples. */
  #onFetched(member: MemberRef, payload: Uint8Array): void {
    const coordinate = parseCoordinate(payload);
    if (coordinate === undefined) this.#port.refuse();
    else if (this.#lacks(member)) this.#places.set(member.name, { coordinate, lately: [], isSerf: false });
  }

  #allPlaces(): Places {
    const all = [[this.#port.self.name, this.#vivaldi.own] as const];
    for (const [name, { coordinate }] of this.#places) all.push([name, coordinate]);
    const numbers = new Float64Array(all.length * PLACE_NUMBERS);
    for (const [i, [, { vec, error, height, adjustment }]] of all.entries())
      numbers.set([...vec, error, height, adjustment], i * PLACE_NUMBERS);
    return { names: all.map(([name]) => name), numbers };
  }

  #distances(): Distances {
    const { own } = this.#vivaldi;
    const rttMs = new Float64Array(this.#places.size);
    let i = 0;
    for (const { coordinate } of this.#places.values()) rttMs[i++] = 1000 * distance(own, coordinate);
    return { names: [...this.#places.keys()], rttMs };
  }

  #rttMs(a: string, b: string): number | undefined {
    const [from, to] = [this.#placeOf(a), this.#placeOf(b)];
    if (from === undefined || to === undefined) return undefined;
    return a === b ? 0 : 1000 * distance(from, to);
  }

  #placeOf(name: string): Coordinate | undefined {
    return name === this.#port.self.name ? this.#vivaldi.own : this.#places.get(name)?.coordinate;
  }
}
