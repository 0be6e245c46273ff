import { DEFAULT_PORT, parseHostPort } from '../../cluster/input/resolve.ts';
import { shownSeed } from '../../cluster/seeds/prefixes.ts';
import { parseSource } from '../../cluster/seeds/sources.ts';
import { parseList, plainName } from '../../core/util/parse.ts';
import { HANDLER_MEANING, parseHandler } from '../handlers/handler.ts';
import { COMPAT_NAMES } from '../metrics/compat.ts';
import { CHECKS, SERVICES } from '../services/kinds.ts';
import { expandAddresses } from './address-template.ts';
import {
  choice,
  KEY,
  type Kind,
  list,
  listenAddress,
  PAIRS,
  parsed,
  SettingRefusal,
  SWITCH,
  text,
  time,
  VALUES,
} from './kinds.ts';

/** Headings of --help and of the documents, in this order. */
export const GROUPS = {
  cluster: 'The cluster',
  keys: 'Encryption',
  http: 'Commands, dashboard and API',
  services: 'Services',
  run: 'The process',
} as const;

export interface Setting<T = unknown> {
  readonly kind: Kind<T>;
  readonly group: keyof typeof GROUPS;
  /** The setting's description for --help and the docs, without a final full stop. */
  readonly help: string;
  /**
   * The placeholder for the flag's value in --help. If it is absent, the setting has no flag. Secrets must have none,
   * because `ps` shows flags.
   */
  readonly flag?: string;
  /** The setting can be given only in a configuration file. */
  readonly isFileOnly?: true;
  readonly isSecret?: true;
  /** How an entry of the list is shown, if a part of it may be a secret. */
  readonly shown?: (entry: string) => string;
  /** The setting can change while the agent runs: SIGHUP applies the new value. */
  readonly isLive?: true;
  readonly default?: T;
  /** A description of the default behaviour, for a setting whose default is not a fixed value. */
  readonly otherwise?: string;
  /** What Serf, Consul and the library call it. Files may use these names. */
  readonly aliases?: readonly string[];
}

/** The longest time that leaving may take, ms. It is below the 10 s after which a stopping container is killed. */
const LEAVE_MS = 8000;
const HOST_PORT = parsed('"host:port" or "host"', (value) => parseHostPort(value.replace(/^:/, '0.0.0.0:'), 0, ''));
const ADDRESS: Kind<string> = {
  ...HOST_PORT,
  read: (given, place) => HOST_PORT.read(typeof given === 'string' ? expandAddresses(given) : given, place),
};

const LISTEN = listenAddress();

/**
 * All settings of the agent. This table is the source of the flags, the environment variables, the keys in files, the
 * validation of values, --help, and the table in docs/internals/agent.md.
 */
export const SETTINGS = {
  name: {
    kind: text('a name'),
    group: 'cluster',
    help: 'name of this member, unique in the cluster',
    flag: '<name>',
    otherwise: 'the host name, with the port when that is not 7946',
    aliases: ['node_name'],
  },
  join: {
    kind: list(
      parsed(
        'an address such as 10.0.0.7 or web-1:7946, dns+host, dnssrv+name, exec=command or k8s=service',
        (way) => parseSource(way) ?? parseHostPort(way, DEFAULT_PORT, ''),
      ),
      // A flag or a file entry that starts with `exec=` is not split, because the command may contain commas. An
      // environment variable is always split into seeds, because it cannot be repeated to give several.
      (ways, { source }) => (source !== 'variable' && /^\s*exec=/.test(ways) ? [ways] : seedsIn(ways)),
    ),
    group: 'cluster',
    help: 'seed to join through: an address, dns+host, dnssrv+name, exec=command or k8s=service',
    flag: '<address>',
    otherwise: 'the first agent of this machine',
    shown: shownSeed,
    aliases: ['start_join', 'retry_join', 'seeds'],
  },
  alone: {
    kind: SWITCH,
    group: 'cluster',
    help: 'do not join the other agents of this machine',
    flag: '',
    default: false,
  },
  bind: {
    kind: ADDRESS,
    group: 'cluster',
    help: 'address to listen on for other members, UDP and TCP',
    flag: '<address>',
    otherwise: '0.0.0.0, or 127.0.0.1 without a key, and the first free port from 7946 on',
    aliases: ['bind_addr'],
  },
  advertise: {
    kind: ADDRESS,
    group: 'cluster',
    help: 'address that other members use, if it differs from "bind"',
    flag: '<address>',
    otherwise: 'the address of this machine',
    aliases: ['advertise_addr'],
  },
  tags: {
    kind: PAIRS,
    group: 'cluster',
    help: 'tag of this member, such as role=web',
    flag: '<name=value>',
    isLive: true,
    aliases: ['node_meta'],
  },
  zone: {
    kind: text('one word', /^\S{1,256}$/),
    group: 'cluster',
    help: 'the datacenter of this member, one word (docs/datacenters.md)',
    flag: '<name>',
    aliases: ['datacenter'],
  },
  profile: {
    kind: choice(['fast', 'lan', 'wan', 'local']),
    group: 'cluster',
    help: 'timing of failure detection and gossip',
    flag: '<profile>',
    otherwise: 'fast, or lan when `tuning` sets the timing of probes or suspicions',
  },
  label: {
    kind: text(),
    group: 'cluster',
    help: 'cluster name that prevents accidental joins; not access control',
    flag: '<label>',
  },
  allowedCidrs: {
    kind: list(),
    group: 'cluster',
    help: 'accept members only from this CIDR range, such as 10.0.0.0/8',
    flag: '<network>',
    otherwise: 'all networks',
  },
  serfPool: {
    kind: SWITCH,
    group: 'cluster',
    help: 'be a member of a pool of Serf or Consul agents',
    flag: '',
    default: false,
  },
  rejoinInterval: {
    kind: time(),
    group: 'cluster',
    help: 'interval between attempts to reconnect to failed members',
    flag: '<time>',
    default: 30_000,
    aliases: ['retry_interval', 'reconnect_interval'],
  },
  tuning: {
    kind: VALUES,
    group: 'cluster',
    help: 'overrides of protocol values (docs/tuning.md)',
    isFileOnly: true,
  },
  keys: {
    kind: list(KEY),
    group: 'keys',
    help: 'gossip keys in base64: the first encrypts, all decrypt; "none" for an open network',
    isSecret: true,
    otherwise: 'only loopback addresses',
    aliases: ['encrypt_key'],
  },
  keysFile: {
    kind: text('the path of a file'),
    group: 'keys',
    help: 'keyring file, a JSON list or one key per line; the agent updates it',
    flag: '<file>',
    aliases: ['keyring_file'],
  },
  verifyIncoming: {
    kind: SWITCH,
    group: 'keys',
    help: 'reject unencrypted traffic; false while turning encryption on',
    flag: '<true|false>',
    default: true,
    aliases: ['encrypt_verify_incoming'],
  },
  verifyOutgoing: {
    kind: SWITCH,
    group: 'keys',
    help: 'encrypt outgoing traffic; false while turning encryption on',
    flag: '<true|false>',
    default: true,
    aliases: ['encrypt_verify_outgoing'],
  },
  http: {
    kind: LISTEN,
    group: 'http',
    help: 'address of the dashboard and the HTTP API, or "off"',
    flag: '<address>',
    otherwise: '127.0.0.1 and the first free port from 7380 on',
  },
  httpServer: {
    kind: choice(['auto', 'uws', 'node']),
    group: 'http',
    help: 'HTTP server: uWebSockets.js or node:http',
    flag: '<server>',
    default: 'auto',
  },
  httpTokens: {
    kind: text('the path of a file'),
    group: 'http',
    help: 'file of API tokens, one per line; all TCP clients then need one',
    flag: '<file>',
    isLive: true,
  },
  httpCertificate: {
    kind: text('the path of a file'),
    group: 'http',
    help: 'TLS certificate; turns on HTTPS',
    flag: '<file>',
  },
  httpKey: {
    kind: text('the path of a file'),
    group: 'http',
    help: 'private key of the TLS certificate',
    flag: '<file>',
  },
  httpName: {
    kind: list(),
    group: 'http',
    help: 'host name that browsers may use besides localhost',
    flag: '<name>',
  },
  behindProxy: {
    kind: SWITCH,
    group: 'http',
    help: 'a reverse proxy on this machine terminates TLS',
    flag: '',
    default: false,
  },
  allowRemoteWrite: {
    kind: SWITCH,
    group: 'http',
    help: 'allow writes from other machines that have a token',
    flag: '',
    default: false,
  },
  metrics: {
    kind: listenAddress(true),
    group: 'http',
    help: 'extra address for metrics and health checks, without authentication, such as :9101',
    flag: '<address>',
    otherwise: 'only at the API address',
  },
  metricsCompat: {
    kind: choice(COMPAT_NAMES),
    group: 'http',
    help: 'also export metrics under the names of this program',
    flag: '<program>',
  },
  socketMode: {
    kind: text('permissions such as 600 or 660', /^0?[0-7]{3}$/),
    group: 'http',
    help: 'permissions of the unix socket, which gives full access',
    flag: '<mode>',
    default: '600',
  },
  services: {
    kind: SERVICES,
    group: 'services',
    help: 'service definitions with their health checks (docs/consul.md)',
    isFileOnly: true,
    // The headers of checks may contain secrets.
    isSecret: true,
    isLive: true,
    aliases: ['service'],
  },
  checks: {
    kind: CHECKS,
    group: 'services',
    help: 'node checks: while one fails, all local services leave the rotation',
    isFileOnly: true,
    isSecret: true,
    isLive: true,
    aliases: ['check'],
  },
  dataDir: {
    kind: text('the path of a folder'),
    group: 'services',
    help: 'folder that keeps registrations and the KV store across restarts',
    flag: '<folder>',
    otherwise: 'a folder for this agent in ~/.local/state/hearsay',
  },
  dns: {
    kind: LISTEN,
    group: 'services',
    help: 'address of the DNS server (docs/dns.md), such as 127.0.0.1:8600',
    flag: '<address>',
    otherwise: 'off; 127.0.0.1:8600 with "consulCompat"',
  },
  dnsTtl: {
    kind: time(),
    group: 'services',
    help: 'DNS TTL; clients may see a failed instance this long',
    flag: '<time>',
    default: 0,
  },
  consulCompat: {
    kind: SWITCH,
    group: 'services',
    help: 'listen as Consul does: HTTP at port 8500, DNS at 8600 with the domain .consul',
    flag: '',
    default: false,
  },
  consistentAsStale: {
    kind: SWITCH,
    group: 'services',
    help: 'serve ?consistent reads from the local copy; the KV provider of Traefik needs this',
    flag: '',
    default: false,
  },
  logLevel: {
    kind: choice(['debug', 'info', 'warn', 'error'], { trace: 'debug', warning: 'warn', err: 'error' }),
    group: 'run',
    help: 'minimum log level',
    flag: '<level>',
    default: 'info',
    isLive: true,
  },
  logFormat: {
    kind: choice(['auto', 'text', 'json']),
    group: 'run',
    help: 'log format; auto: text on a terminal, JSON elsewhere',
    flag: '<format>',
    default: 'auto',
  },
  handlers: {
    // A handler may contain commas, so a variable lists one handler per line.
    kind: list(parsed(HANDLER_MEANING, parseHandler), (lines, { source }) =>
      source === 'variable' ? lines.trim().split(/[\r\n]+/) : [lines],
    ),
    group: 'run',
    help: 'event handler, such as member-join,member-leave=./update.sh',
    flag: '<events=script>',
    isLive: true,
    shown: (handler: string) => parseHandler(handler).shown,
    aliases: ['event_handlers'],
  },
  leaveTimeout: {
    kind: time(1000),
    group: 'run',
    help: 'time limit for a graceful leave, after which the process exits',
    flag: '<time>',
    default: LEAVE_MS,
    aliases: ['broadcast_timeout'],
  },
} as const satisfies Readonly<Record<string, Setting<never> | Setting>>;

/**
 * Splits a text into seeds. Refuses cloud auto-join (`provider=...`), and does not quote the text in that error because
 * it may contain credentials.
 */
function seedsIn(ways: string): string[] {
  const commandAt = ways.search(/(^|[,\n])\s*exec=|$/);
  const plain = ways.slice(0, commandAt);
  if (/(^|[\s,])provider\s*=/.test(plain))
    throw new SettingRefusal(
      'cloud auto-join is not supported; use dns+host, k8s=service, or exec= with a command that prints the addresses, such as "exec=discover -q addrs provider=..."',
    );
  return parseList(expandAddresses(plain) + ways.slice(commandAt));
}

export type SettingName = keyof typeof SETTINGS;

type ValueOf<S> = S extends { readonly kind: Kind<infer T> } ? T : never;

/** The value of each setting. It is undefined when the setting was not given and has no fixed default. */
export type Settings = {
  readonly [K in SettingName]:
    | ValueOf<(typeof SETTINGS)[K]>
    | ((typeof SETTINGS)[K] extends { readonly default: unknown } ? never : undefined);
};

const NAMES = Object.keys(SETTINGS) as readonly SettingName[];

/** All settings with their names. */
export function allSettings(): readonly (readonly [SettingName, Setting])[] {
  return NAMES.map((name) => [name, SETTINGS[name] as Setting]);
}

const words = (name: string): string => name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
/** These flags are in the singular, because each occurrence gives one item. */
const SINGULAR: Readonly<Record<string, string>> = { tags: 'tag', allowedCidrs: 'allow-from', handlers: 'handler' };

/** Returns the setting's command-line flag, such as `--join`; undefined when the setting has no flag. */
export function flagOf(name: SettingName): string | undefined {
  return (SETTINGS[name] as Setting).flag === undefined ? undefined : `--${SINGULAR[name] ?? words(name)}`;
}

/**
 * Returns the setting's environment variable, such as `HEARSAY_JOIN`; undefined when only a file can give the setting.
 */
export function variableOf(name: SettingName): string | undefined {
  const { isFileOnly } = SETTINGS[name] as Setting;
  return isFileOnly ? undefined : `HEARSAY_${words(name).replaceAll('-', '_').toUpperCase()}`;
}

/** The setting with this name, flag or alias, in any letter case and with or without `_` and `-`. */
export function settingNamed(key: string): SettingName | undefined {
  const wanted = plainName(key);
  const fits = (one: string | undefined): boolean => one !== undefined && plainName(one) === wanted;
  return allSettings().find(([name, { aliases = [] }]) => [name, flagOf(name), ...aliases].some(fits))?.[0];
}
