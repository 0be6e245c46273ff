import { ByteReader } from '../../../core/util/byte-reader.ts';
import { ByteWriter } from '../../../core/util/byte-writer.ts';
import { bootIdOf, idOf } from './message.ts';

/** A message that is longer than this travels in parts of this size. Each part is forwarded along its own tree. */
export const PART_BYTES = 65_536;
/** Longest message. */
export const MESSAGE_BYTES_MAX = 16 * 1024 * 1024;
const HEADER_BYTES = 10;

/**
 * One part of a long message. The first field on the wire is the counter in the first part's id (see idOf()):
 *
 *   counter u32 | index u16 | size of the whole message u32 | bytes
 */
export interface Part {
  /** The id of the first part, which also identifies the whole message. */
  readonly first: string;
  readonly index: number;
  /** Length of the whole message. */
  readonly size: number;
  readonly bytes: Uint8Array;
}

export function encodePart(message: Uint8Array, firstCount: number, index: number): Uint8Array {
  const bytes = message.subarray(index * PART_BYTES, (index + 1) * PART_BYTES);
  return new ByteWriter(HEADER_BYTES + bytes.length)
    .u32(firstCount)
    .u16(index)
    .u32(message.length)
    .bytes(bytes)
    .finish();
}

/** How many parts a message of this length has. */
export function partCount(size: number): number {
  return Math.ceil(size / PART_BYTES);
}

/** `id` is the id of the message that carries the part. Returns undefined when the part is malformed. */
export function parsePart(id: string, data: Uint8Array): Part | undefined {
  if (data.length <= HEADER_BYTES) return undefined;
  const input = new ByteReader(data);
  const [firstCount, index, size, bytes] = [input.u32(), input.u16(), input.u32(), input.rest()];
  // All parts but the last one are full.
  const isRight = size <= MESSAGE_BYTES_MAX && bytes.length === Math.min(PART_BYTES, size - index * PART_BYTES);
  return isRight ? { first: idOf(bootIdOf(id), firstCount), index, size, bytes } : undefined;
}
