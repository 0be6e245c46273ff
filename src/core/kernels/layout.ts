/**
 * The byte offsets within every arena, which is the block of memory that holds a kernel's state. All TypeScript kernels
 * take their offsets from here. `native/kernels/layout.hpp` has the same numbers, and test/core/kernels/abi.test.ts compares
 * the two. docs/internals/boundary.md explains the design.
 *
 * Rules for all arenas: little-endian; sections are aligned to 8 bytes; links are indices (slot + 1, so that zeroed
 * memory means "none"); new and freed memory is zero. "Relative" offsets count from the start of a heap section, so
 * that an arena can grow by copying sections.
 */

export const LAYOUT_VERSION = 6;
/** "HRSY" in little-endian. */
export const ARENA_MAGIC = 0x59535248;

export const KERNEL_ID = {
  interner: 1,
  packetCodec: 2,
  memberTable: 3,
  broadcastQueue: 4,
  digest: 5,
  delta: 6,
} as const;

/** The first 64 bytes of every arena. All u32 unless said otherwise. */
export const HEADER = {
  magic: 0,
  layoutVersion: 4,
  kernelId: 8,
  /** Maximum number of entries (ids, packets, rows, queue entries). */
  capacity: 12,
  /** Entries that are in use. */
  live: 16,
  flags: 20,
  /** Four words of random state (sfc32). */
  prng: 24,
  /** Length of the arena in bytes. attach refuses an arena whose buffer is shorter. */
  byteLength: 40,
  /** Sequence lock: odd while the owner writes. Readers on other threads then try again. */
  seq: 44,
  /** Incremented for each row that has changed in a way that readers can see. */
  changeCount: 48,
  /**
   * Used only by member tables. It is incremented, in both the old and the new arena, when the table or one of its
   * interners moves to another arena.
   */
  arenaEpoch: 52,
} as const;
export const HEADER_BYTES = 64;

/** The size of the largest block that can be allocated from an arena's heap, bytes. */
export const BLOCK_BYTES_MAX = 2048;

/**
 * The maximum length of a hash chain in an interner. Ordinary strings make chains of at most ten entries, so only
 * deliberate hash collisions reach this limit.
 */
export const CHAIN_MAX = 64;
/** The result of intern() for a string whose hash chain is full. Never an id. */
export const CROWDED = 0xffffffff;

/**
 * The layout of an Interner's arena, in order: header (64 bytes), sub-header (64 bytes), heads, buckets, entries, heap.
 *
 * `heads` holds the heap's free lists, one u32 per block size: the relative offset + 1 of the first free block. The
 * first u32 of a free block links to the next one in the same way, and the rest of the block is zero.
 */
export const INTERNER = {
  bucketCount: 64, // power of two, >= 2 x capacity
  heapBytes: 68, // size of the heap section
  heapTop: 72, // relative end of the part of the heap that was ever used
  freeId: 76, // first free id (linked through entry.next), 0 = none
  idTop: 80, // highest id ever used
  hashSeed: 84,
  hashKey: 88, // four words: the SipHash key of the hashes in the entries
  hashEpoch: 104, // incremented with each new key; 0 = no key yet
  headsOffset: 128,
  bucketsOffset: 192, // u32 per bucket: id of the chain head, 0 = none
} as const;
/**
 * The layout of an interner's entry. The entry of id i is at entriesOffset + (i - 1) * INTERNER_ENTRY.stride.
 *
 * `hash64` (u64) caches the keyed hash of the string, which is calculated on first use. It is valid while the entry's
 * `hashEpoch` equals the interner's.
 */
export const INTERNER_ENTRY = {
  hash: 0,
  next: 4,
  offset: 8,
  length: 12,
  refs: 16,
  hashEpoch: 20,
  hash64: 24,
  stride: 32,
} as const;

/**
 * The layout of a PacketCodec's arena, in order: header (64 bytes), sub-header (64 bytes), packets, records, bytes
 * (inbox), scratch.
 */
export const CODEC = {
  recordCapacity: 64,
  inboxBytes: 68,
  scratchBytes: 72,
  packetsRead: 76, // the datagram with which the next index() call continues
  recordCount: 80, // written by index()
  inboxTop: 84, // relative end of the used inbox, written by the driver
  scratchTop: 88, // relative end of the used scratch, written by index()
  skippedParts: 92, // messages of unknown type that the last index() skipped
  packetsOffset: 128,
} as const;
/** A datagram in the inbox. `offset` is absolute in the arena. */
export const PACKET = {
  offset: 0,
  length: 4,
  result: 8, // i32: 0 accepted, else -REJECT code
  firstRecord: 12,
  recordCount: 16,
  peerPort: 20, // u16
  peerIpLength: 22, // u8: 4 or 16
  flags: 23, // u8
  peerIp: 24, // 16 bytes
  localIp: 40, // 4 bytes: destination IPv4 address when the socket serves many
  reserved: 44,
  stride: 48,
} as const;
/**
 * One decoded message. Offsets are absolute in the codec's arena; when a length is 0, so is the offset.
 * `sourceIpOffset` and `layers` share one word, because no message has both: only pings have a source address, and only
 * alive messages and node states have layers.
 */
export const RECORD = {
  kind: 0, // u8: message type byte; 6 = one node state of a push/pull body
  flags: 1, // u8: RECORD_FLAG
  port: 2, // u16: Port (alive, node state, indirect ping)
  packet: 4, // u32: index of the datagram
  number: 8, // u32: Incarnation, or SeqNo
  nameOffset: 12, // Node or Name
  nameLength: 16,
  fromOffset: 20, // From (suspect, dead), SourceNode (ping, indirect ping), or the start (alive, node state)
  fromLength: 24,
  ipOffset: 28, // Addr or Target
  ipLength: 32, // 0, 4 or 16
  dataOffset: 36, // Meta, Payload, or the bytes of a user message
  dataLength: 40,
  vsn: 44, // 6 bytes
  vsnLength: 50, // u8: received length, at most 255
  status: 51, // u8: STATUS of a node state; 255 when the value is unknown
  sourceIpOffset: 52, // SourceAddr (ping, indirect ping)
  layers: 52, // u32: the layers that the member runs (alive, node state), 0 = none or unknown
  sourceIpLength: 56, // u8
  nack: 57, // u8: Nack of an indirect ping, or WATCHING_KEY of a heartbeat
  sourcePort: 58, // u16
  ext: 60, // u32: hearsay's capability flags (EXT), 0 = absent
  stride: 64,
} as const;
export const RECORD_FLAG = {
  /** Set by the engine when a filter has refused this record. merge() then skips it. */
  refused: 1,
} as const;

/**
 * The layout of a MemberTable's arena, in order: header (64 bytes), sub-header (128 bytes), journal, out, picks, rows,
 * order, slotOf.
 *
 * Three of these sections are plain u32 arrays. `order` is the probe list, with HEADER.live entries. `slotOf` holds
 * slot + 1 for each name id. `picks` holds the slots that sample() has chosen.
 */
export const TABLE = {
  selfSlot: 64, // slot + 1 of the local member, 0 = none yet
  incarnation: 68, // own incarnation counter (the last one used)
  probeIndex: 72,
  freeRow: 76, // slot + 1, linked through row.ext
  rowTop: 80, // rows that were ever used
  nameCapacity: 84, // length of slotOf: names.capacity + 1
  outCapacity: 88,
  outCount: 92,
  need: 96, // NEED: why merge() stopped early
  aliveCount: 100,
  suspectCount: 104,
  deadCount: 108,
  leftCount: 112,
  leaving: 116, // 1 after leave() was called
  pickCapacity: 120,
  defaultPort: 124, // replaces port 0 in received records
  deadReclaimMs: 128, // f64, 0 = never
  leapMs: 136, // f64: until this time, incarnations far above the known one are ignored (precedence.ts)
  nameDigest: 144, // sum of the ring positions of the living members
  stateDigest: 148, // sum of their stateHash()
  journalEnd: 152, // entries that were ever written to the journal (wraps)
  unread: 156, // number of the last entries that absorb() wrote and that the engine has not acted on yet
  successor: 160, // the three watched members, each as slot + 1 or 0. Written by the engine
  predecessor: 164,
  leader: 168,
  fastPath: 172, // FAST_PATH bits. Written by the engine
  changedMs: 176, // f64: when a living member last joined, failed or left
  secondNameDigest: 184, // the same two sums over secondHash() of each term, for 64-bit comparisons
  secondStateDigest: 188,
  journalOffset: 192,
  outOffset: 4288,
} as const;
/**
 * An entry of the journal, which is a ring buffer of the latest member changes. Changes of the kinds `confirm`,
 * `conflict` and `reap` are not recorded. Entry n is at index n modulo `entries`. The fields up to `incarnation` are
 * the same as in CHANGE.
 */
export const JOURNAL = {
  kind: 0,
  prevStatus: 1,
  status: 2,
  flags: 3,
  slot: 4,
  incarnation: 8,
  nameId: 12,
  accuser: 16, // name id, only for a death that absorb() has merged
  evidence: 20, // the EVIDENCE bits of a death
  timeMs: 24, // f64
  stride: 32,
  entries: 128,
} as const;
/** The layout of a change record. merge() and similar calls write one for each visible effect on a member. */
export const CHANGE = {
  kind: 0, // u8: CHANGE_KIND
  prevStatus: 1, // u8
  status: 2, // u8
  flags: 3, // u8: CHANGE_FLAG
  slot: 4,
  incarnation: 8,
  record: 12, // index of the codec record that caused it, NO_RECORD if none
  nameId: 16,
  ext: 20,
  update: 24, // set by the engine for BroadcastQueue.relay(): 0, or 1 + the transmits that count as already made
  stride: 32,
} as const;
export const NO_RECORD = 0xffffffff;
export const ROW = {
  nameId: 0, // 0 = free row
  profileId: 4,
  incarnation: 8,
  status: 12, // u8
  flags: 13, // u8: ROW_FLAG
  generation: 14, // u16, incremented when the row gets another member, or another process of its member
  statusSinceMs: 16, // f64: when the status last changed; -1 = never
  position: 24, // ringPosition() of the name
  ext: 28, // capability flags; in a free row the link to the next one
  stride: 32,
} as const;
export const ROW_FLAG = {
  suspicion: 1,
  self: 2,
  /** We have heard from the member itself. Written by the engine. */
  heard: 4,
  /**
   * We have received different metadata for the member at the incarnation that we know. One of the two versions is
   * wrong, and only the member knows which. Cleared by the engine when it asks the member.
   */
  disputed: 8,
  /** The EVIDENCE bits of a dead member. */
  evidence: 48,
} as const;
/**
 * A copy of a row with its name and profile (MemberTable.copyRows). The copy stays valid when the table changes. The
 * values below are indexes of 32-bit words. The name and then the profile follow, each padded with zeros to whole
 * words.
 */
export const ROW_COPY = {
  type: 0, // given by the caller
  slot: 1,
  changeCount: 2, // of the table, when the row was copied
  profileHash: 3, // interned ids are reused; the hash shows whether one still means the same profile
  status: 4, // status and generation as in the row; of the flags only ROW_FLAG.evidence
  incarnation: 5,
  ext: 6,
  sinceLow: 7, // the halves of statusSinceMs
  sinceHigh: 8,
  nameBytes: 9,
  profileBytes: 10,
  words: 11,
} as const;

/**
 * The layout of a BroadcastQueue's arena, in order: header (64 bytes), sub-header (128 bytes), requests, packets,
 * finished, items, entries, order x 2, index, heap, in, out.
 *
 * Three sections of the queue's arena are plain u32 arrays:
 *
 * - `finished` holds the tokens of messages that have left the queue.
 * - `order` holds a list of entry indices for each lane. A list has at most 2 x capacity entries, and is sorted when a
 *   packet is filled.
 * - `index` is a hash table from key to entry + 1, with linear probing. The search for a key begins at bucket
 *   `(key x 0x9e3779b1 mod 2^32) >> (32 - log2(indexBuckets))`.
 *
 * `heap` holds the message bytes in order of arrival, with holes where entries were removed. When its end is reached,
 * it is compacted. So an allocation never fails for lack of a free block of the right size. Entries use at most three
 * quarters of the heap, so compaction moves at most three bytes per queued byte.
 */
export const QUEUE = {
  nextId: 64, // f64, starts again at 1 when the queue is empty
  heapBytes: 72,
  heapTop: 76,
  freeEntry: 80, // entry + 1, linked through next
  entryTop: 84,
  laneCount0: 88,
  laneCount1: 92,
  indexBuckets: 96, // power of two, >= 2 x capacity
  requestCapacity: 100, // also the number of output packets
  finishedCapacity: 104, // at least capacity + inItemCapacity, so that no call can overflow the list
  finishedCount: 108,
  inBytes: 112,
  outBytes: 116,
  inItemCapacity: 120,
  evictedCount: 124, // entries that were removed because the queue was full, since creation
  invalidatedCount: 128, // entries that newer ones with the same key have replaced, since creation
  transmittedCount: 132, // messages that were written into packets, since creation (wraps)
  oldestBlock: 136, // entry + 1 of the first block in the heap, 0 = none
  newestBlock: 140, // entry + 1 of the last block in the heap, 0 = none
  laneBytes0: 144, // sum of the message lengths of a lane
  laneBytes1: 148,
  userCredit: 152, // bytes that the user lane may use in the next packets
  laneListed0: 156, // length of the order list, including the places of removed entries
  laneListed1: 160,
  laneSorted0: 164, // this many entries of the list are in order; newer ones follow
  laneSorted1: 168,
  queuedCount: 172, // messages that were queued, since creation (wraps)
  requestsOffset: 192,
} as const;
/** A request to fill one packet: how many bytes of broadcasts it may take, and which message goes first. */
export const QUEUE_REQUEST = {
  leadOffset: 0, // relative to the section `in`: a message that goes first (ping, ack...)
  leadLength: 4, // 0 = none
  limit: 8, // bytes for broadcasts; each needs its length + 2
  flags: 12, // REQUEST_FLAG
  stride: 16,
} as const;
export const REQUEST_FLAG = {
  /** The receiver understands hearsay's rumor messages. Others get a plain user message. */
  extended: 1,
} as const;
/** The layout of the descriptor of a packet that fill() has built. A `length` of 0 means there is nothing to send. */
export const QUEUE_PACKET = { offset: 0, length: 4, parts: 8, reserved: 12, stride: 16 } as const;
export const QUEUE_ENTRY = {
  key: 0, // name id of the member that it is about; 0 = never replaced
  offset: 4, // relative heap offset
  length: 8,
  transmits: 12,
  id: 16, // f64
  token: 24, // given by the engine and reported when the entry leaves the queue; 0 = nobody waits
  prefix: 28, // u16: bytes of hearsay's header before the payload of a rumor, 0 for plain messages
  lane: 30, // u8: LANE
  state: 31, // u8: 0 free, 1 queued, 2 chosen for the current packet, 3 queued and not sorted yet
  next: 32, // entry + 1: in a free entry the next free one, else the next block in the heap
  previous: 36, // entry + 1 of the previous block in the heap
  stride: 40,
} as const;
/** An item handed to enqueue(). */
export const QUEUE_ITEM = {
  key: 0,
  offset: 4,
  length: 8,
  token: 12,
  prefix: 16,
  lane: 20,
  /** u16: the initial value of the message's transmit counter. */
  transmits: 22,
  stride: 24,
} as const;

/**
 * The layout of a Digest's arena, in order: header (64 bytes), sub-header (64 bytes), items, ranges, own cells, their
 * cells, names, slots, lookup.
 */
export const DIGEST = {
  key: 64, // four words: SipHash key of names and profiles
  salt: 80, // mixed into the state half of every item
  sum: 84, // two words, lower half first: sum of all items
  cellCapacity: 92,
  rangeCapacity: 96,
  nameCapacity: 100,
  lookupSize: 104, // power of two, >= 2 x nameCapacity
  unmatched: 108, // names without a row in the last match()
  rows: 112, // rows of the last hashed table, free ones included
  itemsOffset: 128,
} as const;
/**
 * The layout of a digest item, which is the 64-bit hash of one member row (see Digest in contract.ts). It has two u32
 * halves, `state` and `name`. If `state` is 0, the row is left out of comparisons. If `name` is 0, the row is free.
 *
 * Three other sections of the Digest's arena need no layout constant. An entry of `ranges` is a u64 sum. An entry of
 * `names` is an item's `name` half. An entry of `lookup` is a `name` half followed by u32 flags.
 */
export const DIGEST_ITEM = { state: 0, name: 4, stride: 8 } as const;
/**
 * A cell of a sketch (invertible Bloom lookup table): xor of items, xor of their checks, number of items mod
 * 256.
 */
export const DIGEST_CELL = { state: 0, name: 4, check: 8, count: 12, stride: 16 } as const;

/**
 * The layout of a Delta's arena, in order: header (64 bytes), sub-header (64 bytes), slots, out, columns, dictionary,
 * buckets.
 */
export const DELTA = {
  blockBytes: 64, // size of out
  dictionaryCapacity: 68, // power of two
  outLength: 72,
  dictionaryCount: 76,
  version: 80, // the SYNC_VERSION that encode() writes. Written by the engine
  slotsOffset: 128,
} as const;
/**
 * An entry in the dictionary of a delta block. It locates a string that later rows may refer to instead of repeating
 * it. When encoding, `offset` is relative to the `strings` column. When decoding, it is absolute in the codec's arena.
 */
export const DELTA_ENTRY = { offset: 0, length: 4, stride: 8 } as const;
export const DELTA_COLUMNS = 5;
/** The columns of a block. */
export const DELTA_COLUMN = { flags: 0, names: 1, numbers: 2, addresses: 3, strings: 4 } as const;
/**
 * Flags of a row in a block. The lowest two bits are its status. A row that is not alive has no other flags:
 * it has only name, status and incarnation, because nobody needs more of it.
 */
export const DELTA_FLAG = {
  status: 3,
  /**
   * Shares a bit with `status`. When both `start` and `ext` are set, the bit is not a status: the member is alive, and
   * its start time is encoded after its capability flags.
   */
  start: 1,
  ip16: 4,
  samePort: 8,
  ext: 16,
  /** The member's layers and versions are the same as in the previous alive row, and so are omitted. */
  sameAbilities: 32,
  sameMeta: 64,
  sameIp: 128,
} as const;
/**
 * Maximum number of bytes that one row can add to a column. Each column's buffer has this much beyond the block size.
 */
export const DELTA_ROW_BYTES_MAX = 1152;

/** Rounds up to the alignment of sections. */
export function align8(bytes: number): number {
  return (bytes + 7) & ~7;
}

/**
 * One record of a map's message (MapRecords). The values are indexes of 32-bit words. Fields that locate bytes hold
 * offsets into the message.
 */
export const MAP_RECORD = {
  writer: 0, // its number in the message, from 0 up in the order of first appearance
  writerAt: 1,
  writerBytes: 2,
  keyAt: 3,
  keyBytes: 4,
  valueAt: 5,
  valueBytes: 6,
  sequenceLow: 7,
  sequenceHigh: 8,
  timeLow: 9,
  timeHigh: 10,
  counter: 11,
  kind: 12,
  position: 13, // this and the fingerprint are written by hash()
  low: 14,
  high: 15,
  words: 16,
} as const;
/** The limits of a map record (MAP_RECORD), and the maximum number of records in one message. */
export const MAP_LIMIT = {
  records: 1024,
  keyBytes: 4096,
  writerBytes: 512,
  valueBytes: 1048576,
  counter: 65535,
} as const;
