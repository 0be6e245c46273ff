import { PACKET } from '../kernels/layout.ts';

/**
 * The memory layout that the addon and udp-batched.ts share: an array of descriptors, followed by the bytes of the
 * datagrams. A descriptor has the codec's PACKET layout, and takes 48 bytes. native/io/udp_batch.hpp has the same
 * numbers.
 *
 * When sending, `peer` is the receiver and `localIp` the sender address (0.0.0.0 lets the system choose). `result` is 0
 * when the datagram was sent, else -errno.
 */
export const DESCRIPTOR = PACKET;

export const DESCRIPTOR_FLAG = {
  /** The failure is about the receiver. */
  unreachable: 1,
  /** localIp is known. */
  localKnown: 2,
  /** The addon has handled the datagram on the fast path. */
  taken: 4,
  /** The engine has to act on a datagram that the addon has handled. */
  updates: 8,
  /** The addon has decrypted the datagram. Its content, `result` bytes long, follows it in its slot. */
  opened: 16,
} as const;

/** Maximum number of datagrams per receive or send call. */
export const BATCH_PACKETS = 64;
/** Space for one received datagram: the largest that IP allows. */
export const SLOT_BYTES = 65536;
export const DESCRIPTORS_BYTES = BATCH_PACKETS * DESCRIPTOR.stride;
