import { ByteReader } from '../../../core/util/byte-reader.ts';
import { ByteWriter } from '../../../core/util/byte-writer.ts';

/**
 * The messages of averaging (docs/internals/wire.md §10); an exchange consists of two:
 *
 *   kind u8 | id (8 bytes) | cycles left u8 | value f64 LE
 */
export interface Average {
  readonly kind: number;
  /** Eight random bytes that identify one averaging. */
  readonly id: Uint8Array;
  /**
   * Number of exchanges that the sender will still start. It lets a member that joins the averaging later finish at the
   * same time as the others.
   */
  readonly cycles: number;
  /**
   * In a push: the sender's value, 0 to 1. In an answer: by how much the receiver must reduce its value, -0.5
   * to 0.5. In a refusal: 0.
   */
  readonly value: number;
}

/**
 * The kinds of message. A member answers a push with `refusal` when it already takes part in too many other averagings.
 */
export const AVERAGE_KIND = { push: 0, answer: 1, refusal: 2 } as const;
/** After 60 cycles all members agree to the last digit, however many there are. */
export const CYCLES_MAX = 60;
/** Maximum number of cycles that a program may request. Cycles beyond CYCLES_MAX add no accuracy, and are skipped. */
export const CYCLES_ASKED_MAX = 255;
export const AVERAGE_ID_BYTES = 8;
export const AVERAGE_BYTES = 1 + AVERAGE_ID_BYTES + 1 + 8;

export function encodeAverage({ kind, id, cycles, value }: Average): Uint8Array {
  return new ByteWriter(AVERAGE_BYTES).u8(kind).bytes(id).u8(cycles).f64(value).finish();
}

/** Returns undefined when the message is invalid. */
export function parseAverage(data: Uint8Array): Average | undefined {
  if (data.length !== AVERAGE_BYTES) return undefined;
  const input = new ByteReader(data);
  const [kind, id, cycles, value] = [input.u8(), input.bytes(AVERAGE_ID_BYTES), input.u8(), input.f64()];
  const isInRange = kind === AVERAGE_KIND.push ? value >= 0 && value <= 1 : value >= -0.5 && value <= 0.5;
  if (kind > AVERAGE_KIND.refusal || cycles > CYCLES_MAX || !isInRange) return undefined;
  return { kind, id, cycles, value };
}
