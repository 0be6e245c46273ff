// The engine checks the source of each packet. net.BlockList takes 20 to 150 times as long, because it needs the
// address as a text.
import { isMappedV4, parseIp } from '../../util/address.ts';

/** A network: all addresses whose first `bits` bits equal those of `ip`. */
export interface Network {
  readonly ip: Uint8Array;
  readonly bits: number;
}

/** Parses "10.0.0.0/8" or "fd00::/8"; undefined when it is neither. */
export function parseCidr(text: string): Network | undefined {
  const slash = text.indexOf('/');
  const ip = slash < 0 ? undefined : parseIp(text.slice(0, slash));
  const digits = text.slice(slash + 1);
  if (ip === undefined || !/^\d{1,3}$/.test(digits) || Number(digits) > ip.length * 8) return undefined;
  return { ip, bits: Number(digits) };
}

/**
 * True when the address is in one of the networks. A mapped IPv4 address counts as the IPv4 address too, so a peer
 * cannot avoid the check by writing its address in another form.
 */
export function isAllowed(networks: readonly Network[], ip: Uint8Array): boolean {
  const v4At = ip.length === 16 && isMappedV4(ip) ? 12 : 0;
  for (const network of networks) if (contains(network, ip, network.ip.length === 4 ? v4At : 0)) return true;
  return false;
}

function contains(network: Network, ip: Uint8Array, at: number): boolean {
  if (ip.length - at !== network.ip.length) return false;
  const whole = network.bits >> 3;
  for (let i = 0; i < whole; i++) if (ip[at + i] !== network.ip[i]) return false;
  const rest = network.bits & 7;
  return rest === 0 || ((ip[at + whole] as number) ^ (network.ip[whole] as number)) >> (8 - rest) === 0;
}
