// A turn of a single message has one short record. It crosses threads as bare bytes, because cloning nested
// objects takes half as long again.
//
//   id i32 | credit u32 | data
import type { LinkCommand, LinkEvent } from '../../calls/link-port.ts';
import { concatBytes, totalLength } from '../../util/bytes.ts';

const HEAD_BYTES = 8;
/** For more than this, a further copy costs more than the objects. */
const DATA_BYTES_MAX = 2048;

/** undefined unless the turn is one short write without a receipt, or one short arrival. */
export function packRecord(turn: readonly (LinkCommand | LinkEvent)[]): Uint8Array | undefined {
  const only = turn.length === 1 ? turn[0] : undefined;
  const isPlain = only?.kind === 'data' || (only?.kind === 'write' && !only.wantsReceipt);
  if (!isPlain) return undefined;
  const pieces = only.kind === 'data' ? [only.data] : only.pieces;
  if (totalLength(pieces) > DATA_BYTES_MAX) return undefined;
  const bytes = concatBytes([new Uint8Array(HEAD_BYTES), ...pieces]);
  const head = new DataView(bytes.buffer);
  head.setInt32(0, only.id);
  head.setUint32(4, only.credit);
  return bytes;
}

export function unpackArrival(bytes: Uint8Array): Extract<LinkEvent, { readonly kind: 'data' }> {
  const head = new DataView(bytes.buffer);
  return { kind: 'data', id: head.getInt32(0), data: bytes.subarray(HEAD_BYTES), credit: head.getUint32(4) };
}

export function unpackWrite(bytes: Uint8Array): LinkCommand {
  const { id, data, credit } = unpackArrival(bytes);
  return { kind: 'write', id, pieces: [data], credit, wantsReceipt: false };
}

/** The same with the pieces of each write joined, because a view crosses threads with all memory behind it. */
export function withJoinedPieces(commands: readonly LinkCommand[]): LinkCommand[] {
  return commands.map((one) => (one.kind === 'write' ? { ...one, pieces: [concatBytes(one.pieces)] } : one));
}
