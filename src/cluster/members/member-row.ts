import { metaAt, metaEnd, offersLength, startOf } from '../../core/kernels/arenas/profile.ts';
import { PROFILE } from '../../core/kernels/contract.ts';
import { ROW_COPY } from '../../core/kernels/layout.ts';
import type { MemberInfo } from '../../core/protocol/base/types.ts';
import type { Address } from '../../core/util/address.ts';
import { textOf } from '../../core/util/bytes.ts';
import { announcesMaps, forwardsOffers, repairsItself } from '../../core/wire/capabilities.ts';
import { EVIDENCE, EXT, type Status } from '../../core/wire/constants.ts';

const NO_META = new Uint8Array(0);
const VERSION_BYTES = 6;
/**
 * The first byte of a UTF-8 byte order mark. This file normally decodes names with Buffer, which keeps such a mark. All
 * other code uses textOf(), which removes it. To get the same name everywhere, this file also uses textOf() for a name
 * that starts with this byte.
 */
const BOM_BYTE = 0xef;

/** The most recently decoded version bytes. Most members of a cluster have the same ones, so they share one array. */
let lastVersions = { low: 0, high: -1, list: [] as readonly number[] };

/** Returns a Buffer view of copied rows. A Buffer decodes strings several times faster than TextDecoder. */
export function bytesOfCopies(words: Int32Array): Buffer {
  return Buffer.from(words.buffer, words.byteOffset, words.byteLength);
}

/**
 * A member at one moment: a view of a copy of its table row (layout ROW_COPY). It decodes a field only when that field
 * is read.
 *
 * The fields use `declare`, so that no field initializers are emitted. During a join this code is not optimised yet,
 * and the initializers would take as long as the assignments.
 */
export class MemberRow implements MemberInfo {
  declare words: Int32Array;
  declare bytes: Buffer;
  declare at: number;
  /** The public Member for this row, cached once it has been created. */
  declare member: object | undefined;
  declare private decodedName: string | undefined;

  /** `bytes` must be a view of the same memory as `words` (see bytesOfCopies()). `at` is the row's index in `words`. */
  constructor(words: Int32Array, bytes: Buffer, at: number) {
    this.words = words;
    this.bytes = bytes;
    this.at = at;
    this.member = undefined;
    this.decodedName = undefined;
  }

  get name(): string {
    if (this.decodedName !== undefined) return this.decodedName;
    const { at, bytes } = this;
    const start = (at + ROW_COPY.words) << 2;
    const end = start + (this.words[at + ROW_COPY.nameBytes] as number);
    this.decodedName =
      bytes[start] === BOM_BYTE ? textOf(bytes.subarray(start, end)) : bytes.toString(undefined, start, end);
    return this.decodedName;
  }
  get status(): Status {
    return ((this.words[this.at + ROW_COPY.status] as number) & 255) as Status;
  }
  get crashed(): boolean {
    return ((this.words[this.at + ROW_COPY.status] as number) & (EVIDENCE.crashed << 8)) !== 0;
  }
  get isConfirmed(): boolean {
    return ((this.words[this.at + ROW_COPY.status] as number) & (EVIDENCE.confirmed << 8)) !== 0;
  }
  get incarnation(): number {
    return (this.words[this.at + ROW_COPY.incarnation] as number) >>> 0;
  }
  get statusSinceMs(): number {
    return this.bytes.readDoubleLE((this.at + ROW_COPY.sinceLow) << 2);
  }
  get stalled(): boolean {
    return ((this.words[this.at + ROW_COPY.ext] as number) & EXT.stalled) !== 0;
  }
  get extended(): boolean {
    return ((this.words[this.at + ROW_COPY.ext] as number) & EXT.present) !== 0;
  }
  get replicates(): boolean {
    const layers = this.words[(this.profileAt + PROFILE.layers) >> 2] as number;
    return ((this.words[this.at + ROW_COPY.ext] as number) & EXT.state) !== 0 && announcesMaps(layers);
  }
  get isRepaired(): boolean {
    return repairsItself(this.words[(this.profileAt + PROFILE.layers) >> 2] as number);
  }

  get forwardsOffers(): boolean {
    return forwardsOffers(this.words[(this.profileAt + PROFILE.layers) >> 2] as number);
  }

  /** The offset of the profile in `bytes`. */
  get profileAt(): number {
    return (this.at + ROW_COPY.words + (((this.words[this.at + ROW_COPY.nameBytes] as number) + 3) >> 2)) << 2;
  }

  get address(): Address {
    const { bytes, profileAt } = this;
    const ip = copyOf(bytes, profileAt + PROFILE.ip, metaAt(bytes, profileAt));
    return { ip, port: bytes.readUInt16BE(profileAt + PROFILE.port) };
  }

  /** Returns a new copy of the metadata each time, because caching the copy would double the memory of a row. */
  get meta(): Uint8Array {
    const { bytes, profileAt } = this;
    const end = metaEnd(bytes, profileAt, this.words[this.at + ROW_COPY.profileBytes] as number);
    return copyOf(bytes, metaAt(bytes, profileAt), end);
  }

  get startedMs(): number {
    return startOf(this.bytes, this.profileAt, this.words[this.at + ROW_COPY.profileBytes] as number);
  }

  get offers(): string {
    const { bytes, profileAt } = this;
    const length = this.words[this.at + ROW_COPY.profileBytes] as number;
    const start = metaEnd(bytes, profileAt, length);
    return bytes.toString(undefined, start, start + offersLength(bytes, profileAt, length));
  }

  get vsn(): readonly number[] {
    const at = this.profileAt + PROFILE.vsn;
    const low = this.words[at >> 2] as number;
    const high = (this.words[(at >> 2) + 1] as number) & 0xffff;
    if (low !== lastVersions.low || high !== lastVersions.high)
      lastVersions = { low, high, list: Object.freeze([...this.bytes.subarray(at, at + VERSION_BYTES)]) };
    return lastVersions.list;
  }

  /** Converts the row to a plain object. */
  toInfo(): MemberInfo {
    const { name, address, meta, incarnation, status, stalled, extended, replicates, vsn } = this;
    const { crashed, isConfirmed, isRepaired, statusSinceMs, startedMs, offers, forwardsOffers } = this;
    return {
      name,
      address,
      meta,
      incarnation,
      status,
      crashed,
      isConfirmed,
      stalled,
      extended,
      replicates,
      isRepaired,
      vsn,
      statusSinceMs,
      startedMs,
      offers,
      forwardsOffers,
    };
  }
}

// V8 treats a field as constant until it changes in some object, and then deoptimises all code that reads it. RowCache
// moves rows, which changes their fields. So change the fields of a dummy row now, before any optimised code exists.
const [first, moved] = [new Int32Array(0), new Int32Array(0)];
Object.assign(new MemberRow(first, bytesOfCopies(first), 0), { words: moved, bytes: bytesOfCopies(moved), at: 1 });

export function copyOf(bytes: Uint8Array, start: number, end: number): Uint8Array {
  if (!(end > start)) return NO_META;
  const copy = new Uint8Array(end - start);
  for (let at = start; at < end; at++) copy[at - start] = bytes[at] as number;
  return copy;
}
