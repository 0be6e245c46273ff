import { HASH_START, hashBytes, mixBits } from '../util/hash.ts';

/**
 * The types of notes. A note is a message of the layer `maps` whose first byte is 0, and its second byte is the type.
 * Notes of unknown types are dropped. The types 0, 5 and 6 are reserved.
 */
export const NOTE = {
  /** Asks for a member's time. Two varints in ms: the asker's monotonic clock | the wall time that its maps use. */
  clockRequest: 1,
  /**
   * Answers a clockRequest with four varints, in ms: the asker's monotonic clock, echoed | the answerer's system wall
   * clock | the wall time that its maps use, which may be corrected | how long its maps have used that time base.
   */
  clockAnswer: 2,
  /** Wraps an ordinary message about one map. isLaterKind() says which kinds are sent this way. */
  map: 3,
  /** Records that are sent once to each member, not gossiped: HOPS u8 | length of map name u8 | name | rumors. */
  records: 4,
  /** A request to a member that holds a map, or its answer (cluster/api/maps/map-holders.ts). */
  remote: 7,
} as const;

/** The values of the byte `hops` in a NOTE.records. Any other counts as `last`. */
export const HOPS = {
  last: 0,
  /** The receiver is a slice leader, and forwards the note. */
  first: 1,
} as const;

/** Name of the map that contains the offers that do not travel in rows. */
export const SERVICES_MAP = 'hearsay.services';

/** The offset of the map's name, with its length prefix, in a NOTE.records. */
export const RECORDS_NAME_AT = 3;

/** The id of a map's checksum in heartbeats. The map's name, with its length prefix, is at `at`. */
export function mapIdAt(bytes: Uint8Array, at: number): number {
  return mixBits(hashBytes(HASH_START, bytes, at + 1, Math.min(bytes.length, at + 1 + (bytes[at] ?? 0))));
}

export function isRecords(message: Uint8Array): boolean {
  return message[0] === 0 && message[1] === NOTE.records;
}
