import { CLASS, HEADER_BYTES, OFFERED_BYTES, RCODE, STREAM_BYTES, TYPE } from './format.ts';
import type { Query } from './query.ts';

const IS_ANSWER = 0x80;
const IS_AUTHORITY = 0x04;
const IS_CUT = 0x02;
/** The header bits that an answer copies from the query: the opcode and "recursion desired". */
const REPEATED = 0x79;
/**
 * The top bits that mark a compression pointer. Such a pointer has two bytes, and gives the offset at which the rest of
 * a name was already written.
 */
const POINTER = 0xc000;
/**
 * The size of the fixed fields of an EDNS (OPT) record: name, type, UDP size, extended response code, version, flags
 * and data length.
 */
const EDNS_BYTES = 11;
/** Extra space at the end of the buffer. A record is written first and checked against the size limit afterwards. */
const SLACK_BYTES = 2048;
const TEXT_BYTES = 255;

export type Section = 'answer' | 'authority' | 'additional';

/**
 * Writes DNS answers, reusing one buffer. A name that already occurs in the answer is written as a compression pointer,
 * so three times as many instances fit into an answer.
 */
export class AnswerWriter {
  readonly #bytes = Buffer.alloc(STREAM_BYTES + SLACK_BYTES);
  /** The offset of each name already written, to which a compression pointer can refer. */
  readonly #names = new Map<string, number>();
  readonly #counts: Record<Section, number> = { answer: 0, authority: 0, additional: 0 };
  #at = 0;
  #limit = 0;
  /** True once a record did not fit. No further record is written then. */
  #isFull = false;
  /** True when the record that did not fit was in the answer section, so the client has to retry over TCP. */
  #isCut = false;

  /** Begins an answer by copying the question. `limit` is the longest answer that this client takes. */
  begin(packet: Uint8Array, { name, end, hasEdns }: Query, limit: number): void {
    this.#bytes.set(packet.subarray(0, end));
    this.#at = end;
    this.#limit = hasEdns ? limit - EDNS_BYTES : limit;
    this.#isFull = this.#isCut = false;
    this.#counts.answer = this.#counts.authority = this.#counts.additional = 0;
    this.#names.clear();
    // Register each suffix of the question's name as a target for compression pointers. A suffix at index `i` of the
    // dotted name is at HEADER_BYTES + i in the packet. The offsets correspond because each label takes one extra byte
    // in both forms: a dot after it in the text, and a length byte before it in the packet.
    for (let i = 0; i < name.length; i = name.indexOf('.', i) + 1 || name.length)
      this.#names.set(name.slice(i), HEADER_BYTES + i);
  }

  /** True when at least one answer record was written, or was left out because it did not fit. */
  get hasAnswer(): boolean {
    return this.#counts.answer > 0 || this.#isCut;
  }

  /** Writes a record, and calls `data` to write the record's data. Returns false when the record did not fit. */
  record(section: Section, name: string, type: number, ttl: number, data: () => void): boolean {
    if (this.#isFull) return false;
    const start = this.#at;
    this.name(name);
    this.u16(type);
    this.u16(CLASS.internet);
    this.u32(ttl);
    const dataAt = this.#at + 2;
    this.#at = dataAt;
    data();
    this.#bytes.writeUInt16BE(this.#at - dataAt, dataAt - 2);
    if (this.#at <= this.#limit) {
      this.#counts[section]++;
      return true;
    }
    this.#at = start;
    this.#isFull = true;
    this.#isCut = section === 'answer';
    return false;
  }

  name(name: string): void {
    for (let rest = name; rest !== ''; ) {
      const known = this.#names.get(rest);
      if (known !== undefined) {
        this.u16(POINTER | known);
        return;
      }
      this.#note(rest);
      const dot = rest.indexOf('.');
      this.text(dot < 0 ? rest : rest.slice(0, dot));
      rest = dot < 0 ? '' : rest.slice(dot + 1);
    }
    this.#bytes[this.#at++] = 0;
  }

  /** Writes a name without compression, as some record types require. `encoded` is the result of encodeName(). */
  fullName(name: string, encoded: Uint8Array): void {
    if (!this.#names.has(name)) this.#note(name);
    this.raw(encoded);
  }

  /** Records the offset of a name, so that later names can point to it. The offset must fit into a pointer. */
  #note(name: string): void {
    if (this.#at < POINTER >> 2) this.#names.set(name, this.#at);
  }

  /** Writes a length-prefixed string. Anything beyond 255 bytes is cut off. */
  text(text: string): void {
    const length = this.#bytes.write(text, this.#at + 1, TEXT_BYTES, 'utf8');
    this.#bytes[this.#at] = length;
    this.#at += 1 + length;
  }

  u16(value: number): void {
    this.#bytes[this.#at++] = value >> 8;
    this.#bytes[this.#at++] = value;
  }

  u32(value: number): void {
    this.u16(value >>> 16);
    this.u16(value & 0xffff);
  }

  raw(bytes: Uint8Array): void {
    this.#bytes.set(bytes, this.#at);
    this.#at += bytes.length;
  }

  /** Finishes the answer, and returns it in a buffer of its own. */
  end({ end, hasEdns, ednsFlags }: Query, result: number): Buffer {
    const bytes = this.#bytes;
    const isAuthority = result === RCODE.ok || result === RCODE.noName;
    const flags = IS_ANSWER | (isAuthority ? IS_AUTHORITY : 0) | (this.#isCut ? IS_CUT : 0);
    bytes[2] = ((bytes[2] as number) & REPEATED) | flags;
    bytes[3] = result & 0xf;
    const { answer, authority, additional } = this.#counts;
    const counts = [end > HEADER_BYTES ? 1 : 0, answer, authority, additional + (hasEdns ? 1 : 0)];
    for (const [i, count] of counts.entries()) bytes.writeUInt16BE(count, 4 + 2 * i);
    if (hasEdns) this.#writeEdns(result, ednsFlags);
    return Buffer.from(bytes.subarray(0, this.#at));
  }

  #writeEdns(result: number, flags: number): void {
    this.name('');
    this.u16(TYPE.OPT);
    this.u16(OFFERED_BYTES);
    this.u32(((result >> 4) << 24) | flags);
    this.u16(0);
  }
}

/** The bytes of a name, whose labels have at most 63 characters of ASCII. */
export function encodeName(name: string): Uint8Array {
  const labels = name.split('.').map((label) => String.fromCharCode(label.length) + label);
  return Buffer.from(`${labels.join('')}\0`, 'latin1');
}
