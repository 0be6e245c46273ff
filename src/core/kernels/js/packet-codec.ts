import { MESSAGE, MESSAGES_MAX, NESTING_MAX, REJECT } from '../../wire/constants.ts';
import { crc32 } from '../../wire/crc.ts';
import { DEATH_HEADER_BYTES } from '../../wire/death-list.ts';
import { lzwCompress, lzwDecompress } from '../../wire/lzw.ts';
import { skipStructs } from '../../wire/stream-body.ts';
import { checkCount, WithSections } from '../arenas/header.ts';
import { type PacketCodecSections, packetCodecSections } from '../arenas/packet-codec.ts';
import type { Arena, PacketCodec } from '../contract.ts';
import { CODEC, PACKET, RECORD, RECORD_FLAG } from '../layout.ts';
import { RecordDecoder } from './record-decoder.ts';

/**
 * The TypeScript twin of native/kernels/packet_codec.hpp, and its specification.
 *
 * Unused records and unused scratch memory are always zero between calls. To keep them so, index() and indexState()
 * begin by zeroing what the previous call used. When a datagram is rejected, the memory that it used is zeroed at once,
 * so that the next datagram finds it clean.
 */
export class JsPacketCodec extends WithSections<PacketCodecSections> implements PacketCodec {
  readonly backend = 'js';
  arena!: Arena;
  u8!: Uint8Array;
  u32!: Uint32Array;
  private decoder!: RecordDecoder;

  private recordCount = 0;
  /** Upper limit of recordCount. */
  private recordLimit = 0;
  private skippedParts = 0;
  /** Index of the current datagram. */
  private packet = 0;

  /** Throws ERR_ARENA_INVALID when createPacketCodecArena() has not made `arena`. */
  constructor(arena: Arena) {
    super();
    this.setArena(arena);
  }

  setArena(arena: Arena): void {
    Object.assign(this, packetCodecSections(arena));
    this.arena = arena;
    this.u8 = new Uint8Array(arena);
    this.u32 = new Uint32Array(arena);
    this.decoder = new RecordDecoder(this.u8, this.u32, this.scratchOffset + this.scratchBytes);
  }

  index(count: number, first = 0): number {
    checkCount('count', count, 0, this.packetCapacity);
    checkCount('first', first, 0, count);
    this.begin();
    const { u32, decoder } = this;
    let next = first;
    for (; next < count; next++) {
      this.packet = next;
      const firstRecord = this.recordCount;
      this.recordLimit = Math.min(this.recordCapacity, firstRecord + MESSAGES_MAX);
      const firstScratch = decoder.scratchTop;
      const firstSkipped = this.skippedParts;
      const at = this.packetsOffset + next * PACKET.stride;
      const code = this.open(u32[(at + PACKET.offset) >>> 2] as number, u32[(at + PACKET.length) >>> 2] as number);
      if (code !== REJECT.none) {
        this.takeBack(firstRecord, firstScratch);
        this.skippedParts = firstSkipped;
        // The datagram may have failed only because earlier ones used up the records or the scratch. Do not reject it:
        // leave it for the next call, which starts with all the space.
        if (code === REJECT.oversized && (firstRecord > 0 || firstScratch > this.scratchOffset)) break;
      }
      u32[(at + PACKET.result) >>> 2] = -code;
      u32[(at + PACKET.firstRecord) >>> 2] = firstRecord;
      u32[(at + PACKET.recordCount) >>> 2] = this.recordCount - firstRecord;
    }
    u32[CODEC.packetsRead >>> 2] = next;
    return this.finish();
  }

  indexState(from: number, nodes: number): number {
    const { inboxOffset, inboxBytes, scratchOffset, recordCapacity } = this;
    checkCount('from', from, 0, inboxBytes);
    checkCount('nodes', nodes, 0, 0xffffffff);
    this.begin();
    this.packet = 0;
    this.recordLimit = recordCapacity;
    const top = Math.min(this.u32[CODEC.inboxTop >>> 2] as number, inboxBytes);
    let code: number = REJECT.none;
    if (nodes > recordCapacity) code = REJECT.oversized;
    else if (from > top) code = REJECT.truncated;
    const end = inboxOffset + top;
    let at = inboxOffset + from;
    for (let i = 0; i < nodes && code === REJECT.none; i++) {
      code = this.addRecord(MESSAGE.pushPull, at, end);
      at = this.decoder.pos;
      const record = this.recordsOffset + i * RECORD.stride;
      if (code === REJECT.none && this.u8[record + RECORD.flags] === RECORD_FLAG.refused) this.skippedParts++;
    }
    if (code !== REJECT.none) this.takeBack(0, scratchOffset);
    this.finish();
    return code === REJECT.none ? at - inboxOffset : -code;
  }

  skipStructs(source: Uint8Array, count: number, bytesMax: number): number {
    return skipStructs(source, count, bytesMax);
  }

  decompress(source: Uint8Array, out: Uint8Array): number {
    return lzwDecompress(source, out);
  }

  compress(source: Uint8Array, out: Uint8Array): number {
    const length = lzwCompress(source, out);
    return length < out.length ? length : -1;
  }

  /** Resets the codec for a new call, and zeroes the records and scratch memory that the previous call used. */
  private begin(): void {
    const { u8, u32 } = this;
    const { recordsOffset, recordCapacity, scratchOffset, scratchBytes } = this;
    const records = Math.min(u32[CODEC.recordCount >>> 2] as number, recordCapacity);
    u8.fill(0, recordsOffset, recordsOffset + records * RECORD.stride);
    const used = Math.min(u32[CODEC.scratchTop >>> 2] as number, scratchBytes);
    u8.fill(0, scratchOffset, scratchOffset + used);
    this.recordCount = 0;
    this.skippedParts = 0;
    this.decoder.scratchTop = scratchOffset;
  }

  private finish(): number {
    const { u32 } = this;
    u32[CODEC.recordCount >>> 2] = this.recordCount;
    u32[CODEC.scratchTop >>> 2] = this.decoder.scratchTop - this.scratchOffset;
    u32[CODEC.skippedParts >>> 2] = this.skippedParts;
    return this.recordCount;
  }

  private takeBack(firstRecord: number, firstScratch: number): void {
    const { u8, decoder } = this;
    const { recordsOffset } = this;
    u8.fill(0, recordsOffset + firstRecord * RECORD.stride, recordsOffset + this.recordCount * RECORD.stride);
    u8.fill(0, firstScratch, decoder.scratchTop);
    this.recordCount = firstRecord;
    decoder.scratchTop = firstScratch;
  }

  /** Reads one datagram: verifies its CRC, if it has one, and then decodes its messages. */
  private open(offset: number, length: number): number {
    const { inboxOffset, inboxBytes } = this;
    if (length === 0) return REJECT.empty;
    const end = offset + length;
    if (offset < inboxOffset || end > inboxOffset + inboxBytes) return REJECT.truncated;
    const { u8 } = this;
    if (length < 5 || u8[offset] !== MESSAGE.hasCrc) return this.dispatch(offset, end, 0, false);
    const expected =
      (((u8[offset + 1] as number) << 24) |
        ((u8[offset + 2] as number) << 16) |
        ((u8[offset + 3] as number) << 8) |
        (u8[offset + 4] as number)) >>>
      0;
    if (crc32(u8, offset + 5, end) !== expected) return REJECT.crcMismatch;
    return this.dispatch(offset + 5, end, 0, false);
  }

  /**
   * Reads one message with its type byte, at [at, end). `depth` is the number of compounds and compressed
   * messages around it.
   */
  private dispatch(at: number, end: number, depth: number, inCompound: boolean): number {
    if (at >= end) return REJECT.empty;
    const kind = this.u8[at] as number;
    switch (kind) {
      case MESSAGE.ping:
      case MESSAGE.indirectPing:
      case MESSAGE.ack:
      case MESSAGE.suspect:
      case MESSAGE.alive:
      case MESSAGE.dead:
      case MESSAGE.nack:
        return this.addRecord(kind, at + 1, end);
      case MESSAGE.user:
      case MESSAGE.rumor:
      case MESSAGE.layer:
        return this.addData(kind, at + 1, end);
      case MESSAGE.deaths:
        return this.addDeaths(at + 1, end);
      case MESSAGE.compound:
        return depth === NESTING_MAX ? REJECT.nestedTooDeep : this.openCompound(at + 1, end, depth + 1);
      case MESSAGE.compress:
        return depth === NESTING_MAX ? REJECT.nestedTooDeep : this.openCompress(at + 1, end, depth + 1, inCompound);
      default:
        if (!inCompound) return REJECT.unknownType;
        this.skippedParts++;
        return REJECT.none;
    }
  }

  private openCompound(at: number, end: number, depth: number): number {
    const { u8 } = this;
    if (at >= end) return REJECT.truncated;
    const count = u8[at] as number;
    let part = at + 1 + 2 * count;
    if (part > end) return REJECT.truncated;
    for (let i = 0; i < count; i++) {
      const entry = at + 1 + 2 * i;
      const length = ((u8[entry] as number) << 8) | (u8[entry + 1] as number);
      if (length > end - part) return REJECT.truncated;
      const code = this.dispatch(part, part + length, depth, true);
      if (code !== REJECT.none || u8[part] === MESSAGE.deaths) return code;
      part += length;
    }
    return REJECT.none;
  }

  private openCompress(at: number, end: number, depth: number, inCompound: boolean): number {
    const { u8, decoder } = this;
    const code = decoder.decode(MESSAGE.compress, at, end, 0);
    if (code !== REJECT.none) return code;
    if (decoder.algo !== 0) return REJECT.fieldInvalid;
    const start = decoder.scratchTop;
    const capacity = u8.subarray(start, this.scratchOffset + this.scratchBytes);
    const length = lzwDecompress(u8.subarray(decoder.bufOffset, decoder.bufOffset + decoder.bufLength), capacity);
    if (length < 0) {
      // The decoder does not say how much it wrote before it failed, so clear the most that it can have
      // written: a code has at least 9 bits, and writes at most one byte more than the code before it.
      const codes = Math.ceil((8 * decoder.bufLength) / 9);
      capacity.fill(0, 0, Math.min(capacity.length, (codes * (codes + 1)) / 2));
      return -length;
    }
    decoder.scratchTop = start + length;
    return this.dispatch(start, start + length, depth, inCompound);
  }

  /** Returns the offset of a zeroed record with kind and packet number, or -1 when there is no space. */
  private newRecord(kind: number): number {
    if (this.recordCount === this.recordLimit) return -1;
    const record = this.recordsOffset + this.recordCount++ * RECORD.stride;
    this.u8[record + RECORD.kind] = kind;
    this.u32[(record + RECORD.packet) >>> 2] = this.packet;
    return record;
  }

  private addRecord(kind: number, at: number, end: number): number {
    const record = this.newRecord(kind);
    return record < 0 ? REJECT.oversized : this.decoder.decode(kind, at, end, record);
  }

  /** Reads a list (wire/death-list.ts) into one record of a dead message per entry. */
  private addDeaths(start: number, end: number): number {
    const { u8, u32 } = this;
    for (let at = start; at < end; ) {
      if (end - at < DEATH_HEADER_BYTES) return REJECT.truncated;
      const name = at + DEATH_HEADER_BYTES;
      const from = name + (u8[at + 3] as number);
      const next = from + (u8[at + 4] as number);
      if (next > end) return REJECT.truncated;
      if (from === name || next === from) return REJECT.fieldInvalid;
      const record = this.newRecord(MESSAGE.dead);
      if (record < 0) return REJECT.oversized;
      u32[(record + RECORD.ext) >>> 2] = u8[at] as number;
      u32[(record + RECORD.number) >>> 2] = ((u8[at + 1] as number) << 8) | (u8[at + 2] as number);
      u32[(record + RECORD.nameOffset) >>> 2] = name;
      u32[(record + RECORD.nameLength) >>> 2] = from - name;
      u32[(record + RECORD.fromOffset) >>> 2] = from;
      u32[(record + RECORD.fromLength) >>> 2] = next - from;
      at = next;
    }
    return REJECT.none;
  }

  private addData(kind: number, at: number, end: number): number {
    const record = this.newRecord(kind);
    if (record < 0) return REJECT.oversized;
    this.u32[(record + RECORD.dataOffset) >>> 2] = at === end ? 0 : at;
    this.u32[(record + RECORD.dataLength) >>> 2] = end - at;
    return REJECT.none;
  }
}
