import { HASH_START, mixBits } from '../util/hash.ts';

/**
 * The size of the sender tag, with which a layer's packet ends. The tag identifies the sender, because NAT and routing
 * change source addresses. A name may have 512 bytes, so the tag holds two hashes of it instead, as little-endian u32:
 * the sender's position on the ring, and nameCheck().
 */
export const SENDER_TAG_BYTES = 8;
/** This bit in the layer's id byte says that the packet has a sender tag. */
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
