/**
 * The port between the engine and its kernels. A kernel is one data structure whose whole state is in one
 * arena. It has two implementations: TypeScript (`js/`), which is the specification, and C++
 * (`native/kernels/`). After the same calls both must leave the same bytes in the arena
 * (test/core/kernels/*.twin.test.ts).
 *
 * Conventions: methods take numbers and kernels; the data is already in the arena. A result >= 0 is a count,
 * a result < 0 a status. Nothing allocates after attach. Only programmer errors throw.
 */

import type { Address } from '../util/address.ts';

/** Memory that a kernel borrows. It is shared when other threads read it. */
export type Arena = ArrayBuffer | SharedArrayBuffer;

/** The addon, or the TypeScript implementation. */
export type BackendName = 'native' | 'js';

/** The value that stands for an unknown status. */
export const STATUS_UNKNOWN = 255;

/**
 * Byte offsets in a profile, which holds a member's address, versions and metadata. The fields are, in order: layers (a
 * u32 bit set), protocol versions (`vsn`, 6 bytes), port (u16 big-endian), IP length (u8), IP, metadata.
 *
 * If START_BIT is set in `layers`, the start field follows the metadata. It is the value of START_KEY, with the start
 * time of the member's process and its offers, or START_BYTES zeros while that time is unknown.
 */
export const PROFILE = { layers: 0, vsn: 4, port: 10, ipLength: 12, ip: 13 } as const;

/**
 * Why merge() stopped before the last record. Usually something is full, so the engine makes room and continues. Two
 * values are different:
 *
 * - `refusal`: the record's name or profile was crafted to cause hash collisions. More space would not help, so the
 *   engine marks the record as refused.
 * - `engine`: the record needs a decision of the engine. This occurs only within absorb().
 */
export const NEED = { none: 0, out: 1, rows: 2, names: 3, profiles: 4, refusal: 5, engine: 6 } as const;

export const CHANGE_KIND = {
  /** The member became alive, or an alive member has a new address, new metadata or a new incarnation. */
  alive: 1,
  suspect: 2,
  /**
   * Another member also suspects a member that is already suspect. The engine decides whether this counts as a
   * confirmation.
   */
  confirm: 3,
  /** Dead or left; `status` says which. */
  dead: 4,
  /** We were accused or impersonated. Our incarnation was raised, and our alive message must be sent. */
  refute: 5,
  /** An alive message uses the name of a known member, but with a different address. */
  conflict: 6,
  /** A dead or left row was removed. Its slot is free, and its nameId may be reused. */
  reap: 7,
  /** Only the capability flags changed, or we learned which layers the member runs. */
  ext: 8,
} as const;

export const CHANGE_FLAG = {
  /** The update should be passed on. */
  rebroadcast: 1,
  /** A suspicion of this member has ended. */
  suspicionEnded: 2,
  metaChanged: 4,
  /** This record created the row. */
  created: 8,
  offersChanged: 16,
  /** The `stalled` bit of the capability flags changed. */
  stallChanged: 32,
  /** The change is about the local member. */
  self: 64,
  /** A new process has taken over the member's name, as a different start time shows. The row has a new generation. */
  restarted: 128,
} as const;

export const MERGE_FLAG = {
  /** The record is our own start or metadata update, so it needs no refutation (protocol §9.2 step 9). */
  bootstrap: 1,
  /**
   * Set for the merge() call that absorb() makes. The merge stops with NEED.engine before a record that needs a
   * decision.
   */
  fastPath: 2,
} as const;

/**
 * The bits of TABLE.fastPath. Each lets the table and the addon's socket handle one kind of message by themselves,
 * without calling the engine.
 */
export const FAST_PATH = {
  /** Pings that carry no new information for the engine. */
  pings: 1,
  /**
   * `fromLeader`: updates forwarded by the leader of our slice (our group of members, see sliceRank()). `fromOrigin`:
   * updates sent directly by the member where they originate.
   */
  fromLeader: 2,
  fromOrigin: 4,
  /** With `fromLeader` or `fromOrigin`: also handle alive messages about members that the table does not know yet. */
  joins: 8,
  /** Like `pings`, but only those of our successor on the ring. */
  successorPings: 16,
  all: 31,
} as const;

export const LANE = { membership: 0, user: 1 } as const;

/** Which members sample() may choose. */
export const PICK = {
  alive: 1,
  suspect: 2,
  dead: 4,
  left: 8,
  /** Prefer members that we have heard from directly. Others are chosen only when there are not enough of those. */
  heardFirst: 16,
} as const;

interface Kernel {
  readonly backend: BackendName;
  /** The addon's object behind a native kernel. A TypeScript twin has none. */
  readonly handle?: object;
  readonly arena: Arena;
  /** Views of the arena. setArena() replaces them. */
  readonly u8: Uint8Array;
  readonly u32: Uint32Array;
  /**
   * Switches the kernel to a larger arena, made by one of the grown...Arena() functions in arenas/. The old arena is no
   * longer used.
   */
  setArena(arena: Arena): void;
}

/**
 * Stores each byte string once, under a small id from 1 up, with a reference count. All tables of a thread share two
 * interners: one for names, and one for profiles (address, port, versions, metadata).
 *
 * A new string gets the most recently freed id, or else the next unused one. It is put at the front of its hash chain.
 * The hash is 32-bit murmur3 (x86_32), seeded with the header word hashSeed. An attacker can find strings that collide
 * under every seed, so the length of a chain is limited to CHAIN_MAX.
 */
export interface Interner extends Kernel {
  readonly capacity: number;
  /**
   * Returns the id of these bytes and adds a reference. Returns 0 when there is no id or heap space left, and CROWDED
   * when the hash chain is full. At most BLOCK_BYTES_MAX bytes.
   */
  intern(bytes: Uint8Array): number;
  /** Returns the id of these bytes without adding a reference; 0 when they are unknown. */
  lookup(bytes: Uint8Array): number;
  /** Like lookup(), for a part of `bytes`. */
  lookupAt(bytes: Uint8Array, at: number, length: number): number;
  retain(id: number): void;
  /** Removes a reference. After the last one, id and block are freed and zeroed. */
  release(id: number): void;
  /** A view of the bytes, valid until the next call that changes the interner. */
  bytes(id: number): Uint8Array;
}

/**
 * Validates datagrams and push/pull bodies, and lists their messages as records of fixed size. All engines of
 * a thread may share one, because its content is only needed for one turn.
 */
export interface PacketCodec extends Kernel {
  readonly packetCapacity: number;
  readonly recordCapacity: number;
  /** Absolute offset and length of the inbox, where drivers put received datagrams. */
  readonly inboxOffset: number;
  readonly inboxBytes: number;
  /** Absolute offsets of the packet descriptors and the records. */
  readonly packetsOffset: number;
  readonly recordsOffset: number;

  /**
   * Reads the datagrams [first, count), which PACKET descriptors describe. Label and encryption are already
   * removed. Checks the CRC if there is one, unpacks compounds and LZW (into scratch), and decodes every
   * message into a record. A datagram is accepted as a whole (result 0) or rejected as a whole (-REJECT,
   * recordCount 0, no records). Inside a compound, messages of unknown type are skipped and counted in
   * skippedParts. Elsewhere a message of unknown type is rejected.
   *
   * Stops when there are not enough records or scratch left for the next datagram; `packetsRead` is its
   * number. Apply the records, then call again with this number as `first`. Each call reads at least one
   * datagram; one that does not even fit alone is rejected as oversized. Resets recordCount, scratchTop and
   * skippedParts first. Returns the number of records.
   */
  index(count: number, first?: number): number;

  /**
   * Decodes `nodes` push/pull node states into records 0..nodes-1, which get kind 6. The data begins at offset `from`
   * of the inbox and ends at inboxTop. Returns the inbox offset after the last node state. On failure it returns
   * -REJECT, and no record is valid.
   *
   * A node state that can be decoded but has a field outside its limits is not a failure. Its record gets
   * RECORD_FLAG.refused and is counted in skippedParts.
   */
  indexState(from: number, nodes: number): number;

  /**
   * Skips up to `count` (at most 2^20) msgpack structs at the start of `source`. Stops before one that is incomplete,
   * malformed or longer than `bytesMax`. The result packs two numbers: (number of skipped structs) x 2^32 + (their
   * total length in bytes).
   */
  skipStructs(source: Uint8Array, count: number, bytesMax: number): number;

  /** LZW-decodes `source` into `out`. Returns the length, or -REJECT (lzwCorrupt, oversized). */
  decompress(source: Uint8Array, out: Uint8Array): number;
  /**
   * LZW-encodes `source` into `out`. Returns the length, or -1 when the result would not be shorter than
   * `out`.
   */
  compress(source: Uint8Array, out: Uint8Array): number;
}

/**
 * The members that one node knows, and the state machine of protocol §9. Only here are incarnations compared
 * (`supersedes` in precedence.ts and precedence.hpp).
 */
export interface MemberTable extends Kernel {
  readonly names: Interner;
  readonly profiles: Interner;
  readonly capacity: number;
  /** Absolute offsets of the sections. */
  readonly outOffset: number;
  readonly picksOffset: number;
  readonly rowsOffset: number;
  readonly orderOffset: number;
  readonly slotOfOffset: number;

  /**
   * Applies records [first, first + count) of the codec in order: alive (§9.2), suspect (§9.3), dead (§9.4) and node
   * states (§7.6). Other kinds are skipped. An alive node state is treated as an alive message, a left one as the
   * member's own leave, and a dead or suspect one as a suspicion raised by us.
   *
   * The resulting changes are listed in the section OUT. Its count, outCount, is reset by each call. Returns the number
   * of records that are done. When it is less than `count`, `need` says what to enlarge (or that OUT must be emptied)
   * before the next call.
   *
   * The work is divided between merge() and the engine as follows:
   *
   * - Filters: the engine runs the alive filter and the CIDR filter before this call, and sets RECORD_FLAG.refused.
   *   merge() skips records with that flag.
   * - Refutations: merge() raises the incarnation in TABLE.incarnation and in our own row. The engine adds the health
   *   penalty and sends the message.
   * - Suspicions: when one starts, merge() sets ROW_FLAG.suspicion. When it ends, merge() clears that flag, and tells
   *   the engine by setting CHANGE_FLAG.suspicionEnded in the listed change.
   */
  merge(nowMs: number, codec: PacketCodec, first: number, count: number, flags: number): number;

  /**
   * The fast variant of merge() for the records of one datagram (js/fast-merge.ts). It stops before the first record
   * that needs a decision of the engine. Returns true when all records were merged. If it returns false, pass the whole
   * datagram to merge().
   *
   * Its changes are listed only in the journal (the table's ring buffer of recent changes), not in OUT. TABLE.unread
   * counts them. The engine must handle these changes before it makes any other call.
   */
  absorb(nowMs: number, codec: PacketCodec, first: number, count: number, from: Address): boolean;

  /**
   * Applies an accusation of our own, as merge() does for a received one. It accuses the member in `slot` at
   * `incarnation`; `kind` is MESSAGE.suspect or MESSAGE.dead. (While TABLE.leaving is set, MESSAGE.dead about our own
   * slot means that we leave.) `evidence` consists of EVIDENCE bits. Returns 1 if a change was listed, else 0.
   */
  accuse(nowMs: number, slot: number, kind: number, incarnation: number, evidence?: number): number;

  /** The slot of a name, or -1. */
  find(name: Uint8Array): number;
  /** The slot of a name id, or -1. */
  slotOf(nameId: number): number;

  /**
   * Returns the next slot to probe (§11.1), or -1 when there is none. Walks the probe list and skips ourselves, dead
   * and left members. At the end of the list it removes rows that have been dead or left for longer than `reapAfterMs`
   * (§14.3; CHANGE_KIND.reap in OUT), shuffles the list and starts again. If OUT gets full, the remaining rows are
   * removed the next time that the walk reaches the end of the list.
   */
  nextProbe(nowMs: number, reapAfterMs: number): number;

  /**
   * Writes up to `count` different random slots into the section `picks`, and returns how many.
   * `mask` consists of PICK bits. Dead members are chosen only when they died at most `deadForMs` ago. Never
   * chooses ourselves or `exceptSlot` (-1 = none).
   *
   * In a table with fewer than 3 x `count` entries, it looks at all of them. Otherwise it makes up to three draws per
   * entry, and may find fewer.
   */
  sample(nowMs: number, count: number, mask: number, deadForMs: number, exceptSlot: number): number;

  /** Sets our own capability flags in our row. The incarnation stays the same. */
  setOwnExt(ext: number, nowMs?: number): void;
  /**
   * Notes capability flags that the member itself has sent (ping, ack). Returns 1 if the flags were newer than the
   * known ones, so that a change was listed, and else 0.
   */
  noteExt(slot: number, ext: number, nowMs?: number): number;

  /**
   * Writes members as push/pull node states (§7.6) into `out`, starting at offset `at`. It covers the slots [first,
   * first + count) in order, by default all slots. A member's capability flags, if it has any, are written under the
   * msgpack key "Hs". Returns the end offset, or -(the length that `out` must have) when `out` is too small.
   */
  encodeState(out: Uint8Array, at: number, first?: number, count?: number): number;

  /**
   * Writes a ROW_COPY of each slot into `out` from `at`. Returns the end index, or -(the length that `out` must have)
   * when `out` is too small; the content of `out` from `at` on is then undefined.
   */
  copyRows(type: number, slots: Int32Array, out: Int32Array, at: number): number;
}

/**
 * Updates that wait to be sent, each at most `transmitLimit` times (protocol §10). Order inside a lane:
 *   1. fewer transmits first, 2. longer first, 3. newer first.
 * To fill a packet, the queue goes through the messages in this order and takes each one that still fits. A
 * packet contains a message at most once.
 */
export interface BroadcastQueue extends Kernel {
  readonly capacity: number;
  readonly requestCapacity: number;
  readonly requestsOffset: number;
  readonly packetsOffset: number;
  readonly finishedOffset: number;
  readonly entriesOffset: number;
  readonly itemsOffset: number;
  readonly inOffset: number;
  readonly inBytes: number;
  readonly outOffset: number;
  readonly outBytes: number;

  /**
   * Queues items 0..count-1. QUEUE_ITEM descriptors describe them; the message bytes are in the section `in`.
   * An item with a key replaces a queued entry with the same key. When entries or heap run out, the last
   * entry of the user lane is evicted, or else the last entry of the item's own lane. Tokens of replaced and
   * evicted entries are listed in `finished` (finishedCount is reset by each call). Returns the number of
   * queued items.
   */
  enqueue(count: number): number;

  /**
   * Queues gossip updates for the changes that merge() has listed, starting at change `first`. It takes only the
   * changes that the engine has marked (CHANGE.update). Returns the index of the first change that was not handled.
   *
   * An alive message is encoded from the member's row. An accusation also needs its accuser, which is read from the
   * record in `codec` that caused the change. The messages are encoded in the section `in`. When an update does not fit
   * into the queue, relay() evicts other entries if `mayEvict` is set, and stops otherwise.
   */
  relay(table: MemberTable, codec: PacketCodec, first: number, mayEvict: boolean): number;

  /**
   * Writes `count` packets into the section `out`, one for each entry of the section `requests`. A packet starts with
   * the request's own lead message, and is filled up with queued broadcasts. Several messages become one compound of at
   * most COMPOUND_PARTS_MAX parts. Returns the number of packets with length > 0.
   *
   * `userShare` (in 1/256) is the part of each packet that is reserved for the user lane, if that lane has a message
   * that fits. Each lane may use the space that the other leaves. Entries that reach `transmitLimit` leave the queue,
   * and their tokens are listed in `finished`.
   */
  fill(count: number, transmitLimit: number, userShare: number): number;

  /** Removes the entry with this key, if there is one. */
  invalidate(key: number): void;
  /** Keeps only the first `keep` entries of a lane. */
  prune(lane: number, keep: number): void;
}

/**
 * Fingerprints of a member table. They let two nodes find the rows in which they differ by exchanging only a few bytes.
 * The content is needed for one call only, so all engines of a thread may share one.
 *
 * Each row is hashed to a 64-bit item with two halves. The name half is the upper half of the SipHash of the name. The
 * state half is a hash of name, profile, incarnation, status, capability flags and salt. For a suspect row, profile and
 * capability flags are left out. Dead and left rows have no item: two nodes may have learned of a death differently and
 * forget it at different times, and they need not reconcile that. The interners keep the keyed hashes of names and
 * profiles.
 */
export interface Digest extends Kernel {
  /** Maximum number of rows of a table. */
  readonly capacity: number;
  readonly cellCapacity: number;
  readonly rangeCapacity: number;
  readonly nameCapacity: number;
  readonly itemsOffset: number;
  readonly rangesOffset: number;
  readonly namesOffset: number;
  readonly slotsOffset: number;

  /**
   * Hashes the first `rowsMax` rows of `table`, by default all. The table and this kernel must both be native or both
   * be TypeScript. The caller must have set DIGEST.key and DIGEST.salt.
   *
   * Writes the items (indexed by slot), DIGEST.sum and HEADER.live. Returns the number of items, or -1 when the table
   * has more rows than `capacity`.
   */
  hashTable(table: MemberTable, rowsMax?: number): number;

  /**
   * Divides the items (row hashes) into 2^bits ranges by the upper bits of their name hash, and writes the sum of each
   * range. 2^bits must not exceed rangeCapacity. Returns 2^bits.
   */
  rangeSums(bits: number): number;

  /**
   * Writes a sketch (an invertible Bloom lookup table) of all items into `out`, starting at `at`. The sketch has
   * `cells` cells of DIGEST_CELL_BYTES each. `cells` must be a multiple of 4, and at most cellCapacity. Returns the end
   * offset, or -(the length that `out` must have) when `out` is too small.
   */
  sketch(cells: number, out: Uint8Array, at: number): number;

  /**
   * Compares the other node's sketch with ours. That sketch has `cells` cells, and starts at offset `at` of `source`.
   * Writes the name hashes of all differing rows into the section `names`; a hash may occur twice.
   *
   * Returns the number of hashes. Returns -1 when the sketch is damaged, or when there are more differences than the
   * sketch or the section can hold.
   */
  peel(cells: number, source: Uint8Array, at: number): number;

  /**
   * Looks up rows by the name hashes in the first `count` entries of the section `names`. Writes the slots of all
   * matching rows, dead ones included, into the section `slots` in ascending order. Returns the number of slots.
   *
   * The entries that match no row are moved to the front of `names`, without duplicates, and DIGEST.unmatched counts
   * them.
   */
  match(count: number): number;
}

/**
 * Writes rows of a member table as compact blocks, and reads blocks as records of a codec
 * (docs/internals/wire.md §9). A block consists of columns: names and addresses with shared prefixes, a
 * dictionary for versions and metadata, integers of variable length, and a checksum. The content is needed
 * for one call only.
 */
export interface Delta extends Kernel {
  /** Maximum number of rows per encode(). */
  readonly capacity: number;
  readonly blockBytes: number;
  readonly slotsOffset: number;
  readonly outOffset: number;

  /**
   * Encodes rows of `table` into one block in the section `out`, and stores the block's length in DELTA.outLength.
   * Entries [first, first + count) of the section `slots` say which rows. Free rows are skipped. The table and this
   * kernel must both be native or both be TypeScript.
   *
   * The block is limited to `budgetBytes`, which must not exceed blockBytes. Returns the number of slots that are done,
   * so that the caller can continue after them. 0 means that not even one row fits.
   */
  encode(table: MemberTable, first: number, count: number, budgetBytes: number): number;

  /**
   * Decodes one block from the codec's inbox. It has `length` bytes and begins at offset `from` of the inbox. The rows
   * become the codec's records from index 0 on, in the same form as after indexState() (kind 6).
   *
   * Returns the number of records. On failure it returns -REJECT, and no record is valid. REJECT.oversized means that
   * the block is too long, or that the codec needs more records or scratch. The head of the block says how much it
   * needs.
   */
  decode(codec: PacketCodec, from: number, length: number): number;
}

/**
 * Decodes and hashes the records in a message of a replicated map (docs/internals/wire.md §11). This kernel has no
 * state, and so no arena. Its methods write to `fields`, which holds one MAP_RECORD per record. `count` is at most
 * MAP_LIMIT.records.
 */
export interface MapRecords {
  /**
   * Decodes `count` records of `message`, starting at `at`, into `fields`. In the message, their sequence numbers and
   * times are delta-encoded. Returns the offset after the last record. On failure it returns -REJECT (truncated,
   * malformed), and the content of `fields` is unspecified.
   */
  index(message: Uint8Array, at: number, count: number, fields: Int32Array): number;
  /**
   * Computes the position and the fingerprint of each record, and writes them into `fields`. `key` has the four words
   * of the map's hash key.
   */
  hash(message: Uint8Array, key: Int32Array, count: number, fields: Int32Array): void;
}

/** The kernels of delta push-pull. */
export interface SyncKernels {
  readonly digest: Digest;
  readonly delta: Delta;
}

/** The kernels of one engine. Codec and interners may be shared by all engines of a thread. */
export interface EngineKernels {
  readonly codec: PacketCodec;
  /** A second codec, for push/pull bodies. It grows with the bodies. */
  readonly stateCodec: PacketCodec;
  readonly names: Interner;
  readonly profiles: Interner;
  readonly table: MemberTable;
  readonly queue: BroadcastQueue;
  /** Made at first use. May be shared by all engines of a thread. */
  readonly sync: SyncKernels;
}
