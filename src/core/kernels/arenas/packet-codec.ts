import type { Arena, PacketCodec } from '../contract.ts';
import { CODEC, HEADER, KERNEL_ID, PACKET, RECORD } from '../layout.ts';
import { allocateArena, checkArenaEnd, checkArenaHeader, checkCount, writeArenaHeader } from './header.ts';

/** Sizes of a packet codec. They are fixed until the arena is grown. */
export interface PacketCodecOptions {
  /** Maximum number of datagrams per index() call. */
  readonly packetCapacity: number;
  /** Maximum number of messages per index() call, or node states per indexState() call. */
  readonly recordCapacity: number;
  /** Bytes for received datagrams, or for one push/pull body. */
  readonly inboxBytes: number;
  /** Scratch space, bytes. It holds decompressed datagrams, and byte fields that a sender encoded as msgpack arrays. */
  readonly scratchBytes: number;
  /** Whether other threads may read the arena. Default false. */
  readonly shared?: boolean;
}

type Sizes = Omit<PacketCodecOptions, 'shared'>;

/** Absolute offsets of the sections. */
export interface PacketCodecSections extends Sizes {
  readonly packetsOffset: number;
  readonly recordsOffset: number;
  readonly inboxOffset: number;
  readonly scratchOffset: number;
  readonly byteLength: number;
}

/** Sizes of the codec for push/pull bodies. It starts small and grows with the bodies. */
export const STATE_CODEC_SIZES = {
  packetCapacity: 0,
  recordCapacity: 128,
  inboxBytes: 16 * 1024,
  scratchBytes: 4 * 1024,
} as const;
/** A push/pull codec that has grown beyond this size is shrunk after use. Most clusters stay below it. */
const STATE_CODEC_BYTES_MAX = 4 * 1024 * 1024;

/** Offsets are u32, and relative offsets are returned as i32. So an arena must stay below 2 GiB. */
const ARENA_BYTES_MAX = 0x7fffffff;

function sectionsOf(sizes: Sizes): PacketCodecSections {
  const { packetsOffset } = CODEC;
  const recordsOffset = packetsOffset + sizes.packetCapacity * PACKET.stride;
  const inboxOffset = recordsOffset + sizes.recordCapacity * RECORD.stride;
  const scratchOffset = Math.ceil((inboxOffset + sizes.inboxBytes) / 8) * 8;
  const byteLength = Math.ceil((scratchOffset + sizes.scratchBytes) / 8) * 8;
  return { ...sizes, packetsOffset, recordsOffset, inboxOffset, scratchOffset, byteLength };
}

/**
 * Makes an arena. Throws ERR_ARGUMENT_INVALID when a size is not a non-negative integer, or when the sum reaches 2 GiB.
 */
export function createPacketCodecArena(options: PacketCodecOptions): Arena {
  const { packetCapacity, recordCapacity, inboxBytes, scratchBytes } = options;
  checkCount('packetCapacity', packetCapacity, 0, ARENA_BYTES_MAX);
  checkCount('recordCapacity', recordCapacity, 0, ARENA_BYTES_MAX);
  checkCount('inboxBytes', inboxBytes, 0, ARENA_BYTES_MAX);
  checkCount('scratchBytes', scratchBytes, 0, ARENA_BYTES_MAX);
  const { byteLength } = sectionsOf(options);
  checkCount('bytes of the packet codec arena', byteLength, 0, ARENA_BYTES_MAX);
  const arena = allocateArena(byteLength, options.shared === true);
  writeArenaHeader(arena, KERNEL_ID.packetCodec, packetCapacity);
  const u32 = new Uint32Array(arena, 0, CODEC.packetsOffset >>> 2);
  u32[CODEC.recordCapacity >>> 2] = recordCapacity;
  u32[CODEC.inboxBytes >>> 2] = inboxBytes;
  u32[CODEC.scratchBytes >>> 2] = scratchBytes;
  return arena;
}

/** Sections of an existing arena. Throws ERR_ARENA_INVALID when it is not a packet codec, or too short. */
export function packetCodecSections(arena: Arena): PacketCodecSections {
  checkArenaHeader(arena, KERNEL_ID.packetCodec, 'packet codec');
  checkArenaEnd(arena, CODEC.packetsOffset, 'packet codec');
  const u32 = new Uint32Array(arena, 0, CODEC.packetsOffset >>> 2);
  const word = (offset: number): number => u32[offset >>> 2] as number;
  const sections = sectionsOf({
    packetCapacity: word(HEADER.capacity),
    recordCapacity: word(CODEC.recordCapacity),
    inboxBytes: word(CODEC.inboxBytes),
    scratchBytes: word(CODEC.scratchBytes),
  });
  checkArenaEnd(arena, sections.byteLength, 'packet codec');
  return sections;
}

/**
 * Makes a larger arena with the received data of `arena`: inbox and packet descriptors. Records and scratch
 * start empty, because the caller will index again. Sizes that are omitted or smaller than before stay as
 * they are.
 */
export function grownPacketCodecArena(arena: Arena, wanted: Partial<PacketCodecOptions>): Arena {
  const old = packetCodecSections(arena);
  const larger = createPacketCodecArena({
    packetCapacity: Math.max(old.packetCapacity, wanted.packetCapacity ?? 0),
    recordCapacity: Math.max(old.recordCapacity, wanted.recordCapacity ?? 0),
    inboxBytes: Math.max(old.inboxBytes, wanted.inboxBytes ?? 0),
    scratchBytes: Math.max(old.scratchBytes, wanted.scratchBytes ?? 0),
    shared: wanted.shared ?? arena instanceof SharedArrayBuffer,
  });
  const now = packetCodecSections(larger);
  const from = new Uint8Array(arena);
  const to = new Uint8Array(larger);
  to.set(from.subarray(old.inboxOffset, old.inboxOffset + old.inboxBytes), now.inboxOffset);
  to.set(from.subarray(old.packetsOffset, old.recordsOffset), now.packetsOffset);
  const fromWords = new Uint32Array(arena);
  const toWords = new Uint32Array(larger);
  toWords[CODEC.inboxTop >>> 2] = fromWords[CODEC.inboxTop >>> 2] as number;
  for (let i = 0; i < old.packetCapacity; i++) {
    const packet = now.packetsOffset + i * PACKET.stride;
    const offset = toWords[(packet + PACKET.offset) >>> 2] as number;
    // Move the descriptor's offset to the new inbox, unless it is 0, which marks an unused descriptor. Then clear the
    // results of an earlier index(), which are no longer valid.
    if (offset !== 0) toWords[(packet + PACKET.offset) >>> 2] = offset - old.inboxOffset + now.inboxOffset;
    toWords[(packet + PACKET.result) >>> 2] = 0;
    toWords[(packet + PACKET.firstRecord) >>> 2] = 0;
    toWords[(packet + PACKET.recordCount) >>> 2] = 0;
  }
  return larger;
}

/** Call this after a delta push-pull. It shrinks the codec when one very large body has made it grow. */
export function shrinkStateCodec(codec: PacketCodec): void {
  if (codec.arena.byteLength <= STATE_CODEC_BYTES_MAX) return;
  codec.setArena(createPacketCodecArena({ ...STATE_CODEC_SIZES, shared: codec.arena instanceof SharedArrayBuffer }));
}
