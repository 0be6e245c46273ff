import { hostname } from 'node:os';
import { pathToFileURL } from 'node:url';
import { WORKER_FILE } from '../../core/pool/worker-file.ts';
import { parseCidr } from '../../core/protocol/base/cidr.ts';
import {
  LABEL_BYTES_MAX,
  PROFILES,
  PROTOCOL_VERSION_MAX,
  PROTOCOL_VERSION_MIN,
  validateConfig,
} from '../../core/protocol/base/config.ts';
import { profileFor, TUNING } from '../../core/protocol/base/tuning.ts';
import { parseIp } from '../../core/util/address.ts';
import { bytesOf, isWellFormed } from '../../core/util/bytes.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { unknownKeys } from '../../core/util/misspelling.ts';
import { isIntegerWithin } from '../../core/util/numbers.ts';
import { converted } from '../../core/util/options.ts';
import { META_BYTES_MAX, NAME_BYTES_MAX } from '../../core/wire/constants.ts';
import { SERF_VERSIONS } from '../../core/wire/serf.ts';
import { isZoneName, zoneTags } from '../../core/wire/zone.ts';
import { probeChannel } from '../events/events.ts';
import type { PartialLogger } from '../events/logger.ts';
import type { ClusterOptions, ProfileName, RuntimeHooks, RuntimeSettings, Tuning } from '../options.ts';
import { readSeeds, type Seeds } from '../seeds/lookup.ts';
import {
  dataProblem,
  hasMethods,
  isAbortSignal,
  isHost,
  isHostName,
  isRecord,
  isWildcard,
  loggerProblems,
  missingMethods,
  parseTags,
} from './checks.ts';
import { describe, invalidValue } from './describe.ts';
import { engineOptions } from './engine-options.ts';
import { readKeysOption } from './keys-option.ts';
import type { LayerModule } from './layer-modules.ts';
import { LOOPBACK_NETWORKS, loopbackProblems } from './loopback-only.ts';
import { BACKENDS, OPTIONS, THREADS, TRANSPORTS } from './option-tables.ts';
import { ANY_HOST, DEFAULT_PORT, type HostPort, isLinkLocal, NOT_LINK_LOCAL, parseHostPort } from './resolve.ts';

const INLINE_ONLY = ['aliveFilter', 'mergeFilter', 'localState', 'mergeRemoteState'] as const;
const TRANSPORT_METHODS = ['start', 'send', 'flush', 'connect', 'close'];
const VERSIONS = ['min', 'max', 'current'] as const;
/** The engine's names for the parts of delegateVersions. */
const VERSION_FIELD = /\bdelegateProtocol(Min|Max|Version)\b/g;
const VERSION_NAME: Record<string, string> = { Min: 'min', Max: 'max', Version: 'current' };
const MS_MAX = 2 ** 31 - 1;
const ADVERTISE = '"host:port" or "host" that others can reach';
const MODULE = "the address of a module: new URL('./my-layer.js', import.meta.url)";
const BIND = '"host:port", "host", ":port" or { host, port }';

export interface ResolvedOptions {
  readonly settings: RuntimeSettings;
  readonly hooks: RuntimeHooks;
  readonly thread: 'worker' | 'inline';
  readonly requireJoin: boolean;
  readonly signal: ClusterOptions['signal'];
  readonly logger: PartialLogger | undefined;
}

/** Checks the options. Throws one ERR_CONFIG_INVALID that lists every problem. */
export function resolveOptions(options: ClusterOptions<Seeds, PartialLogger>): ResolvedOptions {
  if (!isRecord(options)) throw invalid([`expected an object, got ${describe(options)}`]);
  return new OptionReader(converted(options, OPTIONS)).read();
}

function invalid(problems: readonly string[]): HearsayError {
  return new HearsayError('ERR_CONFIG_INVALID', `Cluster options: ${problems.join('; ')}`);
}

/** Reads unchecked options. Each method notes the problems and continues with the default. */
class OptionReader {
  readonly #given: Readonly<Record<string, unknown>>;
  readonly #problems: string[] = [];

  constructor(given: Readonly<Record<string, unknown>>) {
    this.#given = given;
  }

  read(): ResolvedOptions {
    const inside = [...Object.keys(TUNING).map((key) => `tuning.${key}`), 'bind.host', 'bind.port'];
    this.#problems.push(...unknownKeys('', this.#given, Object.keys(OPTIONS), inside));
    const name = this.#text('name', hostname(), 1, NAME_BYTES_MAX);
    const { bind, advertise } = this.#addresses();
    const { seeds, problems, lookUp } = readSeeds(this.#given['seeds'] === undefined ? [] : this.#given['seeds']);
    this.#problems.push(...problems);
    const requireJoin = this.#boolean('requireJoin', false);
    if (requireJoin && seeds.length === 0 && !this.#hasProblem('seeds')) {
      this.#problems.push('requireJoin: expected seeds to join through, got none');
    }
    const joinTimeoutMs = this.#integer('joinTimeoutMs', 0, 0, MS_MAX);
    if (joinTimeoutMs > 0 && !requireJoin) this.#problems.push('joinTimeoutMs: expected it together with requireJoin');
    const thread = this.#choice('thread', THREADS, 'worker');
    const hooks = { ...this.#hooks(thread), lookUp };
    const transport = hooks.transport ? 'auto' : this.#namedTransport();
    const profile = this.#choice('profile', Object.keys(PROFILES) as ProfileName[], profileFor(this.#given['tuning']));
    const backend = this.#given['backend'] === undefined ? undefined : this.#choice('backend', BACKENDS, 'auto');
    this.#signalAndLogger();
    const serfPool = this.#boolean('serfPool', false);
    if (serfPool && (hooks.localState || hooks.mergeRemoteState))
      this.#problems.push('serfPool: expected no localState and no mergeRemoteState, because Serf uses that state');
    const { keys, isLoopbackOnly, problems: keyProblems } = readKeysOption(this.#given['keys']);
    this.#problems.push(...keyProblems);
    const hosts = this.#hasProblem('bind') ? {} : { bind: bind?.host, advertise: advertise?.host };
    if (isLoopbackOnly) this.#problems.push(...loopbackProblems(seeds, hosts));
    const cidrs = this.#allowedCidrs();
    const settings: RuntimeSettings = {
      name,
      naming: this.#given['name'] === undefined ? 'host' : 'given',
      bind,
      advertise,
      seeds,
      profile,
      tuning: this.#tuning(),
      zone: this.#zone(),
      meta: this.#meta(),
      layers: this.#layers(),
      keys,
      isLoopbackOnly,
      verifyIncoming: this.#boolean('verifyIncoming', true),
      verifyOutgoing: this.#boolean('verifyOutgoing', true),
      label: this.#text('label', '', 0, LABEL_BYTES_MAX),
      allowedCidrs: isLoopbackOnly && cidrs.length === 0 ? LOOPBACK_NETWORKS : cidrs,
      protocolVersion: this.#integer('protocolVersion', 2, PROTOCOL_VERSION_MIN, PROTOCOL_VERSION_MAX),
      delegateVersions: this.#delegateVersions(serfPool ? SERF_VERSIONS : { min: 0, max: 0, current: 0 }),
      serfPool,
      backend,
      workerFile: this.#workerFile(),
      transport,
      rngSeed: this.#integer('rngSeed', randomSeed(), 0, 2 ** 32 - 1),
      stallAfterMs: this.#integer('stallAfterMs', 1000, 0, MS_MAX),
      rejoinIntervalMs: this.#integer('rejoinIntervalMs', 30_000, 0, MS_MAX),
      joinTimeoutMs,
      unref: this.#boolean('unref', false),
      probeEvents: probeChannel.hasSubscribers,
    };
    this.#askTheEngine(settings);
    if (this.#problems.length > 0) throw invalid(this.#problems);
    const { signal, logger } = this.#given as ClusterOptions;
    return { settings, hooks, thread, requireJoin, signal, logger };
  }

  #refuse(field: string, value: unknown, expected: string): void {
    this.#problems.push(invalidValue(field, value, expected));
  }

  #hasProblem(field: string): boolean {
    return this.#problems.some((problem) => problem.startsWith(field));
  }

  #boolean(field: string, fallback: boolean): boolean {
    const value = this.#given[field];
    if (value === undefined || typeof value === 'boolean') return value ?? fallback;
    this.#refuse(field, value, 'true or false');
    return fallback;
  }

  #integer(field: string, fallback: number, min: number, max: number): number {
    const value = this.#given[field];
    if (value === undefined || isIntegerWithin(value, min, max)) return value ?? fallback;
    const unit = field.endsWith('Ms') ? ' (ms; 0 = off)' : '';
    this.#refuse(field, value, `a whole number from ${min} to ${max}${unit}`);
    return fallback;
  }

  #choice<T extends string>(field: string, choices: readonly T[], fallback: T): T {
    const value = this.#given[field];
    if (value === undefined) return fallback;
    const chosen = choices.find((choice) => choice === value);
    if (chosen === undefined) this.#refuse(field, value, oneOf(choices.map(quoted)));
    return chosen ?? fallback;
  }

  #text(field: string, fallback: string, minBytes: number, maxBytes: number): string {
    const value = this.#given[field];
    if (value === undefined) return fallback;
    const length = isWellFormed(value) ? bytesOf(value).length : -1;
    if (length >= minBytes && length <= maxBytes) return value as string;
    this.#refuse(field, value, `a text of ${minBytes} to ${maxBytes} bytes`);
    return fallback;
  }

  #addresses(): Pick<RuntimeSettings, 'bind' | 'advertise'> {
    const bind = this.#bind();
    const advertise = this.#given['advertise'];
    if (advertise === undefined) return { bind, advertise };
    const parsed = this.#parsed('advertise', advertise, bind?.port ?? 0, ADVERTISE);
    const ip = parsed && parseIp(parsed.host);
    if (ip ? !isWildcard(ip) : parsed && isHostName(parsed.host)) return { bind, advertise: parsed };
    if (parsed) this.#refuse('advertise', advertise, ADVERTISE);
    return { bind, advertise: undefined };
  }

  #bind(): HostPort | undefined {
    const value = this.#given['bind'];
    const fallback = { host: ANY_HOST, port: DEFAULT_PORT };
    if (value === undefined) return undefined;
    if (!isRecord(value)) {
      // A port alone is written ":7999", as in Go.
      if (typeof value === 'string' && /^:\d+$/.test(value))
        return { ...(this.#parsed('bind', `0.0.0.0${value}`, fallback.port, BIND) ?? fallback), host: ANY_HOST };
      const isPort = typeof value === 'string' && /^\d+$/.test(value);
      if (isPort) this.#refuse('bind', value, BIND);
      return (isPort ? undefined : this.#parsed('bind', value, fallback.port, BIND)) ?? fallback;
    }
    this.#problems.push(...unknownKeys('bind.', value, ['host', 'port']));
    const { host = fallback.host, port = fallback.port } = value;
    if (typeof host !== 'string' || (value['host'] !== undefined && !isHost(host)))
      this.#refuse('bind.host', host, 'an IP or a host name');
    else if (isLinkLocal(host)) this.#refuse('bind.host', host, NOT_LINK_LOCAL);
    if (!isIntegerWithin(port, 0, 65535)) this.#refuse('bind.port', port, 'a whole number from 0 to 65535');
    return { host, port } as HostPort;
  }

  #parsed(field: string, value: unknown, defaultPort: number, expected: string): HostPort | undefined {
    if (typeof value === 'string') {
      try {
        return parseHostPort(value, defaultPort, field);
      } catch (error) {
        this.#problems.push((error as Error).message);
      }
    } else this.#refuse(field, value, expected);
    return undefined;
  }

  #zone(): string {
    const { zone, meta } = this.#given;
    if (zone === undefined) return '';
    if (meta !== undefined) this.#problems.push('zone: expected tags instead of meta, because the zone is a tag');
    const { tuning } = this.#given;
    for (const field of ['extensions', 'deltaSync'])
      if (isRecord(tuning) && tuning[field] === false) this.#problems.push(`tuning.${field}: a zone needs it`);
    if (typeof zone === 'string' && isZoneName(zone)) return zone;
    this.#refuse('zone', zone, 'one word of at most 64 letters, digits, dots, dashes and underscores');
    return '';
  }

  #meta(): Uint8Array {
    const { meta, tags: given, zone } = this.#given;
    if (meta !== undefined && given !== undefined) {
      this.#problems.push('tags: expected tags or meta, got both; write what meta says into a tag');
    }
    const isZoned = typeof zone === 'string' && (given === undefined || isRecord(given));
    const tags = isZoned ? { ...given, ...zoneTags(zone, Math.floor(Date.now() / 1000)) } : given;
    const field = tags === undefined ? 'meta' : 'tags';
    const bytes = tags === undefined ? parseMeta(meta ?? '') : parseTags(tags);
    if (typeof bytes === 'string') {
      this.#problems.push(bytes);
      return new Uint8Array(0);
    }
    if (bytes.length > META_BYTES_MAX) {
      const limit = `at most ${META_BYTES_MAX} bytes (memberlist's wire has no room for more)`;
      this.#problems.push(`${field}: expected ${limit}, got ${bytes.length} bytes`);
    }
    return bytes;
  }

  #layers(): readonly LayerModule[] {
    const layers = this.#given['layers'];
    if (layers === undefined) return [];
    if (!Array.isArray(layers)) {
      this.#refuse('layers', layers, 'an array of { module, options }');
      return [];
    }
    return layers.flatMap((layer: unknown, i) => {
      const { module, options, ...others } = isRecord(layer) ? layer : {};
      this.#problems.push(...unknownKeys(`layers[${i}].`, others, ['module', 'options']));
      const href = fileHref(module);
      if (href === undefined) this.#refuse(`layers[${i}].module`, module, MODULE);
      return href === undefined ? [] : [{ module: href, options }];
    });
  }

  #allowedCidrs(): readonly string[] {
    const cidrs = this.#given['allowedCidrs'];
    if (cidrs === undefined) return [];
    if (!Array.isArray(cidrs)) {
      this.#refuse('allowedCidrs', cidrs, 'an array of networks like "10.0.0.0/8" or "fd00::/8"');
      return [];
    }
    for (const [i, cidr] of cidrs.entries()) {
      if (typeof cidr === 'string' && parseCidr(cidr)) continue;
      this.#refuse(`allowedCidrs[${i}]`, cidr, 'a network like "10.0.0.0/8" or "fd00::/8"');
    }
    return [...cidrs];
  }

  #delegateVersions(fallback: RuntimeSettings['delegateVersions']): RuntimeSettings['delegateVersions'] {
    const versions = this.#given['delegateVersions'];
    if (versions === undefined) return fallback;
    if (!isRecord(versions)) {
      this.#refuse('delegateVersions', versions, '{ min, max, current }');
      return fallback;
    }
    this.#problems.push(...unknownKeys('delegateVersions.', versions, VERSIONS));
    const bad = VERSIONS.filter((part) => !isIntegerWithin(versions[part], 0, 255));
    for (const part of bad) this.#refuse(`delegateVersions.${part}`, versions[part], 'a whole number from 0 to 255');
    if (bad.length > 0) return fallback;
    const { min, max, current } = versions as unknown as typeof fallback;
    if (min <= max && (current < min || current > max))
      this.#refuse('delegateVersions.current', current, `a version from min (${min}) to max (${max})`);
    return { min, max, current };
  }

  /** Reads the option `tuning`. Values of the wrong type are reported as problems and left out. */
  #tuning(): RuntimeSettings['tuning'] {
    const tuning = this.#given['tuning'];
    if (tuning === undefined) return {};
    if (!isRecord(tuning)) {
      this.#refuse('tuning', tuning, 'an object');
      return {};
    }
    this.#problems.push(...unknownKeys('tuning.', tuning, Object.keys(TUNING), Object.keys(OPTIONS)));
    const sound = Object.entries(TUNING).filter(([field, rule]) => {
      const type = typeof rule.default;
      const value = tuning[field];
      if (value === undefined) return false;
      if (typeof value === type) return true;
      this.#refuse(`tuning.${field}`, value, type === 'boolean' ? 'true or false' : 'a number');
      return false;
    });
    return Object.fromEntries(sound.map(([field]) => [field, tuning[field]]));
  }

  #hooks(thread: 'worker' | 'inline'): RuntimeHooks {
    const hooks: Record<string, unknown> = {};
    for (const field of INLINE_ONLY) {
      const value = this.#given[field];
      if (value === undefined) continue;
      if (typeof value !== 'function') this.#refuse(field, value, 'a function');
      else if (thread === 'worker')
        this.#refuse(field, value, "thread: 'inline' (functions cannot cross to the engine's thread)");
      hooks[field] = value;
    }
    const transport = this.#given['transport'];
    if (isRecord(transport)) {
      if (!hasMethods(transport, TRANSPORT_METHODS)) {
        const missing = missingMethods(transport, TRANSPORT_METHODS).join(', ');
        this.#problems.push(`transport: expected a Transport, got an object without ${missing}`);
      } else if (thread === 'worker')
        this.#refuse('transport', transport, "thread: 'inline' (objects cannot cross to the engine's thread)");
      hooks['transport'] = transport;
    }
    return hooks as RuntimeHooks;
  }

  #namedTransport(): RuntimeSettings['transport'] {
    const value = this.#given['transport'];
    const named = value === undefined ? 'auto' : TRANSPORTS.find((name) => name === value);
    if (named === undefined) this.#refuse('transport', value, oneOf([...TRANSPORTS.map(quoted), 'a Transport']));
    return named ?? 'auto';
  }

  #workerFile(): string {
    const file = this.#given['workerFile'];
    const href = file === undefined ? WORKER_FILE : fileHref(file);
    if (href === undefined) this.#refuse('workerFile', file, 'a path or a file URL');
    return href ?? WORKER_FILE;
  }

  #signalAndLogger(): void {
    const { signal, logger } = this.#given;
    if (signal !== undefined && !isAbortSignal(signal)) {
      const advice = isRecord(signal) && isAbortSignal(signal['signal']) ? '; pass controller.signal' : '';
      this.#problems.push(`${invalidValue('signal', signal, 'an AbortSignal')}${advice}`);
    }
    this.#problems.push(...loggerProblems(logger));
  }

  /**
   * Lets the engine check the ranges of its numeric settings, and rewrites its messages to use the program's option
   * names.
   */
  #askTheEngine(settings: RuntimeSettings): void {
    // Replace some fields with valid placeholders, so that the engine does not complain about them. These fields have
    // already been checked, or are checked elsewhere.
    const sound = {
      ...settings,
      name: 'sound',
      meta: new Uint8Array(0),
      label: '',
      protocolVersion: 2,
      allowedCidrs: [],
    };
    const address = { ip: Uint8Array.of(127, 0, 0, 1), port: DEFAULT_PORT };
    try {
      validateConfig(PROFILES[sound.profile](engineOptions(sound, address)));
    } catch (error) {
      for (const problem of (error as Error).message.split(/; (?=\w+: expected )/)) {
        this.#problems.push(withOurNames(problem, settings.tuning, settings.profile));
      }
    }
  }
}

/** Returns the option `meta` as newly allocated bytes, or an error message if it is invalid. */
function parseMeta(meta: unknown): Uint8Array | string {
  return dataProblem('meta', meta) ?? (typeof meta === 'string' ? bytesOf(meta) : new Uint8Array(meta as Uint8Array));
}

function withOurNames(problem: string, tuning: Tuning, profile: ProfileName): string {
  if (problem.search(VERSION_FIELD) === 0)
    return problem.replace(VERSION_FIELD, (_, part: string) => `delegateVersions.${VERSION_NAME[part]}`);
  const field = problem.slice(0, problem.indexOf(':'));
  return `tuning.${problem}${field in tuning ? '' : ` (profile '${profile}')`}`;
}

/** The URL of a file that is given as a path or a file URL; undefined when it is neither. */
function fileHref(file: unknown): string | undefined {
  if (typeof file === 'string' && file !== '' && !file.startsWith('file:')) return pathToFileURL(file).href;
  const address = URL.canParse(String(file)) ? new URL(String(file)) : undefined;
  return address?.protocol === 'file:' ? address.href : undefined;
}

function quoted(choice: string): string {
  return `'${choice}'`;
}

function oneOf(choices: readonly string[]): string {
  return `${choices.slice(0, -1).join(', ')} or ${choices.at(-1)}`;
}

/**
 * Returns a seed for the random number generator. It is not a secret, so node:crypto need not be loaded into the
 * program's thread. Mixing in the clock gives members different seeds even when a program has seeded Math.random().
 */
function randomSeed(): number {
  return ((Math.random() * 2 ** 32) ^ process.hrtime()[1]) >>> 0;
}
