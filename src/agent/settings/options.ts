import { soleRoutedV6 } from '../../cluster/input/advertise.ts';
import { NO_KEYS } from '../../cluster/input/keys-option.ts';
import { parseAddressParts } from '../../core/util/address.ts';
import { invalidConfig } from '../../core/util/error-helpers.ts';
import { defined, type Overrides } from '../../core/util/options.ts';
import { type ClusterOptions, HearsayError, type Logger } from '../../index.ts';
import { checkProtection, type ListenOptions } from '../http/listen.ts';
import { keysIn, tokensIn } from '../input/secrets.ts';
import { readText, type Warn } from '../input/text.ts';
import { HTTP_PORT } from '../system/places.ts';
import type { Settings } from './table.ts';

/**
 * How long failed and left members stay listed. It is long enough for an operator to see in the morning what failed
 * overnight. Serf keeps gone members equally long.
 */
const KEEP_GONE_MS = 24 * 3600 * 1000;

/** Converts the agent's settings into the options of its Cluster. */
export function clusterOptions(settings: Settings, seeds: readonly string[], logger: Logger): AgentClusterOptions {
  const { name, bind, profile, tags, zone, label, allowedCidrs, tuning, serfPool } = settings;
  const keys = readKeys(settings);
  const options = defined<Overrides<ClusterOptions>>({
    name,
    bind,
    advertise: settings.advertise ?? podAddress(settings),
    profile,
    tags,
    zone,
    label,
    allowedCidrs,
    tuning: { keepGoneMs: KEEP_GONE_MS, ...tuning },
    serfPool,
    keys: keys.length > 0 ? keys : undefined,
    verifyIncoming: settings.verifyIncoming,
    verifyOutgoing: settings.verifyOutgoing,
    rejoinIntervalMs: settings.rejoinInterval,
    logger,
  });
  return { ...options, seeds };
}

/** The address of an IPv6 pod. Kubernetes lists no link-local endpoints, so such an IPv4 address is not the pod's. */
function podAddress({ join = [], bind = ':0' }: Settings): string | undefined {
  const bindsAll = ['', '::'].includes(parseAddressParts(bind)?.host ?? '');
  const ip = bindsAll && join.some((way) => way.startsWith('k8s=')) ? soleRoutedV6() : undefined;
  return ip && `[${ip}]`;
}

/**
 * The keys of the settings or of the keys file. Once the file exists, only its keys are used, because it is updated
 * with each key rotation.
 */
export function readKeys(
  { keys = [], keysFile }: Pick<Settings, 'keys' | 'keysFile'>,
  warn: Warn = () => undefined,
): readonly string[] {
  if (keys.includes(NO_KEYS) && (keys.length > 1 || keysFile !== undefined))
    throw new HearsayError('ERR_CONFIG_INVALID', 'keys: "none" goes neither with a key nor with keysFile');
  if (keysFile === undefined) return keys;
  try {
    return keysIn(readText(keysFile), warn);
  } catch (error) {
    const { message, cause } = error as Error;
    // A missing keys file is fine if the settings have keys, because the agent writes the file after its first start.
    if ((cause as NodeJS.ErrnoException | undefined)?.code === 'ENOENT' && keys.length > 0) return keys;
    throw new HearsayError('ERR_CONFIG_INVALID', `keysFile: ${message}`);
  }
}

export type AgentClusterOptions = ClusterOptions & { readonly seeds: readonly string[] };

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
