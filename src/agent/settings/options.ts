import { soleRoutedV6 } from '../../cluster/input/advertise.ts';
import { NO_KEYS } from '../../cluster/input/keys-option.ts';
import { parseAddressParts } from '../../core/util/address.ts';
import { defined, type Overrides } from '../../core/util/options.ts';
import { type ClusterOptions, HearsayError, type Logger } from '../../index.ts';
import { keysIn } from '../input/secrets.ts';
import { readText, type Warn } from '../input/text.ts';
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
