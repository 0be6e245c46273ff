import { isIP } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import { checkIdentity } from '../../cluster/seeds/tls-identity.ts';
import { parseAddressParts } from '../../core/util/address.ts';

/**
 * Splits a check's address into host and port. `[::1]:5432` gives the host ::1 and the port 5432. An address without a
 * host, such as `:5432`, means this machine.
 */
export function targetOf(address: string): { readonly host: string; readonly port: number } {
  const { host, port } = parseAddressParts(address) ?? {};
  if (port === undefined) throw new Error(`${address} has no port`);
  return { host: host || '127.0.0.1', port };
}

/** A URL as the API and the log show it: without its user and password. A user alone is often a token. */
export function shownUrl(url: string): string {
  return url.replace(/^([^/]*\/\/)?[^/?#]*@/, '$1***@');
}

/**
 * Builds the TLS options of a check. The certificate must match `tlsName`, or the host if there is no `tlsName`. If
 * that name is an IP, no SNI is sent, because SNI must not carry an IP (RFC 6066, section 3).
 */
export function tlsOptions(
  host: string,
  { verifiesTls, tlsName }: { readonly verifiesTls: boolean; readonly tlsName?: string },
): ConnectionOptions {
  const name = tlsName || host;
  return {
    rejectUnauthorized: verifiesTls,
    servername: isIP(name) ? '' : name,
    checkServerIdentity: (_, certificate) => checkIdentity(name, certificate),
  };
}
