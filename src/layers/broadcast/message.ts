import { bytesOf, textOf } from '../../util/bytes.ts';
import { countOf, ID_BYTES, idOf, lifeOf } from './id.ts';
import { NAMES_MAX, type Tally } from './tally.ts';

/**
 * What members say in the layer `broadcast` (docs/internals/wire.md §16), all little-endian:
 *
 *   message  0 | id (8 bytes) | level | flags u8 | wait u16 | time u16 | count u8 | count x u32
 *              | place (6 bytes) if it has one | length of the origin's name u16 | origin's name | data
 *   level    its lower four bits; the others are the attempt
 *   place    count of the ordered message before it u32 | how much earlier that one was sent, ms u16
 *   ack      1 | id (8 bytes) | level
 *   report   2 | id (8 bytes) | level | delivered u32 | unconfirmed u32 | silent u32
 *              | count u8 | count x (length u16 | name) | combined answers
 *   question 3 | id (8 bytes) | level           "Have all reported to you?"
 *   want     4 | id (8 bytes) | level           "I lack this message"
 */
export const KIND = { message: 0, ack: 1, report: 2, question: 3, want: 4 } as const;

/** A message with more data than this goes by stream, bytes. */
export const PACKET_BYTES_MAX = 1200;
/** How long the sender waits for a report, ms. What is left of it tells a receiver how old the message is. */
export const REPORT_MS = 8000;
/** Silent members that a message tells of, so that the receiver need not find out itself. */
export const AVOIDED_MAX = 8;
/** Bytes of these names. */
const NAMES_BYTES_MAX = 1024;
/** A longer wait is not believed, ms. */
const WAIT_MS_MAX = 500;
const HEADER_BYTES = 1 + ID_BYTES + 1;
const LEVEL_MASK = 15;
const ATTEMPT_SHIFT = 4;
/** Of a message, behind the header: flags, wait, time, count. */
const FIELDS_BYTES = 6;

/** The sender wants a report about all members that the receiver tells. */
const FLAG_REPORT = 1;
/** The data is a question: see question.ts. */
const FLAG_QUESTION = 2;
/** The data is a part of a longer message: see part.ts. */
const FLAG_PART = 4;
/** The message has a place in the order of its sender. */
const FLAG_ORDERED = 8;
const PLACE_BYTES = 6;

export interface TreeMessage {
  readonly kind: typeof KIND.message;
  /** The id as a text, for use as a key in maps. */
  readonly id: string;
  /** The receiver passes the message on to all members of its own interval of this level (interval.ts). */
  readonly level: number;
  /**
   * How often the message was sent to the receiver, from 1 up. An answer that comes at once repeats it, so
   * the sender knows how long the answer took. 0: the time does not matter.
   */
  readonly attempt: number;
  readonly wantsReport: boolean;
  readonly isQuestion: boolean;
  readonly isPart: boolean;
  /** If undefined, the message does not wait for an earlier one. */
  readonly place: Place | undefined;
  /** How long the sender waits for an ack, ms. */
  readonly waitMs: number;
  /** How long it waits for a report, ms. */
  readonly timeMs: number;
  /** Positions of members that did not answer lately. */
  readonly avoided: readonly number[];
  readonly origin: string;
  readonly data: Uint8Array;
}

/** The place of a message in the order of its sender. */
export interface Place {
  /** Count in the id of the ordered message before this one. */
  readonly before: number;
  /** How much earlier that one was sent, ms; at most AGO_MS_MAX. */
  readonly agoMs: number;
}
export const AGO_MS_MAX = 0xffff;

type Header = Pick<TreeMessage, 'id' | 'level' | 'attempt'>;

interface Short {
  readonly kind: typeof KIND.ack | typeof KIND.question | typeof KIND.want;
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

export function encodeMessage(message: Omit<TreeMessage, 'kind'>): Uint8Array {
  const { id, level, attempt, waitMs, timeMs, avoided, place, data } = message;
  const origin = bytesOf(message.origin);
  const placeAt = HEADER_BYTES + FIELDS_BYTES + 4 * avoided.length;
  const namesAt = placeAt + (place ? PLACE_BYTES : 0);
  const view = begin(namesAt + 2 + origin.length + data.length, KIND.message, id, level, attempt);
  view.setUint8(HEADER_BYTES, flagsOf(message));
  view.setUint16(HEADER_BYTES + 1, waitMs, true);
  view.setUint16(HEADER_BYTES + 3, timeMs, true);
  view.setUint8(HEADER_BYTES + 5, avoided.length);
  for (const [i, position] of avoided.entries()) view.setUint32(HEADER_BYTES + FIELDS_BYTES + 4 * i, position, true);
  if (place) {
    view.setUint32(placeAt, place.before, true);
    view.setUint16(placeAt + 4, place.agoMs, true);
  }
  view.setUint16(namesAt, origin.length, true);
  const out = new Uint8Array(view.buffer);
  out.set(origin, namesAt + 2);
  out.set(data, namesAt + 2 + origin.length);
  return out;
}

function flagsOf({ wantsReport, isQuestion, isPart, place }: Omit<TreeMessage, 'kind'>): number {
  return (
    (wantsReport ? FLAG_REPORT : 0) |
    (isQuestion ? FLAG_QUESTION : 0) |
    (isPart ? FLAG_PART : 0) |
    (place ? FLAG_ORDERED : 0)
  );
}

export function encodeShort(kind: Short['kind'], id: string, level: number, attempt = 0): Uint8Array {
  return new Uint8Array(begin(HEADER_BYTES, kind, id, level, attempt).buffer);
}

export function encodeReport(id: string, level: number, tally: Tally, attempt = 0): Uint8Array {
  const names = fitting(tally.names.map(bytesOf));
  const namesAt = HEADER_BYTES + 13;
  const answerAt = names.reduce((sum, name) => sum + 2 + name.length, namesAt);
  const view = begin(answerAt + tally.answer.length, KIND.report, id, level, attempt);
  view.setUint32(HEADER_BYTES, tally.delivered, true);
  view.setUint32(HEADER_BYTES + 4, tally.unconfirmed, true);
  view.setUint32(HEADER_BYTES + 8, tally.silent, true);
  view.setUint8(HEADER_BYTES + 12, names.length);
  const out = new Uint8Array(view.buffer);
  let at = namesAt;
  for (const name of names) {
    view.setUint16(at, name.length, true);
    out.set(name, at + 2);
    at += 2 + name.length;
  }
  out.set(tally.answer, answerAt);
  return out;
}

/** Returns undefined when the body is not valid. The data is a view of `body`. */
export function parse(body: Uint8Array): TreeMessage | Short | Report | undefined {
  if (body.length < HEADER_BYTES) return undefined;
  const view = new DataView(body.buffer, body.byteOffset, body.length);
  const id = idOf(view.getUint32(1, true), view.getUint32(5, true));
  const level = (body[1 + ID_BYTES] as number) & LEVEL_MASK;
  const attempt = (body[1 + ID_BYTES] as number) >>> ATTEMPT_SHIFT;
  switch (body[0]) {
    case KIND.ack:
    case KIND.question:
    case KIND.want:
      return { kind: body[0], id, level, attempt };
    case KIND.report:
      return parseReport(body, view, { id, level, attempt });
    case KIND.message:
      return parseMessage(body, view, { id, level, attempt });
    default:
      return undefined;
  }
}

function parseMessage(body: Uint8Array, view: DataView, header: Header): TreeMessage | undefined {
  const flags = body[HEADER_BYTES] ?? 0;
  const count = body[HEADER_BYTES + 5] ?? 0;
  const placeAt = HEADER_BYTES + FIELDS_BYTES + 4 * count;
  const isOrdered = (flags & FLAG_ORDERED) !== 0;
  const namesAt = placeAt + (isOrdered ? PLACE_BYTES : 0);
  if (count > AVOIDED_MAX || body.length < namesAt + 2) return undefined;
  const dataAt = namesAt + 2 + view.getUint16(namesAt, true);
  if (body.length < dataAt) return undefined;
  return {
    kind: KIND.message,
    ...header,
    wantsReport: (flags & FLAG_REPORT) !== 0,
    isQuestion: (flags & FLAG_QUESTION) !== 0,
    isPart: (flags & FLAG_PART) !== 0,
    place: isOrdered ? { before: view.getUint32(placeAt, true), agoMs: view.getUint16(placeAt + 4, true) } : undefined,
    waitMs: Math.min(WAIT_MS_MAX, view.getUint16(HEADER_BYTES + 1, true)),
    timeMs: view.getUint16(HEADER_BYTES + 3, true),
    avoided: Array.from({ length: count }, (_, i) => view.getUint32(HEADER_BYTES + FIELDS_BYTES + 4 * i, true)),
    origin: textOf(body.subarray(namesAt + 2, dataAt)),
    data: body.subarray(dataAt),
  };
}

function parseReport(body: Uint8Array, view: DataView, header: Header): Report | undefined {
  let at = HEADER_BYTES + 13;
  if (body.length < at) return undefined;
  const count = view.getUint8(at - 1);
  const names: string[] = [];
  while (names.length < count) {
    const end = at + 2 + (at + 2 <= body.length ? view.getUint16(at, true) : 0);
    if (end > body.length || count > NAMES_MAX) return undefined;
    names.push(textOf(body.subarray(at + 2, end)));
    at = end;
  }
  return {
    kind: KIND.report,
    ...header,
    delivered: view.getUint32(HEADER_BYTES, true),
    unconfirmed: view.getUint32(HEADER_BYTES + 4, true),
    silent: view.getUint32(HEADER_BYTES + 8, true),
    names,
    answer: body.slice(at),
  };
}

function fitting(names: readonly Uint8Array[]): Uint8Array[] {
  let left = NAMES_BYTES_MAX;
  return names.slice(0, NAMES_MAX).filter((name) => {
    left -= 2 + name.length;
    return left >= 0;
  });
}

function begin(length: number, kind: number, id: string, level: number, attempt: number): DataView<ArrayBuffer> {
  const view = new DataView(new ArrayBuffer(length));
  view.setUint8(0, kind);
  view.setUint32(1, lifeOf(id), true);
  view.setUint32(5, countOf(id), true);
  view.setUint8(1 + ID_BYTES, level | (attempt << ATTEMPT_SHIFT));
  return view;
}
