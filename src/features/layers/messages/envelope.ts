import { ByteReader } from '../../../core/util/byte-reader.ts';
import { ByteWriter } from '../../../core/util/byte-writer.ts';
import { bytesOf, textOf } from '../../../core/util/bytes.ts';

/**
 * A message between two members in the layer `messages` (docs/internals/wire.md §13). `to` and `from` are names. An
 * observer who replays an envelope can forge the address of the packet, but not these names.
 *
 *   kind u8 | id f64 | time f64 | length of `to` u16 | length of `from` u16 | to | from | data
 *
 *   data of a request  requestKind u8 | the sender's timeout u32 LE, ms | the request
 *   data of an answer  outcome u8: 0 answer, 1 error, 2 takes no such requests | the answer, or a text that says why
 *
 * `requestKind` says what the request is:
 *
 *   0  A request for the program.
 *   1  A request about keys. Its first byte is the step:
 *        0, 1, 2  followed by a key: accept it (0), encrypt with it (1), or forget all others (2).
 *        3        followed by an 8-byte fingerprint: forget that key.
 *        4        list the fingerprints of all keys, the primary first. If a byte 1 follows the step, the answer goes
 *                 on with 8 zero bytes and the failed members (length u16, name).
 *   2  The `name:port` of a service's instance. The answer is the instance's problem.
 *   3  The notice that the sender had declared the receiver dead.
 *   4  An operator's request. Both the request and the answer are JSON:
 *        {"what":"maps"}                    gives the names of the open maps.
 *        {"what":"suspicion","name"}        gives the latest report about that member, or null.
 *        {"what":"drain","service","undo"}  gives the number of instances.
 *   5  A request for the program, as a topic frame.
 *   6  A notice between a publisher and a subscriber: one byte (NOTICE in topics/wire.ts).
 *   7  An empty request, which only makes the receiver ask for the sender's clock. The answer is outcome 2.
 */
export interface Envelope {
  readonly kind: number;
  /** A random integer below 2^53. An answer has the id of its request. */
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

export const ENVELOPE = {
  /** A message of the program, from send(). */
  message: 0,
  request: 1,
  answer: 2,
  /** Asks: "What does your clock say?" */
  clockRequest: 3,
  /** The answer to `clockRequest`. The clock's reading is in `sentMs`. */
  clockAnswer: 4,
  /** A message of the program with a topic. The data is a frame of the layer `topics`. */
  topicMessage: 5,
} as const;

export const ENVELOPE_HEADER_BYTES = 21;

export function encodeEnvelope({ kind, id, sentMs, to, from, data }: Envelope): Uint8Array {
  const receiver = bytesOf(to);
  const sender = bytesOf(from);
  const out = new ByteWriter(ENVELOPE_HEADER_BYTES + receiver.length + sender.length + data.length);
  out.u8(kind).f64(id).f64(sentMs).u16(receiver.length).u16(sender.length);
  return out.bytes(receiver).bytes(sender).bytes(data).finish();
}

/** Returns undefined when the envelope is invalid. */
export function parseEnvelope(bytes: Uint8Array): Envelope | undefined {
  const input = new ByteReader(bytes);
  const [kind, id, sentMs, toLength, fromLength] = [input.u8(), input.f64(), input.f64(), input.u16(), input.u16()];
  if (kind > ENVELOPE.topicMessage || !Number.isSafeInteger(id) || !Number.isSafeInteger(sentMs)) return undefined;
  const [to, from] = [input.bytes(toLength), input.bytes(fromLength)];
  if (!input.ok || fromLength === 0) return undefined;
  return { kind, id, sentMs, to: textOf(to), from: textOf(from), data: input.rest() };
}
