import { fromHex } from './bytes.ts';
import { parseText } from './parse.ts';

/**
 * The address of a node. `ip` holds 4 or 16 bytes and is compared byte by byte, as memberlist does. So an
 * IPv4 address and its mapped 16-byte form are different addresses (protocol §9.1).
 */
export interface Address {
  /** 4 bytes for IPv4, 16 for IPv6. */
  readonly ip: Uint8Array;
  /** The port, for both UDP and TCP. */
  readonly port: number;
}

/**
 * True when both addresses reach the same socket: an IPv4 address equals its mapped 16-byte form. Use it to
 * compare the sender that a socket reports with the address that a member announces. The member table
 * compares bytes.
 */
export function sameEndpoint(a: Address, b: Address): boolean {
  return a.port === b.port && sameHost(a.ip, b.ip);
}

/** True when both IPs reach the same host: an IPv4 address equals its mapped 16-byte form. */
export function sameHost(a: Uint8Array, b: Uint8Array): boolean {
  const fromA = a.length === 16 && isMappedV4(a) ? 12 : 0;
  const fromB = b.length === 16 && isMappedV4(b) ? 12 : 0;
  if (a.length - fromA !== b.length - fromB) return false;
  for (let i = 0; i < a.length - fromA; i++) if (a[fromA + i] !== b[fromB + i]) return false;
  return true;
}

/** The 4 bytes of a mapped IPv4 address. Other addresses are returned unchanged. */
export function plainIp(ip: Uint8Array): Uint8Array {
  return ip.length === 16 && isMappedV4(ip) ? ip.subarray(12) : ip;
}

/** True for 127.0.0.0/8 and ::1. */
export function isLoopback(ip: Uint8Array): boolean {
  if (ip.length === 4) return ip[0] === 127;
  if (isMappedV4(ip)) return ip[12] === 127;
  return ip.length === 16 && ip[15] === 1 && ip.subarray(0, 15).every((byte) => byte === 0);
}

/** `10.0.0.1:7946` or `[fe80::1]:7946`. */
export function formatAddress({ ip, port }: Address): string {
  return formatHostPort(formatIp(ip), port);
}

/** Like formatAddress(), for a host name or IP text: `example.org:80` or `[fe80::1]:80`. */
export function formatHostPort(host: string, port: number): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Text of an IP. A mapped IPv4 address prints as `::ffff:a.b.c.d`. */
export function formatIp(ip: Uint8Array): string {
  if (ip.length === 4) return `${ip[0]}.${ip[1]}.${ip[2]}.${ip[3]}`;
  if (ip.length !== 16) return '';
  if (isMappedV4(ip)) return `::ffff:${ip.subarray(12).join('.')}`;
  const groups: number[] = [];
  for (let i = 0; i < 16; i += 2) groups.push(((ip[i] as number) << 8) | (ip[i + 1] as number));
  return compressGroups(groups);
}

/** The text that a socket of the operating system expects: mapped IPv4 becomes plain IPv4. */
export function socketHost(ip: Uint8Array): string {
  return formatIp(plainIp(ip));
}

/** Parses the text of an IPv4 (4 bytes) or IPv6 (16 bytes) address; undefined when it is neither. */
export function parseIp(text: string): Uint8Array | undefined {
  return text.includes(':') ? parseV6(text) : parseV4(text);
}

/** The host and port of an address text. Either may be missing. */
export interface AddressParts {
  /** The host, without IPv6 brackets. It is '' for the text `:8600`, and undefined for `8600`. */
  readonly host: string | undefined;
  readonly port: number | undefined;
}

/** Splits `host`, `host:port`, `:port`, `port`, `ipv6`, `[ipv6]` or `[ipv6]:port`. */
export function parseAddressParts(value: unknown): AddressParts | undefined {
  const text = typeof value === 'boolean' ? '' : (parseText(value)?.trim() ?? '');
  if (parseIp(text)) return { host: text, port: undefined };
  const match = /^(?:(\d+)|(?:\[([^\]]+)\]|([^:/\s[\],;|="'{}]*))(?::(\d+))?)$/.exec(text);
  if (!match || text === '') return undefined;
  const [, alone, bracketed, plain, digits = alone] = match;
  const port = digits === undefined ? undefined : Number(digits);
  // Refuse a host that consists only of digits, because resolvers read it as an IPv4 address in the obsolete form of
  // one number.
  const isWrongHost = bracketed === undefined ? /^\d+$/.test(plain ?? '') : !parseIp(bracketed);
  return isWrongHost || (port ?? 0) > 65_535 ? undefined : { host: bracketed ?? plain, port };
}

/** True when an address of 16 bytes is ::ffff:a.b.c.d. */
export function isMappedV4(ip: Uint8Array): boolean {
  for (let i = 0; i < 10; i++) if (ip[i] !== 0) return false;
  return ip[10] === 0xff && ip[11] === 0xff;
}

function parseV4(text: string): Uint8Array | undefined {
  const parts = text.split('.');
  if (parts.length !== 4) return undefined;
  const out = new Uint8Array(4);
  for (let i = 0; i < 4; i++) {
    const part = parts[i] as string;
    if (!/^\d{1,3}$/.test(part) || Number(part) > 255) return undefined;
    out[i] = Number(part);
  }
  return out;
}

function parseV6(text: string): Uint8Array | undefined {
  const bare = text.split('%', 1)[0] as string;
  const url = `http://[${bare}]`;
  if (!/^[\da-f:.]+$/i.test(bare) || !URL.canParse(url)) return undefined;
  // URL writes an embedded IPv4 address as two groups.
  const canonical = new URL(url).hostname.slice(1, -1);
  const [head = [], tail = []] = canonical.split('::').map((half) => (half === '' ? [] : half.split(':')));
  const groups = [...head, ...new Array<string>(8 - head.length - tail.length).fill('0'), ...tail];
  return fromHex(groups.map((group) => group.padStart(4, '0')).join(''));
}

function compressGroups(groups: readonly number[]): string {
  let bestStart = -1;
  let bestLength = 1;
  for (let i = 0; i < 8; i++) {
    let length = 0;
    while (i + length < 8 && groups[i + length] === 0) length++;
    if (length > bestLength) {
      bestStart = i;
      bestLength = length;
    }
  }
  const text = groups.map((group) => group.toString(16));
  if (bestStart < 0) return text.join(':');
  return `${text.slice(0, bestStart).join(':')}::${text.slice(bestStart + bestLength).join(':')}`;
}
