/**
 * A datagram where it was received, with its addresses as numbers. A socket fills the same object again for
 * each datagram: an object and a lookup per packet cost more than a comparison of its bytes.
 */
export interface RawPacket {
  /** The 4 bytes of an IPv4 address, as they are in memory. */
  fromIp: number;
  fromPort: number;
  /** The address to which it was sent; 0 when unknown. */
  localIp: number;
  bytes: Uint8Array;
  offset: number;
  length: number;
}
