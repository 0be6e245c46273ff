import { bytesOf } from '../../util/bytes.ts';
import {
  DIGEST_KEY,
  EXT_KEY,
  LAYERS_KEY,
  MESSAGE,
  META_BYTES_MAX,
  NAME_BYTES_MAX,
  REJECT,
  START_KEY,
  STATUS,
  WATCHING_KEY,
} from '../../wire/constants.ts';
import { MsgpackReader, STRUCT } from '../../wire/msgpack.ts';
import { STATUS_UNKNOWN } from '../contract.ts';
import { RECORD, RECORD_FLAG } from '../layout.ts';

/** The ids of the fields that a message body can have. */

const FIELD = {
  unknown: 0,
  node: 1,
  name: 2,
  seqNo: 3,
  incarnation: 4,
  from: 5,
  sourceNode: 6,
  sourceAddr: 7,
  sourcePort: 8,
  addr: 9,
  target: 10,
  port: 11,
  meta: 12,
  payload: 13,
  vsn: 14,
  state: 15,
  nack: 16,
  ext: 17,
  algo: 18,
  buf: 19,
  layers: 20,
  start: 21,
  digest: 22,
  watching: 23,
} as const;

/** The fields of each kind in declaration order, which is the order of the list form (§3.2). */
const ORDER: (readonly number[] | undefined)[] = [];
const SUSPICION = [FIELD.incarnation, FIELD.node, FIELD.from];
ORDER[MESSAGE.ping] = [FIELD.seqNo, FIELD.node, FIELD.sourceAddr, FIELD.sourcePort, FIELD.sourceNode];
ORDER[MESSAGE.indirectPing] = [
  FIELD.seqNo,
  FIELD.target,
  FIELD.port,
  FIELD.node,
  FIELD.nack,
  FIELD.sourceAddr,
  FIELD.sourcePort,
  FIELD.sourceNode,
];
ORDER[MESSAGE.ack] = [FIELD.seqNo, FIELD.payload];
ORDER[MESSAGE.suspect] = SUSPICION;
ORDER[MESSAGE.alive] = [FIELD.incarnation, FIELD.node, FIELD.addr, FIELD.port, FIELD.meta, FIELD.vsn];
ORDER[MESSAGE.dead] = SUSPICION;
// A node state (one member in a push/pull) has no message type of its own, so it uses that of the push/pull.
ORDER[MESSAGE.pushPull] = [FIELD.name, FIELD.addr, FIELD.port, FIELD.meta, FIELD.incarnation, FIELD.state, FIELD.vsn];
ORDER[MESSAGE.compress] = [FIELD.algo, FIELD.buf];
ORDER[MESSAGE.nack] = [FIELD.seqNo];

const KINDS = MESSAGE.nack + 1;
/**
 * For each kind of message, a bit mask of its fields: bit f is set when that kind has the FIELD with value f. Every
 * kind except `compress` has capability flags. Only `alive` and `pushPull`, which describe a member, have layers and a
 * start time.
 */
const FIELDS_OF = new Uint32Array(KINDS);
for (let kind = 0; kind < KINDS; kind++) {
  const order = ORDER[kind];
  if (!order) continue;
  let mask = kind === MESSAGE.compress ? 0 : 1 << FIELD.ext;
  if (kind === MESSAGE.alive || kind === MESSAGE.pushPull) mask |= (1 << FIELD.layers) | (1 << FIELD.start);
  if (kind === MESSAGE.ping) mask |= (1 << FIELD.digest) | (1 << FIELD.watching);
  for (const field of order) mask |= 1 << field;
  FIELDS_OF[kind] = mask;
}

/** A key of four letters as one big-endian word. */
function word(key: string): number {
  const bytes = bytesOf(key);
  return (
    ((bytes[0] as number) << 24) | ((bytes[1] as number) << 16) | ((bytes[2] as number) << 8) | (bytes[3] as number)
  );
}
const NODE = word('Node');
const NAME = word('Name');
const FROM = word('From');
const ADDR = word('Addr');
const PORT = word('Port');
const META = word('Meta');
const NACK = word('Nack');
const ALGO = word('Algo');
const KEY_EXT = bytesOf(EXT_KEY);
const KEY_LAYERS = bytesOf(LAYERS_KEY);
const KEY_START = bytesOf(START_KEY);
const KEY_DIGEST = bytesOf(DIGEST_KEY);
const KEY_WATCHING = bytesOf(WATCHING_KEY);
const KEY_VSN = bytesOf('Vsn');
const KEY_BUF = bytesOf('Buf');
const KEY_SEQ_NO = bytesOf('SeqNo');
const KEY_STATE = bytesOf('State');
const KEY_TARGET = bytesOf('Target');
const KEY_PAYLOAD = bytesOf('Payload');
const KEY_SOURCE_ADDR = bytesOf('SourceAddr');
const KEY_SOURCE_PORT = bytesOf('SourcePort');
const KEY_SOURCE_NODE = bytesOf('SourceNode');
const KEY_INCARNATION = bytesOf('Incarnation');

const U16_MAX = 0xffff;
const U32_MAX = 0xffffffff;
const VSN_BYTES = 6;

/**
 * Reads one msgpack body (protocol §4.2) into one record of the codec's arena.
 * `native/kernels/record_decoder.hpp` does the same: both fail at the same byte with the same code.
 */
export class RecordDecoder {
  /**
   * The absolute offset at which the used part of the scratch area ends. Byte fields that arrive as msgpack arrays are
   * unpacked into that area.
   */
  scratchTop = 0;
  /** Where the last body ended. */
  pos = 0;
  /** Set when the body of a compress message was read: its algorithm, and the position of its compressed bytes. */
  algo = 0;
  bufOffset = 0;
  bufLength = 0;

  private u8: Uint8Array;
  private u32: Uint32Array;
  private scratchEnd = 0;
  private readonly reader = new MsgpackReader();

  constructor(u8: Uint8Array, u32: Uint32Array, scratchEnd: number) {
    this.u8 = u8;
    this.u32 = u32;
    this.scratchEnd = scratchEnd;
  }

  /**
   * Reads the body of a message of `kind` at [at, end) into the record at `record` (absolute offset). The
   * record must be zero except for kind and packet number. Returns 0 or a REJECT code; then the record
   * contains garbage.
   */
  decode(kind: number, at: number, end: number, record: number): number {
    this.algo = 0;
    this.bufOffset = 0;
    this.bufLength = 0;
    const { reader } = this;
    reader.reset(this.u8, at, end);
    if (!reader.openStruct()) return reader.status;
    const { entries } = reader;
    if (reader.structKind === STRUCT.map) {
      const fields = FIELDS_OF[kind] as number;
      for (let i = 0; i < entries; i++) {
        const field = this.readKey();
        if ((fields >>> field) & 1) this.readField(field, record);
        else reader.skip();
        if (reader.status !== REJECT.none) return reader.status;
      }
    } else {
      const order = ORDER[kind] as readonly number[];
      for (let i = 0; i < entries; i++) {
        if (i < order.length) this.readField(order[i] as number, record);
        else reader.skip();
        if (reader.status !== REJECT.none) return reader.status;
      }
    }
    this.pos = reader.pos;
    return this.check(kind, record);
  }

  /** Reads the next map key and returns its field. */
  private readKey(): number {
    const { reader } = this;
    const at = reader.pos;
    // Fast path for a key that is a short raw string, as most are. The generic reader handles all other forms.
    const head = at < reader.end ? (this.u8[at] as number) : 0;
    const next = at + 1 + (head & 31);
    if ((head & 0xe0) === 0xa0 && next <= reader.end) {
      reader.pos = next;
      return this.fieldAt(at + 1, head & 31);
    }
    reader.readText();
    return this.fieldAt(reader.start, reader.length);
  }

  /** The field for the key of `length` bytes at `at`. */
  private fieldAt(at: number, length: number): number {
    const { u8 } = this;
    switch (length) {
      case 2:
        if (u8[at + 1] === KEY_DIGEST[1]) return this.keyIs(KEY_DIGEST, at, FIELD.digest);
        if (u8[at + 1] === KEY_WATCHING[1]) return this.keyIs(KEY_WATCHING, at, FIELD.watching);
        if (u8[at + 1] === KEY_START[1]) return this.keyIs(KEY_START, at, FIELD.start);
        return u8[at + 1] === KEY_EXT[1]
          ? this.keyIs(KEY_EXT, at, FIELD.ext)
          : this.keyIs(KEY_LAYERS, at, FIELD.layers);
      case 3:
        return u8[at] === KEY_VSN[0] ? this.keyIs(KEY_VSN, at, FIELD.vsn) : this.keyIs(KEY_BUF, at, FIELD.buf);
      case 4: {
        const key =
          ((u8[at] as number) << 24) |
          ((u8[at + 1] as number) << 16) |
          ((u8[at + 2] as number) << 8) |
          (u8[at + 3] as number);
        switch (key) {
          case NODE:
            return FIELD.node;
          case NAME:
            return FIELD.name;
          case FROM:
            return FIELD.from;
          case ADDR:
            return FIELD.addr;
          case PORT:
            return FIELD.port;
          case META:
            return FIELD.meta;
          case NACK:
            return FIELD.nack;
          case ALGO:
            return FIELD.algo;
          default:
            return FIELD.unknown;
        }
      }
      case 5:
        return u8[at + 1] === KEY_SEQ_NO[1]
          ? this.keyIs(KEY_SEQ_NO, at, FIELD.seqNo)
          : this.keyIs(KEY_STATE, at, FIELD.state);
      case 6:
        return this.keyIs(KEY_TARGET, at, FIELD.target);
      case 7:
        return this.keyIs(KEY_PAYLOAD, at, FIELD.payload);
      case 10:
        if (u8[at + 6] === KEY_SOURCE_ADDR[6]) return this.keyIs(KEY_SOURCE_ADDR, at, FIELD.sourceAddr);
        return u8[at + 6] === KEY_SOURCE_PORT[6]
          ? this.keyIs(KEY_SOURCE_PORT, at, FIELD.sourcePort)
          : this.keyIs(KEY_SOURCE_NODE, at, FIELD.sourceNode);
      case 11:
        return this.keyIs(KEY_INCARNATION, at, FIELD.incarnation);
      default:
        return FIELD.unknown;
    }
  }

  private keyIs(key: Uint8Array, at: number, field: number): number {
    const { u8 } = this;
    for (let i = 0; i < key.length; i++) if (u8[at + i] !== key[i]) return FIELD.unknown;
    return field;
  }

  private readField(field: number, record: number): void {
    const { reader, u8, u32 } = this;
    switch (field) {
      case FIELD.node:
      case FIELD.name:
        this.readText(record + RECORD.nameOffset);
        break;
      case FIELD.from:
      case FIELD.sourceNode:
      case FIELD.start:
        this.readText(record + RECORD.fromOffset);
        break;
      case FIELD.seqNo:
      case FIELD.incarnation:
        u32[(record + RECORD.number) >>> 2] = this.readUint(U32_MAX);
        break;
      case FIELD.addr:
      case FIELD.target:
        this.readBytes(record + RECORD.ipOffset);
        break;
      case FIELD.port:
        this.setU16(record + RECORD.port, this.readUint(U16_MAX));
        break;
      case FIELD.sourcePort:
        this.setU16(record + RECORD.sourcePort, this.readUint(U16_MAX));
        break;
      case FIELD.sourceAddr:
        this.readSourceAddr(record);
        break;
      case FIELD.meta:
      case FIELD.payload:
      case FIELD.digest:
        this.readBytes(record + RECORD.dataOffset);
        break;
      case FIELD.vsn:
        this.readVsn(record);
        break;
      case FIELD.state: {
        const state = reader.readMachineInt();
        u8[record + RECORD.status] = state >= STATUS.alive && state <= STATUS.left ? state : STATUS_UNKNOWN;
        break;
      }
      case FIELD.nack:
      case FIELD.watching:
        u8[record + RECORD.nack] = reader.readBool() ? 1 : 0;
        break;
      case FIELD.ext:
        u32[(record + RECORD.ext) >>> 2] = this.readUint(U32_MAX);
        break;
      case FIELD.layers:
        u32[(record + RECORD.layers) >>> 2] = this.readUint(U32_MAX);
        break;
      case FIELD.algo:
        this.algo = reader.readUint(255);
        break;
      default:
        // FIELD.buf
        if (this.takeBytes()) {
          this.bufOffset = this.spanOffset;
          this.bufLength = reader.length;
        }
    }
  }

  /** Offset of the bytes that takeBytes has found. Their length is reader.length. */
  private spanOffset = 0;

  /**
   * Reads a byte field, and sets `spanOffset` to its bytes. If the field is encoded as a msgpack array, the bytes are
   * first unpacked into the scratch area. Returns false on failure.
   */
  private takeBytes(): boolean {
    const { reader } = this;
    const listed = this.isList(reader.pos, reader.end);
    if (!reader.readBytes()) return false;
    this.spanOffset = reader.start;
    if (!listed) return true;
    if (reader.length > this.scratchEnd - this.scratchTop) {
      reader.fail(REJECT.oversized);
      return false;
    }
    reader.copyBytes(this.u8, this.scratchTop);
    this.spanOffset = this.scratchTop;
    this.scratchTop += reader.length;
    return true;
  }

  private isList(at: number, end: number): boolean {
    if (at >= end) return false;
    const head = this.u8[at] as number;
    return (head >= 0x90 && head <= 0x9f) || head === 0xdc || head === 0xdd;
  }

  private readText(span: number): void {
    if (this.takeShortRaw(span)) return;
    if (this.reader.readText()) this.setSpan(span, this.reader.start, this.reader.length);
  }

  private readBytes(span: number): void {
    if (this.takeShortRaw(span)) return;
    if (this.takeBytes()) this.setSpan(span, this.spanOffset, this.reader.length);
  }

  /**
   * A fast path for a msgpack fixstr (up to 31 bytes), the usual encoding of names, addresses and short metadata.
   * Returns false, without consuming anything, for any other encoding.
   */
  private takeShortRaw(span: number): boolean {
    const { reader } = this;
    const at = reader.pos;
    const head = at < reader.end ? (this.u8[at] as number) : 0;
    const next = at + 1 + (head & 31);
    if ((head & 0xe0) !== 0xa0 || next > reader.end) return false;
    reader.pos = next;
    this.setSpan(span, at + 1, head & 31);
    return true;
  }

  /**
   * Reads an integer in any form. The two usual forms, fixint (up to 127) and uint16, are decoded without the generic
   * reader.
   */
  private readUint(max: number): number {
    const { reader, u8 } = this;
    const at = reader.pos;
    const head = at < reader.end ? (u8[at] as number) : 0xc0;
    if (head < 0x80) {
      reader.pos = at + 1;
      return head;
    }
    if (head === 0xcd && at + 3 <= reader.end) {
      reader.pos = at + 3;
      return ((u8[at + 1] as number) << 8) | (u8[at + 2] as number);
    }
    return reader.readUint(max);
  }

  private setSpan(span: number, offset: number, length: number): void {
    this.u32[span >>> 2] = length === 0 ? 0 : offset;
    this.u32[(span >>> 2) + 1] = length;
  }

  private setU16(at: number, value: number): void {
    this.u8[at] = value & 255;
    this.u8[at + 1] = value >>> 8;
  }

  private readSourceAddr(record: number): void {
    if (!this.takeBytes()) return;
    const { length } = this.reader;
    this.u32[(record + RECORD.sourceIpOffset) >>> 2] = length === 0 ? 0 : this.spanOffset;
    // Clamp the length to fit its one-byte field. This is safe, because check() refuses an address of 255 bytes.
    this.u8[record + RECORD.sourceIpLength] = Math.min(length, 255);
  }

  private readVsn(record: number): void {
    if (!this.takeBytes()) return;
    const { u8 } = this;
    const { length } = this.reader;
    for (let i = 0; i < VSN_BYTES; i++) {
      u8[record + RECORD.vsn + i] = i < length ? (u8[this.spanOffset + i] as number) : 0;
    }
    u8[record + RECORD.vsnLength] = Math.min(length, 255);
  }

  /** Checks the limits of all the fields of a complete record. */
  private check(kind: number, record: number): number {
    if (kind === MESSAGE.compress) return REJECT.none;
    const { u8, u32 } = this;
    const nameLength = u32[(record + RECORD.nameLength) >>> 2] as number;
    if (kind === MESSAGE.pushPull) {
      // A single bad node state is skipped, so that we do not lose everything else that the other side knows.
      // A member that is not alive may have no address, because the other side may never have learned it.
      const mayLack = u8[record + RECORD.status] !== STATUS.alive;
      const isFit =
        nameLength > 0 && nameLength <= NAME_BYTES_MAX && this.addressIs(record, mayLack) && this.metaFits(record);
      if (!isFit) u8[record + RECORD.flags] = RECORD_FLAG.refused;
      return REJECT.none;
    }
    if (nameLength > NAME_BYTES_MAX) return REJECT.fieldInvalid;
    if ((u32[(record + RECORD.fromLength) >>> 2] as number) > NAME_BYTES_MAX) return REJECT.fieldInvalid;
    const sourceIpLength = u8[record + RECORD.sourceIpLength] as number;
    if (sourceIpLength !== 0 && sourceIpLength !== 4 && sourceIpLength !== 16) return REJECT.fieldInvalid;
    switch (kind) {
      case MESSAGE.suspect:
      case MESSAGE.dead:
        return nameLength === 0 ? REJECT.fieldInvalid : REJECT.none;
      case MESSAGE.alive:
        return nameLength === 0 || !this.addressIs(record, false) || !this.metaFits(record)
          ? REJECT.fieldInvalid
          : REJECT.none;
      case MESSAGE.indirectPing:
        return this.addressIs(record, false) ? REJECT.none : REJECT.fieldInvalid;
      default:
        return REJECT.none;
    }
  }

  private addressIs(record: number, mayLack: boolean): boolean {
    const length = this.u32[(record + RECORD.ipLength) >>> 2] as number;
    return length === 4 || length === 16 || (mayLack && length === 0);
  }

  private metaFits(record: number): boolean {
    return (this.u32[(record + RECORD.dataLength) >>> 2] as number) <= META_BYTES_MAX;
  }
}
