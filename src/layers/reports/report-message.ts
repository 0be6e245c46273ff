import { bytesOf, textOf } from '../../util/bytes.ts';

/**
 * What members say in the layer `reports` (docs/wire.md §15), all little-endian:
 *
 *   question  0 | id f64 | time f64 | about u8 | ago u32 | text
 *   answer    1 | id f64 | time f64 | three u32
 *   rumor     2 | id f64
 *
 * `time` is what the asker's clock said when it sent the question. The answer repeats it, so the round trip
 * is known also when the question was sent twice.
 */
export const REPORT = { question: 0, answer: 1, rumor: 2 } as const;

/** What a question is about. All but `members` ask: "When did you receive this update?" */
export const REPORT_ABOUT = { members: 0, join: 1, update: 2, dead: 3, leave: 4, broadcast: 5, rumor: 6 } as const;

const RUMOR_BYTES = 9;
const HEADER_BYTES = 17;
const ANSWER_BYTES = HEADER_BYTES + 12;
/** A name has at most 512 bytes. */
export const REPORT_BYTES_MAX = HEADER_BYTES + 5 + 512;

export interface ReportQuestion {
  readonly kind: typeof REPORT.question;
  readonly id: number;
  readonly sentMs: number;
  readonly about: number;
  /**
   * How long ago the asker itself received the update, in ms. This distinguishes two failures of the same
   * member.
   */
  readonly agoMs: number;
  /** The name of a member, or the id of a broadcast. */
  readonly text: string;
}

export interface ReportAnswer {
  readonly kind: typeof REPORT.answer;
  readonly id: number;
  readonly sentMs: number;
  /**
   * For `members`: the two sums of their names, and how long the list has not changed, in ms. Otherwise: how
   * long ago the update arrived, in ms.
   */
  readonly values: readonly [number, number, number];
}

interface ReportRumor {
  readonly kind: typeof REPORT.rumor;
  readonly id: number;
}

export function encodeReportQuestion({ id, sentMs, about, agoMs, text }: Omit<ReportQuestion, 'kind'>): Uint8Array {
  const name = bytesOf(text);
  const view = begin(HEADER_BYTES + 5 + name.length, REPORT.question, id, sentMs);
  view.setUint8(HEADER_BYTES, about);
  view.setUint32(HEADER_BYTES + 1, agoMs, true);
  const out = new Uint8Array(view.buffer);
  out.set(name, HEADER_BYTES + 5);
  return out;
}

export function encodeReportAnswer({ id, sentMs, values }: Omit<ReportAnswer, 'kind'>): Uint8Array {
  const view = begin(ANSWER_BYTES, REPORT.answer, id, sentMs);
  for (const [i, value] of values.entries()) view.setUint32(HEADER_BYTES + 4 * i, value, true);
  return new Uint8Array(view.buffer);
}

export function encodeReportRumor(id: number): Uint8Array {
  return new Uint8Array(begin(RUMOR_BYTES, REPORT.rumor, id).buffer);
}

/** Returns undefined when the body is not valid. */
export function parseReport(body: Uint8Array): ReportQuestion | ReportAnswer | ReportRumor | undefined {
  if (body.length < RUMOR_BYTES) return undefined;
  const view = new DataView(body.buffer, body.byteOffset, body.length);
  const id = view.getFloat64(1, true);
  if (!Number.isSafeInteger(id)) return undefined;
  if (body[0] === REPORT.rumor && body.length === RUMOR_BYTES) return { kind: REPORT.rumor, id };
  if (body.length < HEADER_BYTES + 5) return undefined;
  const sentMs = view.getFloat64(9, true);
  if (!Number.isSafeInteger(sentMs)) return undefined;
  if (body[0] === REPORT.answer && body.length === ANSWER_BYTES) {
    const value = (i: number): number => view.getUint32(HEADER_BYTES + 4 * i, true);
    return { kind: REPORT.answer, id, sentMs, values: [value(0), value(1), value(2)] };
  }
  const about = view.getUint8(HEADER_BYTES);
  if (body[0] !== REPORT.question || about > REPORT_ABOUT.rumor) return undefined;
  const agoMs = view.getUint32(HEADER_BYTES + 1, true);
  return { kind: REPORT.question, id, sentMs, about, agoMs, text: textOf(body.subarray(HEADER_BYTES + 5)) };
}

function begin(length: number, kind: number, id: number, sentMs?: number): DataView<ArrayBuffer> {
  const view = new DataView(new ArrayBuffer(length));
  view.setUint8(0, kind);
  view.setFloat64(1, id, true);
  if (sentMs !== undefined) view.setFloat64(9, sentMs, true);
  return view;
}
