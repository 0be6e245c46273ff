// A turn of a single call has one short record. It crosses threads as bare bytes, because cloning nested
// objects takes half as long again.
//
//   id i32 | credit u32 | data
import type { LinkCommand, LinkEvent } from '../../util/link-port.ts';

const HEAD_BYTES = 8;
/** For more than this, a further copy costs more than the objects. */
const DATA_BYTES_MAX = 2048;

/** undefined unless the turn is one short write without a receipt, or one short arrival. */
export function packRecord(turn: readonly (LinkCommand | LinkEvent)[]): Uint8Array | undefined {
  const only = turn.length === 1 ? turn[0] : undefined;
  const isPlain = only?.kind === 'data' || (only?.kind === 'write' && !only.wantsReceipt);
  if (!isPlain || only.data.length > DATA_BYTES_MAX) return undefined;
  const bytes = new Uint8Array(HEAD_BYTES + only.data.length);
  new Int32Array(bytes.buffer, 0, 2).set([only.id, only.credit]);
  bytes.set(only.data, HEAD_BYTES);
  return bytes;
}

export function unpackRecord<Kind extends 'write' | 'data'>(
  kind: Kind,
  bytes: Uint8Array,
): { kind: Kind; id: number; data: Uint8Array; credit: number; wantsReceipt: false } {
  const [id = 0, credit = 0] = new Int32Array(bytes.buffer, 0, 2);
  return { kind, id, data: bytes.subarray(HEAD_BYTES), credit, wantsReceipt: false };
}
