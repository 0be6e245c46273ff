import { ByteReader } from '../../../core/util/byte-reader.ts';
import { ByteWriter } from '../../../core/util/byte-writer.ts';
import { bytesOf } from '../../../core/util/bytes.ts';
import { MsgpackReader, MsgpackWriter } from '../../../core/wire/msgpack.ts';
import { type Coordinate, DIMENSIONS, ERROR_MAX, ROUND_TRIP_MAX } from './vivaldi.ts';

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
