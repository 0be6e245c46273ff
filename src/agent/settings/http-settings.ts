import { parseAddressParts } from '../../core/util/address.ts';
import { invalidConfig } from '../../core/util/error-helpers.ts';
import type { ListenOptions } from '../http/listen.ts';
import { checkProtection } from '../http/protection.ts';
import { tokensIn } from '../input/secrets.ts';
import { readText, type Warn } from '../input/text.ts';
import { HTTP_PORT } from '../system/places.ts';
import type { Settings } from './table.ts';

/** How many consecutive HTTP ports an agent tries by default, so that several agents can run on one machine. */
const HTTP_PORTS = 16;
/** Consul's default HTTP port. With `consulCompat`, the agent listens there too. */
const CONSUL_PORT = 8500;

/** Derives the HTTP server's listen addresses and access rules from the agent's settings. */
export function httpOptions(settings: Settings, warn?: Warn, advertised?: string): Omit<ListenOptions, 'routes'> {
  const { httpServer, httpCertificate, httpKey, httpName, behindProxy, allowRemoteWrite } = settings;
  if ((httpCertificate === undefined) !== (httpKey === undefined)) {
    throw invalidConfig('httpCertificate and httpKey go together: give both, or none');
  }
  const certificate = httpCertificate && httpKey ? { certFile: httpCertificate, keyFile: httpKey } : undefined;
  const access = {
    tokens: readTokens(settings, warn),
    hostNames: httpName,
    isBehindProxy: behindProxy,
    allowsRemoteWrite: allowRemoteWrite,
  };
  const addresses = addressesOf(settings.http, advertised);
  for (const { host } of addresses) checkProtection(host, access, certificate);
  const [first] = addresses;
  const alsoAt = first && settings.consulCompat ? [{ host: first.host, port: CONSUL_PORT }] : [];
  return { addresses, alsoAt, server: httpServer, access, ...(certificate ? { certificate } : {}) };
}

/** Reads the access tokens from the file named by the setting `httpTokens`, which has one token per line. */
export function readTokens({ httpTokens }: Settings, warn: Warn = () => undefined): readonly string[] {
  if (httpTokens === undefined) return [];
  try {
    const tokens = tokensIn(readText(httpTokens), warn);
    if (tokens.length > 0) return tokens;
    throw new Error(`${httpTokens} holds no token; make one with \`openssl rand -hex 32 > ${httpTokens}\``);
  } catch (error) {
    throw invalidConfig(`httpTokens: ${(error as Error).message}`);
  }
}

export function addressesOf(http: string | undefined, advertised?: string): ListenOptions['addresses'] {
  const host = '127.0.0.1';
  if (http === 'off') return [];
  if (http === undefined) {
    const ports = [...Array.from({ length: HTTP_PORTS }, (_, i) => HTTP_PORT + i), 0];
    return ports.map((port) => ({ host, port }));
  }
  return [addressOf(http, HTTP_PORT, advertised)];
}

/**
 * Parses an address such as `8600`, `:8600`, `10.0.0.1` or `10.0.0.1:8600`. A bare port, without a colon, means
 * loopback. A colon without a host means all IPv4 addresses, and IPv6 too if the agent's `advertised` host is IPv6.
 */
export function addressOf(
  text: string,
  defaultPort: number,
  advertised = '',
): { readonly host: string; readonly port: number } {
  const { host = '127.0.0.1', port = defaultPort } = parseAddressParts(text) ?? {};
  return { host: host || (advertised.includes(':') ? '::' : '0.0.0.0'), port };
}
