// Without a key, a member or leaf uses only loopback addresses.
import { isLoopback, parseIp, plainIp } from '../../core/util/address.ts';
import { isSource } from '../seeds/prefixes.ts';
import { DEFAULT_PORT, parseHostPort } from './resolve.ts';

export const LOOPBACK_NETWORKS: readonly string[] = ['127.0.0.0/8', '::1/128'];

/** The text of a refusal, with both ways out. `cause` says what would reach beyond loopback. */
export function needsKey(cause: string): string {
  return (
    `${cause}, and without a key hearsay uses only loopback. ` +
    'Make a key with `openssl rand -base64 32`, and start all members with HEARSAY_KEYS=<the key>. ' +
    "Or let everybody who reaches the port read and change the cluster: HEARSAY_KEYS=none (in code, keys: 'none')"
  );
}

/**
 * The problem with the first of these seeds and hosts that is not written as a loopback address. Host names and
 * lookups never pass, because what they find may change after the start.
 */
export function loopbackProblems(
  seeds: readonly string[],
  hosts: Readonly<Record<string, string | undefined>> = {},
): string[] {
  const seed = seeds.find((one) => isSource(one) || !isLoopbackHost(seedHost(one)));
  const [field, text] =
    seed === undefined
      ? (Object.entries(hosts).find(([, host]) => host && !isLoopbackHost(host)) ?? [])
      : ['seeds', seed];
  return field === undefined ? [] : [needsKey(`${field}: ${JSON.stringify(text)} is not a loopback address`)];
}

/** The loopback address from which these seeds can be reached. */
export function loopbackFor(seeds: readonly string[]): '127.0.0.1' | '::1' {
  const ips = seeds.map((seed) => parseIp(seedHost(seed)));
  return ips.length > 0 && ips.every((ip) => ip && plainIp(ip).length === 16) ? '::1' : '127.0.0.1';
}

function seedHost(seed: string): string {
  return parseHostPort(seed, DEFAULT_PORT, 'seeds').host;
}

export function isLoopbackHost(host: string): boolean {
  const ip = parseIp(host);
  return ip ? isLoopback(ip) : host.toLowerCase() === 'localhost';
}
