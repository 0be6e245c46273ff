import { lookup } from 'node:dns/promises';
import { parseAddressParts, parseIp } from '../../core/util/address.ts';
import { invalidArgument } from '../../core/util/error-helpers.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { invalidValue } from './describe.ts';

/** Default port of memberlist (protocol §2). */
export const DEFAULT_PORT = 7946;
/** The ports that the nodes of one machine use when they have no `bind`. */
export const LOCAL_PORTS: readonly number[] = Array.from({ length: 256 }, (_, i) => DEFAULT_PORT + i);

/**
 * Stands for the host when `bind` names only a port. It means all IPv4 addresses, and IPv6 too if the node needs it.
 */
export const ANY_HOST = '';

/** A host and a port, before the name is resolved. */
export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/**
 * Parses `host`, `host:port`, `[ipv6]:port`, `ipv6` or `name/host:port`. The node name before the slash is
 * accepted for compatibility and ignored. Throws ERR_ARGUMENT_INVALID, which names `field`.
 */
export function parseHostPort(text: string, defaultPort: number, field: string): HostPort {
  const { host, port = defaultPort } = parseAddressParts(text.slice(text.indexOf('/') + 1)) ?? {};
  if (!host) {
    throw invalidArgument(invalidValue(field, text, '"host:port" with a port up to 65535 (IPv6 in brackets)'));
  }
  if (isLinkLocal(host)) throw new HearsayError('ERR_ARGUMENT_INVALID', invalidValue(field, text, NOT_LINK_LOCAL));
  return { host, port };
}

/**
 * The "expected ..." part of the error message for a link-local address. Such an address is refused because it is
 * useless without an IPv6 zone id, and members exchange addresses without one.
 */
export const NOT_LINK_LOCAL =
  'another address of that machine than its link-local one (fe80:...), which members cannot use';

export function isLinkLocal(host: string): boolean {
  return /^fe[89ab][0-9a-f]:/i.test(host);
}

/** The IPs of an address or a host name. Rejects with ERR_RESOLVE_FAILED, which names `field`. */
export async function resolveHost(host: string, field: string): Promise<Uint8Array[]> {
  const literal = parseIp(host);
  if (literal) return [literal];
  try {
    const found = await lookup(host, { all: true, verbatim: true });
    return found.flatMap(({ address }) => (isLinkLocal(address) ? [] : (parseIp(address) ?? [])));
  } catch (cause) {
    throw new HearsayError(
      'ERR_RESOLVE_FAILED',
      `${field}: the host name ${JSON.stringify(host)} could not be resolved (${(cause as Error).message}); check it or pass an IP`,
      { cause },
    );
  }
}
