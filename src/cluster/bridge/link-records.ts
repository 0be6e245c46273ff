// A turn of a single call has one short record. It crosses threads as bare bytes, because cloning nested
// objects takes half as long again.
//
//   id i32 | credit u32 | data
import type { LinkCommand, LinkEvent } from '../../calls/link-port.ts';

const HEAD_BYTES = 8;
/** For more than this, a further copy costs more than the objects. */
const DATA_BYTES_MAX = 2048;

/** undefined unless the turn is one short write without a receipt, or one short arrival. */
export function packRecord(turn: readonly (LinkCommand | LinkEvent)[]): Uint8Array | undefined {
  const only = turn.length === 1 ? turn[0] : undefined;
  const isPlain = only?.kind === 'data' || (only?.kind === 'write' && !only.wantsReceipt);
  if (!isPlain || only.data.length > DATA_BYTES_MAX) return undefined;
  const bytes = new Uint8Array(HEAD_BYTES + only.data.length);
  const head = new DataView(bytes.buffer);
  head.setInt32(0, only.id);
  head.setUint32(4, only.credit);
  bytes.set(only.data, HEAD_BYTES);
  return bytes;
}

export function unpackRecord<Kind extends 'write' | 'data'>(
  kind: Kind,
  bytes: Uint8Array,
): { kind: Kind; id: number; data: Uint8Array; credit: number; wantsReceipt: false } {
  const head = new DataView(bytes.buffer);
  return {
    kind,
    id: head.getInt32(0),
    data: bytes.subarray(HEAD_BYTES),
    credit: head.getUint32(4),
    wantsReceipt: false,
  };
}
