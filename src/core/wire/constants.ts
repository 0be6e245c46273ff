/**
 * What the protocol fixes: numbers and keys on the wire, and limits that all members respect. This file
 * imports nothing, so every file may import it. native/kernels/layout.hpp repeats the constants that C++
 * needs; add others only here.
 */

/** Member status, as memberlist numbers it on the wire (protocol §4.2). */
export const STATUS = { alive: 0, suspect: 1, dead: 2, left: 3 } as const;
export type Status = (typeof STATUS)[keyof typeof STATUS];

/** Message type bytes (protocol §4.1). Append only: never renumber. Types 200 to 205 are hearsay's own. */
export const MESSAGE = {
  ping: 0,
  indirectPing: 1,
  ack: 2,
  suspect: 3,
  alive: 4,
  dead: 5,
  pushPull: 6,
  compound: 7,
  user: 8,
  compress: 9,
  encrypt: 10,
  nack: 11,
  hasCrc: 12,
  error: 13,
  /**
   * A user broadcast with its origin and an id, so that receivers can pass it on once. Sent only to members that run
   * hearsay, which they show by sending capability flags (EXT).
   */
  rumor: 200,
  /**
   * Delta push-pull: digests and the rows that differ. On streams, only with members that announced
   * EXT.deltaSync.
   */
  sync: 201,
  /**
   * A message of a layer: one byte with the layer's id, then the layer's own bytes (docs/internals/wire.md
   * §3). Sent only to members that announced that layer.
   */
  layer: 204,
  /** The first message on a link (a long-lived stream). Sent only to members that announced the layer `links`. */
  link: 205,
  /** A list of dead messages (wire/death-list.ts). It ends a compound that contains it. */
  deaths: 206,
  label: 244,
} as const;

/**
 * hearsay's capability flags: an unsigned integer under the map key "Hs", which memberlist ignores. They travel
 * in alive messages, node states, pings and acks. A member that sends them runs hearsay.
 */
export const EXT = {
  /** Always set. Understands MESSAGE.rumor. */
  present: 1,
  /** The process of the member answers, but its application thread is blocked. */
  stalled: 2,
  /** The member understands MESSAGE.sync. */
  deltaSync: 4,
  /** The member reads packed messages of replicated maps (maps/replication/body.ts). Set together with `state`. */
  packed: 8,
  /** The member runs the fast profile, so it may be suspected and declared dead with that profile's timeouts. */
  fast: 16,
  /** The member has opened a replicated map. */
  state: 32,
  /** Bits 6 and 7: the pause level, which says how long the member's process occasionally pauses (protocol §24.7). */
  pauseShift: 6,
  /**
   * Bits 8..31: a sequence number. The member increments it whenever it changes the flags, so that receivers can tell
   * which are newest.
   */
  sequenceShift: 8,
} as const;
export const EXT_KEY = 'Hs';

/**
 * Map key of a member's layers: an unsigned integer in which bit n means "runs the layer with id n"
 * (docs/internals/wire.md §4). In alive messages and node states, always together with the capability flags.
 */
export const LAYERS_KEY = 'Hl';
/**
 * Map key of the time at which a member's process started: START_BYTES bytes, big-endian ms since 1970. The start time
 * distinguishes processes with the same name. It is ignored unless the member's layers field contains START_BIT.
 */
export const START_KEY = 'Hb';
export const START_BYTES = 6;
/**
 * If a member's row has offers, the value of START_KEY is longer: offers | their length u16 big-endian | start time,
 * with this bit set in its first byte. The offers and the member's name together have at most NAME_BYTES_MAX bytes.
 */
export const OFFERS_MARK = 0x80;
/** The bytes that follow the offers in that value. */
export const OFFERS_TRAILER_BYTES = 2 + START_BYTES;
/**
 * A capability bit in a member's layers field (LAYERS_KEY). The member announces its start time, reads sync messages of
 * version 2, and reads the sender tag (wire/sender-tag.ts) in layer packets.
 */
export const START_BIT = 0x8000;
/**
 * A capability bit in a member's layers field. The member compares the digests in heartbeats, accepts watch connections
 * (idle streams whose closing reveals a crash), and confirms crashes (protocol §24.9, §24.10).
 */
export const WATCH_BIT = 0x4000;
/**
 * A capability bit in a member's layers field: changes need not be gossiped to this member. It detects the changes that
 * it has missed by comparing the digests of member states and of maps in heartbeats. And when it forwards updates to a
 * group of members (protocol/fast/slice-leaders.ts), it forwards every kind of change (protocol §24.4, §24.9).
 */
export const REPAIR_BIT = 0x2000;
/**
 * A capability bit in a member's layers field. The member reads batches (wire/batch.ts), and accepts links of every
 * kind.
 */
export const MESSAGING_BIT = 0x1000;
/**
 * A capability bit in a member's layers field. The member announces which maps it has open, and answers requests about
 * them (docs/internals/maps.md). A member that runs hearsay and lacks this bit is outdated.
 */
export const MAPS_BIT = 0x0200;
/**
 * A capability bit in a member's layers field. The member keeps and forwards the offers in rows, reads sync messages of
 * version 3, and forwards join lists in its zone.
 */
export const OFFERS_BIT = 0x0800;
/** The id of the layer by which a member announces that it accepts links. */
export const LINKS_LAYER = 8;
/** Map key in a heartbeat: the sender's digests (wire/digests.ts). */
export const DIGEST_KEY = 'Hd';
/** Map key in a heartbeat: the sender vouches for its ring successor (protocol §24.13). */
export const WATCHING_KEY = 'Hw';
/** What the accuser has observed. In a dead message these bits take the place of the capability flags. */
export const EVIDENCE = {
  /**
   * The member's host refuses connections, so its process has crashed. In an indirect ping, this bit asks the indirect
   * prober to try a connection too, and the prober's nack carries the result.
   */
  crashed: 16,
  /** The accuser reached a majority of the cluster, or the member's host, while it did not reach the member. */
  confirmed: 32,
} as const;
/**
 * Map key in the answer to a join during a join burst, that is, while very many members join at once. It says that the
 * answer omits the other joining members, and that a list of them follows later (protocol §24.5).
 */
export const BATCH_KEY = 'Hc';

/**
 * The reasons for dropping a datagram or a message body. `stats` counts the drops under these names. Add new reasons
 * only at the end, and never renumber.
 *
 * `stats` also has the reason `notMember`, which is not listed here. It counts map data that arrives on a stream from a
 * sender that is not a member. The sender is identified by its address or, with encryption, by the name that it gives.
 */
export const REJECT = {
  none: 0,
  empty: 1, // no bytes, or none left inside a layer
  crcMismatch: 2,
  unknownType: 3, // a type that does not belong here; inside a compound such a part is skipped
  malformed: 4, // msgpack that cannot be decoded
  truncated: 5, // a body or compound that is cut off
  nestedTooDeep: 6, // more than NESTING_MAX compounds and compressed messages inside each other
  lzwCorrupt: 7, // a code that is not assigned, or no end code
  oversized: 8, // a decompressed size or a record count above its limit
  fieldInvalid: 9, // a field outside its range: name length, address length, metadata length
  labelMismatch: 10, // another label, a missing one, or an unexpected one
  labelMalformed: 11, // an empty label, or a header longer than the datagram
  decryptFailed: 12, // no key opens it, too short, invalid padding; on a stream also a frame without keys
  notEncrypted: 13, // the first byte is no encryption version, or a plain stream while encryption is required
  collision: 14, // a name or profile whose hash equals those of CHAIN_MAX others; only this record is dropped
} as const;
export type RejectCode = (typeof REJECT)[keyof typeof REJECT];

/** How many compounds and compressed messages may be inside each other. */
export const NESTING_MAX = 4;
/**
 * The maximum number of messages in one datagram. A compound cannot hold more, and no honest member nests compounds.
 */
export const MESSAGES_MAX = 255;
/** The maximum number of parts in a compound that we send. Releases before memberlist v0.2.4 misread 128 and more. */
export const COMPOUND_PARTS_MAX = 127;
export const NAME_BYTES_MAX = 512;
export const META_BYTES_MAX = 512;

/**
 * The most by which one update can raise a member's known incarnation. Without a limit, a single datagram could raise a
 * member to the largest incarnation, after which it could no longer refute anything.
 *
 * Honest members raise their incarnation by one at a time, except to refute a forged update. The limit is large enough
 * to catch up in one step with a member that has raised it once per second for half a year.
 */
export const LEAP_MAX = 0x1000000;
/**
 * Minimum time between two accepted leaps, ms. A leap is an update whose incarnation is more than LEAP_MAX above the
 * known one, and it raises the known one by only LEAP_MAX. With this pause, an attacker who wants to bring a member to
 * the largest incarnation has to send forged updates to every member for minutes.
 */
export const LEAP_PAUSE_MS = 1000;

/** The wire size of one cell of the sketch in a delta push-pull (sync-message.ts): three u32 and a one-byte count. */
export const DIGEST_CELL_BYTES = 13;
/** The longest valid block of rows in a delta push-pull. It bounds what a reader allocates. */
export const DELTA_BLOCK_BYTES_MAX = 65536;
