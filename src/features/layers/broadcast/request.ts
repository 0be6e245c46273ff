import { ByteReader } from '../../../core/util/byte-reader.ts';
import { ByteWriter } from '../../../core/util/byte-writer.ts';
import type { Combination } from './combine.ts';

/**
 * The kinds of request that travel over the tree. `program` is for the program's handler, `members` asks for a digest
 * of the member list, and `message` asks whether all parts of a long message have arrived. The engine's thread answers
 * the last two.
 */
export const ASKED = { program: 0, members: 1, message: 2 } as const;
/** After the id in a request of the kind `message`, this asks whether the part with that id has arrived. */
export const ASKED_PART = '?';

/** A request that is broadcast over the tree. Encoded as: kind (COMBINE) u8 | limit u16 | requestKind u8 | text. */
export interface TreeRequest extends Combination {
  /** A value of ASKED. */
  readonly requestKind: number;
  readonly text: Uint8Array;
}

const HEADER_BYTES = 4;

export function encodeRequest({ kind, limit, requestKind, text }: TreeRequest): Uint8Array {
  return new ByteWriter(HEADER_BYTES + text.length).u8(kind).u16(limit).u8(requestKind).bytes(text).finish();
}

export function parseRequest(data: Uint8Array): TreeRequest | undefined {
  const input = new ByteReader(data);
  const request = { kind: input.u8(), limit: input.u16(), requestKind: input.u8(), text: input.rest() };
  return input.ok ? request : undefined;
}
