import { type Address, plainIp } from '../util/address.ts';
import { concatBytes } from '../util/bytes.ts';

/**
 * The payload of the ack on a watch connection: IP and port of the initiator, then of the acceptor, as one side sees
 * them. A proxy or a NAT on the way makes the two views differ.
 */
export function encodeEndpoints(initiator: Address, acceptor: Address): Uint8Array {
  return concatBytes([initiator, acceptor].flatMap(({ ip, port }) => [plainIp(ip), Uint8Array.of(port >> 8, port)]));
}
