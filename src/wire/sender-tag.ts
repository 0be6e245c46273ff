import { HASH_START, mixBits } from '../util/hash.ts';

/**
 * A packet of a layer names its sender, because NAT and routing change source addresses. The name itself may
 * have 512 bytes, so the packet ends with two little-endian u32 that are derived from it: its position on the
 * ring, and nameCheck(). TAGGED in the layer's id byte says that they are there.
 */
export const SENDER_TAG_BYTES = 8;
export const TAGGED = 0x40;

/** A hash of a name that is independent of its position on the ring. */
export function nameCheck(name: Uint8Array): number {
  let hash = HASH_START ^ name.length;
  for (let i = 0; i < name.length; i++) hash = Math.imul(hash + (name[i] as number) + 1, 0x9e3779b1) ^ (hash >>> 15);
  return mixBits(hash);
}

export function senderTag(position: number, name: Uint8Array): Uint8Array {
  const tag = new DataView(new ArrayBuffer(SENDER_TAG_BYTES));
  tag.setUint32(0, position, true);
  tag.setUint32(4, nameCheck(name), true);
  return new Uint8Array(tag.buffer);
}
