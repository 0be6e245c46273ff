import { bytesOf, textOf } from '../../util/bytes.ts';

/**
 * A message between two members in the layer `messages` (docs/internals/wire.md §13). `to` and `from` are
 * names. An observer who repeats a letter can forge the address of the packet, but not these names.
 *
 *   kind u8 | id f64 | time f64 | length of `to` u16 | length of `from` u16 | to | from | data
 */
export interface Letter {
  readonly kind: number;
  /** A random integer below 2^53. An answer has the id of its question. */
  readonly id: number;
  /**
   * When it was sent, in ms of the sender's own clock. This clock starts at a random number whenever the
   * sender's process starts.
   */
  readonly sentMs: number;
  readonly to: string;
  readonly from: string;
  readonly data: Uint8Array;
}

export const LETTER = {
  /** A message of the program, from send(). */
  message: 0,
  question: 1,
  answer: 2,
  /** Asks: "What does your clock say?" */
  clockQuestion: 3,
  /** The answer; the time is in `sentMs`. */
  clockAnswer: 4,
  /** A message of the program with a topic. The data is a frame of the layer `topics`. */
  topicMessage: 5,
} as const;

export const LETTER_HEADER_BYTES = 21;

export function encodeLetter({ kind, id, sentMs, to, from, data }: Letter): Uint8Array {
  const receiver = bytesOf(to);
  const sender = bytesOf(from);
  const out = new Uint8Array(LETTER_HEADER_BYTES + receiver.length + sender.length + data.length);
  const view = new DataView(out.buffer);
  view.setUint8(0, kind);
  view.setFloat64(1, id, true);
  view.setFloat64(9, sentMs, true);
  view.setUint16(17, receiver.length, true);
  view.setUint16(19, sender.length, true);
  out.set(receiver, LETTER_HEADER_BYTES);
  out.set(sender, LETTER_HEADER_BYTES + receiver.length);
  out.set(data, out.length - data.length);
  return out;
}

/** Returns undefined when the letter is invalid. */
export function parseLetter(bytes: Uint8Array): Letter | undefined {
  if (bytes.length < LETTER_HEADER_BYTES) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const kind = view.getUint8(0);
  const id = view.getFloat64(1, true);
  const sentMs = view.getFloat64(9, true);
  const toEnd = LETTER_HEADER_BYTES + view.getUint16(17, true);
  const fromEnd = toEnd + view.getUint16(19, true);
  if (kind > LETTER.topicMessage || !Number.isSafeInteger(id) || !Number.isSafeInteger(sentMs)) return undefined;
  if (fromEnd > bytes.length || fromEnd === toEnd) return undefined;
  const to = textOf(bytes.subarray(LETTER_HEADER_BYTES, toEnd));
  return { kind, id, sentMs, to, from: textOf(bytes.subarray(toEnd, fromEnd)), data: bytes.subarray(fromEnd) };
}
