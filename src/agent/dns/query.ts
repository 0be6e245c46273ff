// dns-packet takes four times as long for a query, and half a millisecond for 500 bytes of compression pointers. It also
// throws on a broken packet, whose error answer needs the EDNS record.
import {
  CLASS,
  DATAGRAM_BYTES,
  HEADER_BYTES,
  LABEL_BYTES,
  NAME_BYTES,
  PLAIN_BYTES,
  QUERY_BYTES_MAX,
  RCODE,
  TYPE,
} from './format.ts';

/** What a client asks, as far as its packet can be read. */
export interface Query {
  /** The queried name, in lower case and without the trailing dot, such as `web.service.hearsay`. */
  readonly name: string;
  readonly type: number;
  /**
   * The offset in the packet at which the question ends. The response copies the question up to there. It is
   * HEADER_BYTES when no question could be read.
   */
  readonly end: number;
  /** The largest response that the client accepts over UDP, bytes. */
  readonly answerBytes: number;
  readonly hasEdns: boolean;
  /** The EDNS flags to copy into the response: only the DO bit (RFC 3225, section 3). */
  readonly ednsFlags: number;
  /** Why the question cannot be answered; RCODE.ok when it can. */
  readonly problem: number;
}

const IS_ANSWER = 0x80;
const OPCODE = 0x78;
const DNSSEC_OK = 0x8000;
const DOT = 0x2e;
/** The size of the fields that follow the name of each record: type, class, TTL and length of the data. */
const RECORD_BYTES = 10;
/** The size of the fields that follow the name of a question: type and class. */
const QUESTION_BYTES = 4;

const scratch = Buffer.alloc(NAME_BYTES);

/**
 * Parses a client's packet. Returns undefined if the packet must be ignored: if it is shorter than a header, or is
 * itself an answer. Replying to answers could make two servers answer each other forever. Reads each byte at most twice,
 * whatever the packet says.
 */
export function readQuery(packet: Uint8Array): Query | undefined {
  if (packet.length < HEADER_BYTES || ((packet[2] as number) & IS_ANSWER) !== 0) return undefined;
  const { edns, isBroken } = findEdns(packet);
  if (((packet[2] as number) & OPCODE) !== 0) return unreadable(RCODE.notImplemented, edns);
  if (isBroken || packet.length > QUERY_BYTES_MAX || u16(packet, 4) !== 1) return unreadable(RCODE.formatError, edns);
  const nameEnd = readName(packet, HEADER_BYTES);
  if (nameEnd < 0) return unreadable(RCODE.formatError, edns);
  const type = u16(packet, nameEnd);
  return {
    name: scratch.toString('latin1', 0, Math.max(0, nameEnd - HEADER_BYTES - 2)),
    type,
    end: nameEnd + QUESTION_BYTES,
    answerBytes: Math.min(DATAGRAM_BYTES, Math.max(PLAIN_BYTES, edns?.answerBytes ?? 0)),
    hasEdns: edns !== undefined,
    ednsFlags: (edns?.flags ?? 0) & DNSSEC_OK,
    problem: problemOf(type, u16(packet, nameEnd + 2), edns?.version ?? 0),
  };
}

/** An error answer has an OPT record too, or the client would conclude that we lack EDNS (RFC 6891, 6.1.1 and 7). */
function unreadable(problem: number, edns: Edns | undefined): Query {
  const [hasEdns, ednsFlags] = [edns !== undefined, (edns?.flags ?? 0) & DNSSEC_OK];
  return { name: '', type: 0, end: HEADER_BYTES, answerBytes: PLAIN_BYTES, hasEdns, ednsFlags, problem };
}

function problemOf(type: number, netClass: number, version: number): number {
  if (version !== 0) return RCODE.badVersion;
  if (netClass !== CLASS.internet && netClass !== CLASS.any) return RCODE.refused;
  // Zone transfers and other meta-types are not implemented.
  return type >= 128 && type < TYPE.ANY ? RCODE.notImplemented : RCODE.ok;
}

/**
 * Writes the name of the question into `scratch`. Returns where it ends, or -1. No name precedes the question, so a
 * compression pointer is an error here and is never followed.
 */
function readName(packet: Uint8Array, from: number): number {
  let at = from;
  for (;;) {
    const length = packet[at] as number;
    if (length === 0) return at + 1;
    const end = at + 1 + length;
    // The negated comparison also rejects an undefined length, beyond the end of the packet.
    if (!(length <= LABEL_BYTES) || end >= packet.length || end - from >= NAME_BYTES) return -1;
    if (at > from) scratch[at - from - 1] = DOT;
    for (at++; at < end; at++) scratch[at - from - 1] = plain(packet[at] as number);
  }
}

/**
 * Converts a byte of a label to lower case. A dot inside a label is replaced, so that it does not look like the label's
 * end.
 */
function plain(byte: number): number {
  if (byte >= 0x41 && byte <= 0x5a) return byte + 0x20;
  return byte === DOT ? 0 : byte;
}

interface Edns {
  readonly answerBytes: number;
  readonly version: number;
  readonly flags: number;
}

/** Walks the whole packet to find its EDNS record. A broken packet may have a readable one before the fault. */
function findEdns(packet: Uint8Array): { readonly edns: Edns | undefined; readonly isBroken: boolean } {
  let edns: Edns | undefined;
  let at = HEADER_BYTES;
  for (let questions = u16(packet, 4); questions > 0; questions--) {
    const nameEnd = skipName(packet, at);
    at = nameEnd + QUESTION_BYTES;
    if (nameEnd < 0 || at > packet.length) return { edns, isBroken: true };
  }
  for (let records = u16(packet, 6) + u16(packet, 8) + u16(packet, 10); records > 0; records--) {
    const nameEnd = skipName(packet, at);
    if (nameEnd < 0 || nameEnd + RECORD_BYTES > packet.length) return { edns, isBroken: true };
    if (u16(packet, nameEnd) === TYPE.OPT) {
      if (edns) return { edns, isBroken: true };
      edns = {
        answerBytes: u16(packet, nameEnd + 2),
        version: packet[nameEnd + 5] as number,
        flags: u16(packet, nameEnd + 6),
      };
      if (nameEnd !== at + 1) return { edns, isBroken: true };
    }
    at = nameEnd + RECORD_BYTES + u16(packet, nameEnd + 8);
  }
  return { edns, isBroken: at > packet.length };
}

/**
 * Skips a name, and returns the offset of its end, or -1. A compression pointer counts as the end of the
 * name, and is not followed.
 */
function skipName(packet: Uint8Array, from: number): number {
  let at = from;
  while (at < packet.length) {
    const length = packet[at] as number;
    if (length === 0) return at + 1;
    if (length >= 0xc0) return at + 2;
    if (length > LABEL_BYTES) return -1;
    at += 1 + length;
  }
  return -1;
}

function u16(packet: Uint8Array, at: number): number {
  return ((packet[at] as number) << 8) | (packet[at + 1] as number);
}
