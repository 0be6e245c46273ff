import { PROFILE } from '../../kernels/contract.ts';
import { ROW } from '../../kernels/layout.ts';
import type { MemberInfo } from '../../protocol/base/types.ts';
import type { Address } from '../../util/address.ts';
import { textOfLatin1 } from '../../util/bytes.ts';
import { EXT, START_BIT, START_BYTES, type Status } from '../../wire/constants.ts';
import { RECORD, type RowLog, STATUS_BITS } from './row-log.ts';

const NO_META = new Uint8Array(0);
const VERSION_BYTES = 6;
const halves = new Int32Array(2);
const double = new Float64Array(halves.buffer);

/** Most members of a cluster have the same version bytes, so they share one array. */
let lastVersions: { readonly text: string; readonly list: readonly number[] } = { text: '', list: [] };

/** A view of records for MemberRow. Buffer makes a string several times faster than TextDecoder. */
export function bytesOfRecords(words: Int32Array): Buffer {
  return Buffer.from(words.buffer, words.byteOffset, words.byteLength);
}

/**
 * A member at one moment, from a record of a RowLog. It keeps its profile as a string with one character per
 * byte, which costs a third of a typed array, and decodes only what is read.
 */
export class MemberRow implements MemberInfo {
  readonly name: string;
  readonly changeCount: number;
  /** The public form, once somebody has needed it. */
  member: object | undefined;
  readonly #profile: string;
  readonly #status: number;
  readonly #incarnation: number;
  readonly #ext: number;
  readonly #sinceLow: number;
  readonly #sinceHigh: number;
  readonly #profileHash: number;
  #meta: Uint8Array | undefined;

  /** `bytes` is bytesOfRecords(words). */
  constructor(words: Int32Array, bytes: Buffer, at: number) {
    const nameAt = (at + RECORD.words) * 4;
    const nameEnd = nameAt + (words[at + RECORD.nameBytes] as number);
    const profileAt = (nameEnd + 3) & ~3;
    this.name = textOfLatin1(bytes.toString('latin1', nameAt, nameEnd));
    this.changeCount = words[at + RECORD.changeCount] as number;
    this.#profile = bytes.toString('latin1', profileAt, profileAt + (words[at + RECORD.profileBytes] as number));
    this.#status = words[at + RECORD.status] as number;
    this.#incarnation = words[at + RECORD.incarnation] as number;
    this.#ext = words[at + RECORD.ext] as number;
    this.#sinceLow = words[at + RECORD.sinceLow] as number;
    this.#sinceHigh = words[at + RECORD.sinceHigh] as number;
    this.#profileHash = words[at + RECORD.profileHash] as number;
  }

  /** True when the record at `at` describes this very state. */
  isRecord(words: Int32Array, at: number): boolean {
    return (
      this.#status === words[at + RECORD.status] &&
      this.#incarnation === words[at + RECORD.incarnation] &&
      this.#ext === words[at + RECORD.ext] &&
      this.#sinceLow === words[at + RECORD.sinceLow] &&
      this.#sinceHigh === words[at + RECORD.sinceHigh] &&
      this.#profileHash === words[at + RECORD.profileHash]
    );
  }

  /** The same for a row of the log's table. The generation shows when another member uses the slot. */
  isRow(log: RowLog, slot: number): boolean {
    const { table } = log;
    const row = log.rowAt(slot);
    return (
      this.#status === ((table[row + ROW.status / 4] as number) & STATUS_BITS) &&
      this.#incarnation === table[row + ROW.incarnation / 4] &&
      this.#ext === table[row + ROW.ext / 4] &&
      this.#sinceLow === table[row + ROW.statusSinceMs / 4] &&
      this.#sinceHigh === table[row + ROW.statusSinceMs / 4 + 1] &&
      this.#profileHash === log.profileHash(row)
    );
  }

  get status(): Status {
    return (this.#status & 255) as Status;
  }
  get incarnation(): number {
    return this.#incarnation >>> 0;
  }
  get statusSinceMs(): number {
    halves[0] = this.#sinceLow;
    halves[1] = this.#sinceHigh;
    return double[0] as number;
  }
  get stalled(): boolean {
    return (this.#ext & EXT.stalled) !== 0;
  }
  get extended(): boolean {
    return (this.#ext & EXT.present) !== 0;
  }
  get replicates(): boolean {
    return (this.#ext & EXT.state) !== 0;
  }
  get unpacks(): boolean {
    return (this.#ext & EXT.packed) !== 0;
  }
  get port(): number {
    return (this.#profile.charCodeAt(PROFILE.port) << 8) | this.#profile.charCodeAt(PROFILE.port + 1);
  }
  get address(): Address {
    return { ip: this.#bytes(PROFILE.ip, this.#metaAt), port: this.port };
  }

  /** The IP as text, if it has four bytes. */
  get ipv4(): string | undefined {
    const text = this.#profile;
    const at = PROFILE.ip;
    if (text.charCodeAt(PROFILE.ipLength) !== 4) return undefined;
    return `${text.charCodeAt(at)}.${text.charCodeAt(at + 1)}.${text.charCodeAt(at + 2)}.${text.charCodeAt(at + 3)}`;
  }

  get meta(): Uint8Array {
    this.#meta ??= this.#bytes(this.#metaAt, this.#metaEnd);
    return this.#meta;
  }

  get startedMs(): number {
    const text = this.#profile;
    let ms = 0;
    for (let at = this.#metaEnd; at < text.length; at++) ms = 256 * ms + text.charCodeAt(at);
    return ms;
  }

  get vsn(): readonly number[] {
    const text = this.#profile.slice(PROFILE.vsn, PROFILE.vsn + VERSION_BYTES);
    if (text !== lastVersions.text)
      lastVersions = { text, list: Object.freeze(Array.from(text, (byte) => byte.charCodeAt(0))) };
    return lastVersions.list;
  }

  /** A plain value. */
  toInfo(): MemberInfo {
    const { name, address, meta, incarnation, status, stalled, extended, replicates, unpacks, vsn } = this;
    const { statusSinceMs, startedMs } = this;
    return {
      name,
      address,
      meta,
      incarnation,
      status,
      stalled,
      extended,
      replicates,
      unpacks,
      vsn,
      statusSinceMs,
      startedMs,
    };
  }

  get #metaAt(): number {
    return PROFILE.ip + this.#profile.charCodeAt(PROFILE.ipLength);
  }

  get #metaEnd(): number {
    const hasStart = (this.#profile.charCodeAt(PROFILE.layers + 1) & (START_BIT >>> 8)) !== 0;
    return this.#profile.length - (hasStart ? START_BYTES : 0);
  }

  #bytes(start: number, end: number): Uint8Array {
    if (!(end > start)) return NO_META;
    const text = this.#profile;
    const bytes = new Uint8Array(end - start);
    for (let at = start; at < end; at++) bytes[at - start] = text.charCodeAt(at);
    return bytes;
  }
}

/** The latest MemberRow of each slot. Events and reads of the table share it, so each row is made once. */
export class RowCache {
  readonly rows: (MemberRow | undefined)[] = [];

  /** The row of an event's record, which can be older than what a read of the table has seen. */
  of(words: Int32Array, bytes: Buffer, at: number): MemberRow {
    const known = this.rows[words[at + RECORD.slot] as number];
    if (known?.isRecord(words, at)) return known;
    const isOlder = known !== undefined && (((words[at + RECORD.changeCount] as number) - known.changeCount) | 0) < 0;
    return isOlder ? new MemberRow(words, bytes, at) : this.put(words, bytes, at);
  }

  put(words: Int32Array, bytes: Buffer, at: number): MemberRow {
    const { rows } = this;
    const slot = words[at + RECORD.slot] as number;
    // V8 turns an array with a long gap into a slow dictionary.
    while (rows.length < slot) rows.push(undefined);
    const row = new MemberRow(words, bytes, at);
    rows[slot] = row;
    return row;
  }
}
