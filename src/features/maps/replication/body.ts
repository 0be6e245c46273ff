/**
 * The kinds of messages about one map (docs/internals/wire.md §11). A message consists of the length of the map's name
 * (u8), the name, the kind (u8), and the fields below. Kinds from 5 on are wrapped in a NOTE.map (wire/map-notes.ts).
 *
 *   rumors        entries | names of large records: count, (writer, sequence) ...
 *   want          names of large or lost records; answered with rumors over a stream, or with NOTE.records
 *   exchange      conversation u32 | flags u8 | (length, message) ...
 *   unknown       nothing: there is no such map here
 *   repeated      as exchange
 *   purgedWanted  checksum of the asker's deletion history u32
 *   purged        id of the hash key u32 | for how long the sender knows of all deletions, ms |
 *                 count, (place, time of the last deletion) ...; none when the checksums are equal
 *   endsWanted    owners whose end the sender has not seen (owner-expiry.ts)
 *   ends          when these owners have ended
 *   forwarded     as rumors, for the receiver to send to all; only a member of 0.8.0 sends it
 *
 *   entries       count, (writer, sequence and time as differences, counter, kind u8: 0 value, 1 tombstone,
 *                 length and key, length and value) ...
 *   flags         1 from the opener, 2 busy, 4 the acceptor does not listen (from the opener) or is leaving (from the
 *                 acceptor), 8 no answer expected or, in an opening, the exchange may wait for a download, 16 over;
 *                 the upper three bits are the packet's number
 *
 * Numbers are LEB128 varints, zigzag-encoded if signed; u8, u16 and u32 are little-endian. A writer's first mention in
 * a message is 0, length and name, and later ones are its number.
 *
 * The first byte of a message in an exchange names the strategy. If that byte is 0, a message compressed with brotli
 * (RFC 7932) follows instead. That form is sent only over streams. A single short message is sent as a packet.
 * All others are sent over streams, in batches of about 256 KiB.
 */
export const BODY = {
  rumors: 1,
  want: 2,
  exchange: 3,
  unknown: 4,
  repeated: 5,
  purgedWanted: 6,
  purged: 7,
  endsWanted: 8,
  ends: 9,
  forwarded: 10,
} as const;

/**
 * A pseudo message kind, used internally alongside the BODY values. It marks rumors that are sent to every member once
 * instead of being gossiped. It never appears on the wire: such rumors travel as NOTE.records.
 */
export const RECORDS = 0xff;

/** True for a kind of message that travels wrapped in a NOTE.map. */
export function isLaterKind(kind: number): boolean {
  return kind > BODY.unknown;
}
