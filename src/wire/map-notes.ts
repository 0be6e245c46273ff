import { HASH_START, hashBytes, mixBits } from '../util/hash.ts';

/**
 * The types of notes. A note is a message of the layer `maps` whose first byte is 0, and its second byte is the type.
 * Older versions drop notes of unknown types.
 */
export const NOTE = {
  /**
   * Says that a member cannot share maps with us: it uses the first version of the map protocol, and so lacks this
   * layer. Our own engine creates this note when we send to such a member, and delivers it as if that member had sent
   * it.
   */
  noLayer: 0,
  /** Asks for a member's time. Two varints in ms: the asker's monotonic clock | the wall time that its maps use. */
  clockRequest: 1,
  /**
   * Answers a clockRequest with four varints, in ms: the asker's monotonic clock, echoed | the answerer's system wall
   * clock | the wall time that its maps use, which may be corrected | how long its maps have used that time base.
   */
  clockAnswer: 2,
  /** Wraps an ordinary message about one map. Newer kinds of such messages are sent this way. */
  map: 3,
  /** Records that are sent once to each member, not gossiped: hops left u8 | length of map name u8 | name | rumors. */
  records: 4,
  /**
   * A note to our own engine, which sets a map's checksum: length of the map's name u8 | name | checksum u32 LE. The
   * checksum is omitted when the map has been closed.
   */
  checksum: 5,
  /**
   * Our own engine reports that a ring neighbour has a different checksum for a map (Layer.checksumDiffers()). The body
   * is the map's id, u32 LE.
   */
  differs: 6,
  /** A request to a member that holds a map, or its answer (cluster/features/map-holders.ts). Needs MAPS_BIT. */
  remote: 7,
} as const;

/** The id of a map's checksum in heartbeats. The map's name, with its length prefix, is at `at`. */
export function mapIdAt(bytes: Uint8Array, at: number): number {
  return mixBits(hashBytes(HASH_START, bytes, at + 1, Math.min(bytes.length, at + 1 + (bytes[at] ?? 0))));
}

export function wordBytes(value: number): Uint8Array {
  return Uint8Array.of(value, value >>> 8, value >>> 16, value >>> 24);
}

/** Reads the u32 LE at `at`. Returns undefined unless exactly four bytes remain. */
export function lastWord({ buffer, byteOffset, length }: Uint8Array, at: number): number | undefined {
  return length === at + 4 ? new DataView(buffer, byteOffset).getUint32(at, true) : undefined;
}
