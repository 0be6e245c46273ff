import { isStartField, readStart } from '../../kernels/arenas/profile.ts';
import type { PacketCodec } from '../../kernels/contract.ts';
import { RECORD, RECORD_FLAG } from '../../kernels/layout.ts';
import type { Address } from '../../util/address.ts';
import { HASH_START, mixBits } from '../../util/hash.ts';
import { announcesStart } from '../../wire/capabilities.ts';
import { MESSAGE, START_BYTES, STATUS } from '../../wire/constants.ts';
import type { AliveParts } from '../../wire/messages.ts';

const NO_BYTES = new Uint8Array(0);
const VSN_BYTES = 6;

/**
 * Reads the records of a codec, one at a time. This is the only place where the engine depends on the layout of a
 * record. One view object is repositioned for each record, so reading creates no objects. Returned bytes are views,
 * valid until the codec is used again.
 */
export class RecordView implements AliveParts {
  #u8!: Uint8Array;
  #u32!: Uint32Array;
  #at = 0;

  /** Moves the view to a record. */
  of(codec: PacketCodec, index: number): this {
    this.#u8 = codec.u8;
    this.#u32 = codec.u32;
    this.#at = codec.recordsOffset + index * RECORD.stride;
    return this;
  }

  /** Type of the message; MESSAGE.pushPull for an entry in a list of members. */
  get kind(): number {
    return this.#u8[this.#at + RECORD.kind] as number;
  }
  /** Index of the datagram that contained it. */
  get packet(): number {
    return this.#word(RECORD.packet);
  }
  /** The incarnation in a record about a member, or the sequence number in a ping or its answer. */
  get number(): number {
    return this.#word(RECORD.number);
  }
  /** STATUS of an entry in a list of members. */
  get status(): number {
    return this.#u8[this.#at + RECORD.status] as number;
  }
  get ext(): number {
    return this.#word(RECORD.ext);
  }
  get layers(): number {
    return this.#word(RECORD.layers);
  }
  get name(): Uint8Array {
    return this.#span(RECORD.nameOffset);
  }
  /** A 53-bit hash of the name. Two names practically never have the same hash. */
  get nameKey(): number {
    const end = this.nodeAt + this.nodeLength;
    let high = HASH_START;
    let low = this.nodeLength;
    for (let i = this.nodeAt; i < end; i++) {
      const byte = this.#u8[i] as number;
      high = Math.imul(high ^ byte, 0x01000193);
      low = Math.imul(low + byte + 1, 0x9e3779b1) ^ (low >>> 15);
    }
    return (mixBits(high) >>> 11) * 2 ** 32 + mixBits(low);
  }
  /** The accuser's name in a suspect or dead message, or the sender's name in a ping or indirect ping. */
  get from(): Uint8Array {
    return this.#span(RECORD.fromOffset);
  }
  get fromAt(): number {
    return this.#word(RECORD.fromOffset);
  }
  get fromLength(): number {
    return this.#word(RECORD.fromOffset + 4);
  }
  get ip(): Uint8Array {
    return this.#span(RECORD.ipOffset);
  }
  /** Metadata, a payload, or the body of a message that the engine does not read. */
  get data(): Uint8Array {
    return this.#span(RECORD.dataOffset);
  }
  /** Offset of the data in the codec; 0 when there is none. */
  get dataOffset(): number {
    return this.#word(RECORD.dataOffset);
  }
  get dataLength(): number {
    return this.#word(RECORD.dataLength);
  }
  /** The port in the record; 0 stands for the default port. */
  get port(): number {
    return this.#port(RECORD.port);
  }
  /** The received version bytes, at most six. */
  get vsn(): Uint8Array {
    return this.#u8.subarray(this.vsnAt, this.vsnAt + this.vsnLength);
  }
  get wantsNack(): boolean {
    return this.#u8[this.#at + RECORD.nack] !== 0;
  }
  /** True for a heartbeat whose sender vouches for its successor. */
  get isWatching(): boolean {
    return this.#u8[this.#at + RECORD.nack] !== 0;
  }
  get isRefused(): boolean {
    return ((this.#u8[this.#at + RECORD.flags] as number) & RECORD_FLAG.refused) !== 0;
  }

  /** True when the record has this name. Faster than comparing with the `name` property, which creates a view. */
  isNamed(name: Uint8Array): boolean {
    return this.#equals(RECORD.nameOffset, name);
  }
  /** True when `from` has these bytes. */
  isFrom(name: Uint8Array): boolean {
    return this.#equals(RECORD.fromOffset, name);
  }

  // The buffer, and the offsets and lengths of an alive message's fields in it. encodeAliveAgain() reads these getters.
  get bytes(): Uint8Array {
    return this.#u8;
  }
  get addrAt(): number {
    return this.#word(RECORD.ipOffset);
  }
  get addrLength(): number {
    return this.#word(RECORD.ipOffset + 4);
  }
  get metaAt(): number {
    return this.#word(RECORD.dataOffset);
  }
  get metaLength(): number {
    return this.#word(RECORD.dataOffset + 4);
  }
  get nodeAt(): number {
    return this.#word(RECORD.nameOffset);
  }
  get nodeLength(): number {
    return this.#word(RECORD.nameOffset + 4);
  }
  get startFieldLength(): number {
    const { fromLength } = this;
    return announcesStart(this.layers) && isStartField(this.bytes, this.fromAt, fromLength, this.nodeLength)
      ? fromLength
      : 0;
  }
  /** 0 when the record has no start time. */
  get startedMs(): number {
    const length = this.startFieldLength;
    return length === 0 ? 0 : readStart(this.bytes, this.fromAt + length - START_BYTES);
  }
  get vsnAt(): number {
    return this.#at + RECORD.vsn;
  }
  get vsnLength(): number {
    return Math.min(VSN_BYTES, this.#u8[this.#at + RECORD.vsnLength] as number);
  }

  /** The address of the member in this record. */
  address(defaultPort: number): Address {
    const port = this.port;
    return { ip: this.ip.slice(), port: port === 0 ? defaultPort : port };
  }

  /** The reply address that the sender gave, if any. */
  source(): Address | undefined {
    const length = this.#u8[this.#at + RECORD.sourceIpLength] as number;
    const port = this.#port(RECORD.sourcePort);
    if (length === 0 || port === 0) return undefined;
    const offset = this.#word(RECORD.sourceIpOffset);
    return { ip: this.#u8.slice(offset, offset + length), port };
  }

  /** True when the reply address in the record equals this address, and its IP has the same length. */
  hasSource({ ip, port }: Address): boolean {
    const length = this.#u8[this.#at + RECORD.sourceIpLength] as number;
    if (length === 0 || length !== ip.length || port !== this.#port(RECORD.sourcePort)) return false;
    const offset = this.#word(RECORD.sourceIpOffset);
    for (let i = 0; i < length; i++) if (this.#u8[offset + i] !== ip[i]) return false;
    return true;
  }

  /** Makes the member table skip this record. */
  refuse(): void {
    this.#u8[this.#at + RECORD.flags] = (this.#u8[this.#at + RECORD.flags] as number) | RECORD_FLAG.refused;
  }

  forgetPort(): void {
    this.#u8[this.#at + RECORD.port] = 0;
    this.#u8[this.#at + RECORD.port + 1] = 0;
  }

  /** Removes capability flags and layers from the record, as if a memberlist member had forwarded it. */
  forgetExtensions(): void {
    this.#u32[(this.#at + RECORD.ext) >>> 2] = 0;
    this.#u32[(this.#at + RECORD.layers) >>> 2] = 0;
  }

  #port(field: number): number {
    return (this.#u8[this.#at + field] as number) | ((this.#u8[this.#at + field + 1] as number) << 8);
  }
  #word(field: number): number {
    return this.#u32[(this.#at + field) >>> 2] as number;
  }
  #equals(field: number, bytes: Uint8Array): boolean {
    const word = (this.#at + field) >>> 2;
    if (this.#u32[word + 1] !== bytes.length) return false;
    const offset = this.#u32[word] as number;
    for (let i = 0; i < bytes.length; i++) if (this.#u8[offset + i] !== bytes[i]) return false;
    return true;
  }
  #span(field: number): Uint8Array {
    const word = (this.#at + field) >>> 2;
    const length = this.#u32[word + 1] as number;
    if (length === 0) return NO_BYTES;
    const offset = this.#u32[word] as number;
    return this.#u8.subarray(offset, offset + length);
  }
}

const RECORDS = new RecordView();

/**
 * The first of the records [first, end) with this name, or `end`. It is made for long lists: an inline check rejects
 * most records without a call.
 */
export function nextNamed(codec: PacketCodec, first: number, end: number, name: Uint8Array): number {
  const { recordsOffset, u8, u32 } = codec;
  const { length } = name;
  const last = name[length - 1];
  for (let i = first; i < end; i++) {
    const word = (recordsOffset + i * RECORD.stride + RECORD.nameOffset) >>> 2;
    if (u32[word + 1] !== length || u8[(u32[word] as number) + length - 1] !== last) continue;
    if (RECORDS.of(codec, i).isNamed(name)) return i;
  }
  return end;
}

/** The first of the node states [first, end) that is suspect or dead, or `end`. */
export function nextAccused({ recordsOffset, u8 }: PacketCodec, first: number, end: number): number {
  for (let i = first; i < end; i++) {
    const status = u8[recordsOffset + i * RECORD.stride + RECORD.status];
    if (status === STATUS.suspect || status === STATUS.dead) return i;
  }
  return end;
}

/**
 * Strips the capability flags and layers from these records. A node with `extensions` off calls this, so that it
 * forwards only what memberlist would.
 */
export function forgetExtensions(codec: PacketCodec, first: number, count: number): void {
  for (let i = first; i < first + count; i++) {
    const record = RECORDS.of(codec, i);
    const { kind } = record;
    if (kind >= MESSAGE.suspect && kind <= MESSAGE.pushPull) record.forgetExtensions();
  }
}
