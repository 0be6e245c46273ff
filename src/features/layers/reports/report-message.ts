import { ByteReader } from '../../../core/util/byte-reader.ts';
import { ByteWriter } from '../../../core/util/byte-writer.ts';
import { bytesOf, textOf } from '../../../core/util/bytes.ts';

/**
 * What members say in the layer `reports` (docs/internals/wire.md §15), all little-endian:
 *
 *   request   0 | id f64 | time f64 | subject u8 | ago u32 | text
 *   answer    1 | id f64 | time f64 | three u32
 *   rumor     2 | id f64
 *
 * `time` is what the asker's clock said when it sent the request. The answer repeats it, so the round trip is known
 * even when the request was sent twice. A member gossips a rumor when it first receives it.
 *
 * For the subject `members`, the answer's first two u32 are a digest of the living members: the sum of their ring
 * positions, and the sum of the hashes of these positions. For the other subjects, the first u32 says how long ago the
 * member received the update, and `ffffffff` means that it has not received it.
 */
export const REPORT = { request: 0, answer: 1, rumor: 2 } as const;

/** What a request is about. All but `members` ask: "When did you receive this update?" */
export const REPORT_SUBJECT = { members: 0, join: 1, update: 2, dead: 3, leave: 4, broadcast: 5, rumor: 6 } as const;

const RUMOR_BYTES = 9;
const HEADER_BYTES = 17;
const ANSWER_BYTES = HEADER_BYTES + 12;
/** A name has at most 512 bytes. */
export const REPORT_BYTES_MAX = HEADER_BYTES + 5 + 512;

export interface ReportQuery {
  readonly kind: typeof REPORT.request;
  readonly id: number;
  readonly sentMs: number;
  readonly subject: number;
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
   * For the subject `members`, the first two values are the digest of the member list (see REPORT). The third says for
   * how many ms that list has not changed. For the other subjects, the first value says how many ms ago the update
   * arrived.
   */
  readonly values: readonly [number, number, number];
}

interface ReportRumor {
  readonly kind: typeof REPORT.rumor;
  readonly id: number;
}

export function encodeReportQuery({ id, sentMs, subject, agoMs, text }: Omit<ReportQuery, 'kind'>): Uint8Array {
  const name = bytesOf(text);
  const out = new ByteWriter(HEADER_BYTES + 5 + name.length).u8(REPORT.request).f64(id).f64(sentMs);
  return out.u8(subject).u32(agoMs).bytes(name).finish();
}

export function encodeReportAnswer({ id, sentMs, values }: Omit<ReportAnswer, 'kind'>): Uint8Array {
  const out = new ByteWriter(ANSWER_BYTES).u8(REPORT.answer).f64(id).f64(sentMs);
  return out.u32(values[0]).u32(values[1]).u32(values[2]).finish();
}

export function encodeReportRumor(id: number): Uint8Array {
  return new ByteWriter(RUMOR_BYTES).u8(REPORT.rumor).f64(id).finish();
}

/** Returns undefined when the body is not valid. */
export function parseReport(body: Uint8Array): ReportQuery | ReportAnswer | ReportRumor | undefined {
  const input = new ByteReader(body);
  const [kind, id] = [input.u8(), input.f64()];
  if (!Number.isSafeInteger(id)) return undefined;
  if (kind === REPORT.rumor && body.length === RUMOR_BYTES) return { kind, id };
  const sentMs = input.f64();
  if (!Number.isSafeInteger(sentMs)) return undefined;
  if (kind === REPORT.answer && body.length === ANSWER_BYTES)
    return { kind, id, sentMs, values: [input.u32(), input.u32(), input.u32()] };
  const [subject, agoMs] = [input.u8(), input.u32()];
  if (!input.ok || kind !== REPORT.request || subject > REPORT_SUBJECT.rumor) return undefined;
  return { kind, id, sentMs, subject, agoMs, text: textOf(input.rest()) };
}
