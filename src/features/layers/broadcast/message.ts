import { ByteReader } from '../../../core/util/byte-reader.ts';
import { ByteWriter } from '../../../core/util/byte-writer.ts';
import { bytesOf } from '../../../core/util/bytes.ts';
import { countEntries } from '../../../core/wire/batch.ts';
import { NAMES_MAX, NO_ANSWER, NO_NAMES, type Tally } from './combine.ts';

/**
 * The kinds of message in the layer `broadcast` (docs/internals/wire.md §16). All numbers are little-endian.
 *
 *   message  0 | id (8 bytes) | level | flags u8 | wait u16 | time u16 | count u8 | count x u32
 *              | place (6 bytes) if it has one | length of the origin's name u16 | origin's name | data
 *   ack      1 | id (8 bytes) | level
 *   report   2 | id (8 bytes) | level | delivered u32 | unconfirmed u32 | silent u32
 *              | count u8 | count x (length u16 | name) | combined answers
 *   request  3 | id (8 bytes) | level           "Have all reported to you?"
 *   want     4 | id (8 bytes) | level           "I lack this message"
 *
 * TreeMessage explains the fields of a message. Its list of u32 holds the positions of members to avoid. Two fields
 * have parts of their own:
 *
 *   level    one byte: the level in the lower four bits, and the attempt in the upper four
 *   place    counter of the previous ordered message u32 | how much earlier that one was sent, ms u16
 *
 * - The position (interval.ts) of a member with a zone is the first 9 bits of the zone's hash (FNV-1a, mixed as for the
 *   ring), followed by the first 23 bits of its ring position.
 * - The parts of a long message, and anything else that does not fit in a packet, go by stream and are never
 *   compressed. To ask whether members have all parts, the origin sends a request whose text is the message's id.
 * - With FLAG_BATCH, the data is a batch (wire/batch.ts). It goes only to members that announce MESSAGING_BIT.
 * - A message that is sent in reply to `want` has level 12, which tells the receiver not to forward it.
 * - A member without this layer gets a rumor with the same id, or a user message.
 */
export const KIND = { message: 0, ack: 1, report: 2, request: 3, want: 4 } as const;

/** A message with more data than this goes by stream, bytes. */
export const PACKET_BYTES_MAX = 1200;
/**
 * How long the sender waits for a report, ms. A receiver derives the message's age from how much of this time remains.
 */
export const REPORT_MS = 8000;
/**
 * Maximum number of silent members that a message lists. The list lets the receiver avoid these members without first
 * waiting for them itself.
 */
export const AVOIDED_MAX = 8;
/**
 * The maximum size of a message's data, bytes. Batches are exempt. The limit leaves room for one part of a long
 * message, that part's header, and a margin.
 */
const DATA_BYTES_MAX = 70_000;
/** The maximum total size of the names in a report, bytes. */
const NAMES_BYTES_MAX = 1024;
/** A longer ack timeout in a received message is capped to this, ms. */
const WAIT_MS_MAX = 500;

/**
 * The id of a message: 8 characters of 8 bits. The first four are the sender's random boot id, the others a counter.
 * Because a sender's ids are consecutive, members can list the messages that they have in a few bytes.
 */
export const ID_BYTES = 8;

export function idOf(bootId: number, count: number): string {
  return textOf(bootId) + textOf(count);
}

export function bootIdOf(id: string): number {
  return numberAt(id, 0);
}

export function countOf(id: string): number {
  return numberAt(id, 4);
}

/** Encodes a u32 as four characters, little-endian. */
function textOf(value: number): string {
  return String.fromCharCode(value & 255, (value >>> 8) & 255, (value >>> 16) & 255, value >>> 24);
}

function numberAt(id: string, at: number): number {
  const byte = (i: number): number => id.charCodeAt(at + i);
  return (byte(0) | (byte(1) << 8) | (byte(2) << 16) | (byte(3) << 24)) >>> 0;
}

const HEADER_BYTES = 1 + ID_BYTES + 1;
const LEVEL_MASK = 15;
const ATTEMPT_SHIFT = 4;
/** In place of the attempt, in the ack to a request: all our streams with the message have arrived. */
export const FORWARDED = 15;
/** The size of a message's fields after the header: flags, wait, time and count. */
const FIELDS_BYTES = 6;

/** The sender wants a report about all members that the receiver forwards to. */
const FLAG_REPORT = 1;
/** The data is a request: see request.ts. */
const FLAG_REQUEST = 2;
/** The data is a part of a longer message: see part.ts. */
const FLAG_PART = 4;
/** The message is delivered in its sender's order, and has the field `place`. */
const FLAG_ORDERED = 8;
/** The data is a batch of messages. */
const FLAG_BATCH = 16;
/** The three highest bits of the flags hold the field `skipped`. */
const SKIPPED_SHIFT = 5;
export const SKIPPED_MAX = 7;
const PLACE_BYTES = 6;
const NONE_AVOIDED: readonly number[] = [];
const EMPTY_LIST = Uint8Array.of(0);

export interface TreeMessage {
  readonly kind: typeof KIND.message;
  /** The id as a text, for use as a key in maps. */
  readonly id: string;
  /** The receiver passes the message on to all members of its own interval of this level (interval.ts). */
  readonly level: number;
  /**
   * Counts the transmissions of this message to this receiver, from 1. An immediate answer echoes the number, so that
   * the sender can measure the round trip. 0 means that the round trip is not measured.
   */
  readonly attempt: number;
  readonly wantsReport: boolean;
  readonly isRequest: boolean;
  readonly isPart: boolean;
  readonly isBatch?: boolean;
  /** For ordered delivery: identifies the previous message, which must be delivered first. Otherwise undefined. */
  readonly place: Place | undefined;
  /** How long the sender waits for an ack, ms. */
  readonly waitMs: number;
  /** How long the sender waits for a report, ms. */
  readonly timeMs: number;
  /** Positions of members that did not answer lately. */
  readonly avoided: readonly number[];
  /** This many members at the start of `avoided` get a part from its origin, and not along the tree. Default 0. */
  readonly skipped?: number;
  readonly origin: string;
  readonly data: Uint8Array;
}

export type OwnMessage = Pick<TreeMessage, 'id' | 'data' | 'wantsReport'> &
  Partial<Omit<TreeMessage, 'kind' | 'level' | 'attempt' | 'waitMs'>>;

/** Completes a message that starts at the member `self`. */
export function ownMessage(own: OwnMessage, self: string): TreeMessage {
  // List the fields in the same order as in a parsed message, so that V8 sees one object shape.
  return {
    kind: KIND.message,
    id: own.id,
    level: 0,
    attempt: 0,
    wantsReport: own.wantsReport,
    isRequest: own.isRequest ?? false,
    isPart: own.isPart ?? false,
    isBatch: own.isBatch ?? false,
    waitMs: 0,
    timeMs: own.timeMs ?? REPORT_MS,
    avoided: own.avoided ?? NONE_AVOIDED,
    skipped: own.skipped ?? 0,
    place: own.place,
    origin: own.origin ?? self,
    data: own.data,
  };
}

/** The place of a message in the order of its sender. */
export interface Place {
  /** The counter in the id of the previous ordered message. */
  readonly before: number;
  /** How much earlier the previous ordered message was sent, ms; at most AGO_MS_MAX. */
  readonly agoMs: number;
}
export const AGO_MS_MAX = 0xffff;

type Header = Pick<TreeMessage, 'id' | 'level' | 'attempt'>;

interface Short {
  readonly kind: typeof KIND.ack | typeof KIND.request | typeof KIND.want;
  readonly id: string;
  readonly level: number;
  readonly attempt: number;
}

interface Report extends Tally {
  readonly kind: typeof KIND.report;
  readonly id: string;
  readonly level: number;
  readonly attempt: number;
}

/** The fields that differ from one receiver to the next. */
type Hop = Pick<TreeMessage, 'level' | 'attempt' | 'waitMs' | 'timeMs' | 'avoided'>;

/** Encodes a message. The data comes last, so passing an empty `data` yields just the header. */
export function encodeMessage(message: Omit<TreeMessage, 'kind'>, data = message.data, hop: Hop = message): Uint8Array {
  const { id, place } = message;
  const { level, attempt, waitMs, timeMs, avoided } = hop;
  const origin = bytesOf(message.origin);
  const length = FIELDS_BYTES + 4 * avoided.length + (place ? PLACE_BYTES : 0) + 2 + origin.length + data.length;
  const out = begin(length, KIND.message, id, level, attempt);
  const flags = flagsOf(message) | (Math.min(message.skipped ?? 0, avoided.length) << SKIPPED_SHIFT);
  out.u8(flags).u16(waitMs).u16(timeMs).u8(avoided.length);
  for (const position of avoided) out.u32(position);
  if (place) out.u32(place.before).u16(place.agoMs);
  return out.text(origin).bytes(data).finish();
}

function flagsOf({ wantsReport, isRequest, isPart, isBatch, place }: Omit<TreeMessage, 'kind'>): number {
  return (
    (wantsReport ? FLAG_REPORT : 0) |
    (isRequest ? FLAG_REQUEST : 0) |
    (isPart ? FLAG_PART : 0) |
    (isBatch ? FLAG_BATCH : 0) |
    (place ? FLAG_ORDERED : 0)
  );
}

export function encodeShort(kind: Short['kind'], id: string, level: number, attempt = 0): Uint8Array {
  return begin(0, kind, id, level, attempt).finish();
}

export function encodeReport(id: string, level: number, tally: Tally, attempt = 0): Uint8Array {
  const names = tally.names.length === 0 ? EMPTY_LIST : encodeNames(tally.names);
  const out = begin(12 + names.length + tally.answer.length, KIND.report, id, level, attempt);
  return out.u32(tally.delivered).u32(tally.unconfirmed).u32(tally.silent).bytes(names).bytes(tally.answer).finish();
}

/** Returns undefined when the body is not valid. The data is a view of `body`. */
export function parse(body: Uint8Array): TreeMessage | Short | Report | undefined {
  const input = new ByteReader(body);
  const [kind, id, both] = [input.u8(), idOf(input.u32(), input.u32()), input.u8()];
  const [level, attempt] = [both & LEVEL_MASK, both >>> ATTEMPT_SHIFT];
  if (!input.ok) return undefined;
  if (kind === KIND.message) return parseMessage(input, { id, level, attempt });
  if (kind === KIND.report) return parseReport(input, { id, level, attempt });
  return kind === KIND.ack || kind === KIND.request || kind === KIND.want ? { kind, id, level, attempt } : undefined;
}

function parseMessage(input: ByteReader, { id, level, attempt }: Header): TreeMessage | undefined {
  const [flags, waitMs, timeMs, count] = [input.u8(), input.u16(), input.u16(), input.u8()];
  if (count > AVOIDED_MAX) return undefined;
  const message: TreeMessage = {
    kind: KIND.message,
    id,
    level,
    attempt,
    wantsReport: (flags & FLAG_REPORT) !== 0,
    isRequest: (flags & FLAG_REQUEST) !== 0,
    isPart: (flags & FLAG_PART) !== 0,
    isBatch: (flags & FLAG_BATCH) !== 0,
    waitMs: Math.min(WAIT_MS_MAX, waitMs),
    timeMs,
    avoided: count === 0 ? NONE_AVOIDED : Array.from({ length: count }, () => input.u32()),
    skipped: (flags & FLAG_PART) !== 0 ? Math.min(flags >>> SKIPPED_SHIFT, count) : 0,
    place: (flags & FLAG_ORDERED) !== 0 ? { before: input.u32(), agoMs: input.u16() } : undefined,
    origin: input.text(),
    data: input.rest(),
  };
  const { isBatch, isRequest, isPart, data } = message;
  const isValid = isBatch ? !isRequest && !isPart && countEntries(data) > 0 : data.length <= DATA_BYTES_MAX;
  return input.ok && isValid ? message : undefined;
}

function parseReport(input: ByteReader, { id, level, attempt }: Header): Report | undefined {
  const [delivered, unconfirmed, silent, count] = [input.u32(), input.u32(), input.u32(), input.u8()];
  if (count > NAMES_MAX) return undefined;
  const names = count === 0 ? NO_NAMES : Array.from({ length: count }, () => input.text());
  if (!input.ok) return undefined;
  const answer = input.left === 0 ? NO_ANSWER : input.rest().slice();
  return { kind: KIND.report, id, level, attempt, delivered, unconfirmed, silent, names, answer };
}

/** Encodes as many of the names as fit, after their count. */
function encodeNames(all: readonly string[]): Uint8Array {
  const names = all.slice(0, NAMES_MAX).map(bytesOf);
  const length = (): number => names.reduce((sum, name) => sum + 2 + name.length, 0);
  while (length() > NAMES_BYTES_MAX) names.pop();
  const out = new ByteWriter(1 + length()).u8(names.length);
  for (const name of names) out.text(name);
  return out.finish();
}

/** Writes the header of a message with `length` more bytes. */
function begin(length: number, kind: number, id: string, level: number, attempt: number): ByteWriter {
  const out = new ByteWriter(HEADER_BYTES + length).u8(kind).u32(bootIdOf(id)).u32(countOf(id));
  return out.u8(level | (attempt << ATTEMPT_SHIFT));
}
