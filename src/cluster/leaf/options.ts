import { bytesOf, isWellFormed } from '../../core/util/bytes.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { unknownKeys } from '../../core/util/misspelling.ts';
import { isIntegerWithin } from '../../core/util/numbers.ts';
import { AS_IS, BOOLEAN, converted, type Forms, LIST, NUMBER } from '../../core/util/options.ts';
import { NAME_BYTES_MAX } from '../../core/wire/constants.ts';
import { LABEL_BYTES_MAX } from '../../core/wire/label.ts';
import { type Logger, type PartialLogger, readableLogger } from '../events/logger.ts';
import { isAbortSignal, isRecord, loggerProblems } from '../input/checks.ts';
import { invalidValue } from '../input/describe.ts';
import { readKeysOption } from '../input/keys-option.ts';
import { loopbackProblems } from '../input/loopback-only.ts';
import { readSeeds, type SeedLookup, type Seeds } from '../seeds/lookup.ts';

/** A leaf is a node without a list of members (docs/leaves.md). `S` is the type of `seeds`. */
export interface LeafOptions<S extends Seeds = readonly string[], L extends PartialLogger = Logger> {
  /** Makes `Cluster.start()` start a leaf. It can be omitted with `Leaf.start()`. */
  readonly role?: 'leaf' | undefined;
  /**
   * Addresses ("host:port") of some core members, or of leaves that have set the option `port`. The default port is
   * 7946. Prefixes such as `dns+`, and a function, work as in a member's `seeds`.
   */
  readonly seeds: S;
  /** The leaf's UDP port. Set it if other leaves are to use this one as a seed. Default 0: any free one. */
  readonly port?: number | undefined;
  /** Name of this leaf, unique in the cluster. Others send to this name. Default: `leaf-` and random letters. */
  readonly name?: string | undefined;
  /**
   * The same keys as the core members have, or 'none' on a network without encryption. Default: HEARSAY_KEYS. Without a
   * key, the leaf uses only loopback, and refuses any other seed.
   */
  readonly keys?: readonly (Uint8Array | string)[] | 'none' | undefined;
  /** The same label as the core members have. Default none. */
  readonly label?: string | undefined;
  /** True: reject with ERR_JOIN_FAILED when no core member answers at the start. Default false. */
  readonly requireJoin?: boolean | undefined;
  /** When this signal aborts, the leaf stops. If start() is still running, it rejects with ERR_ABORTED. */
  readonly signal?: AbortSignal | undefined;
  /** True: do not keep the process alive. Default false. */
  readonly unref?: boolean | undefined;
  /** A pino logger or `console`. It gets the start, the stop, and changes of core members. Default none. */
  readonly logger?: L | undefined;
}

/** True when the options are those of a leaf. JavaScript callers may pass anything. */
export function isLeaf(options: object | null): options is LeafOptions<Seeds, PartialLogger> {
  return (options as LeafOptions | null)?.role !== undefined;
}

export interface LeafSettings {
  readonly name: string;
  readonly seeds: readonly string[];
  readonly lookUp: SeedLookup;
  readonly port: number;
  readonly keys: readonly Uint8Array[];
  readonly isLoopbackOnly: boolean;
  readonly label: string;
  readonly requireJoin: boolean;
  readonly unref: boolean;
  readonly logger: Logger;
}

const OPTIONS: Forms<LeafOptions> = {
  role: AS_IS,
  seeds: LIST,
  port: NUMBER,
  name: AS_IS,
  keys: LIST,
  label: AS_IS,
  requireJoin: BOOLEAN,
  signal: AS_IS,
  unref: BOOLEAN,
  logger: AS_IS,
};

/** Checks the options. Throws one ERR_CONFIG_INVALID that lists every problem. */
export function leafSettings(options: LeafOptions<Seeds, PartialLogger>): LeafSettings {
  const given: Readonly<Record<string, unknown>> = isRecord(options) ? converted(options, OPTIONS) : {};
  const { role = 'leaf', bind, zone, ...others } = given;
  const problems = unknownKeys('', others, Object.keys(OPTIONS)).map((problem) => `${problem} (of a leaf)`);
  if (bind !== undefined) problems.push('bind: a leaf has only a `port`');
  if (zone !== undefined) problems.push('zone: only members have a zone; leave it out');
  const refuse = (field: string, expected: string): void => {
    problems.push(invalidValue(field, given[field], expected));
  };
  const { seeds, port = 0, name, label = '', requireJoin = false, signal, unref = false } = given;
  if (role !== 'leaf') refuse('role', "'leaf', or no role for a member (what a member does goes into `tags`)");
  const read = readSeeds(seeds);
  if (read.seeds.length > 0 || (Array.isArray(seeds) && seeds.length > 0)) problems.push(...read.problems);
  else refuse('seeds', 'at least one core member, because a leaf attaches to core members');
  if (!isIntegerWithin(port, 0, 65_535)) refuse('port', 'a whole number from 0 to 65535');
  if (name !== undefined && !isText(name, 1, NAME_BYTES_MAX)) refuse('name', `a text of 1 to ${NAME_BYTES_MAX} bytes`);
  if (!isText(label, 0, LABEL_BYTES_MAX)) refuse('label', `a text of at most ${LABEL_BYTES_MAX} bytes`);
  if (typeof requireJoin !== 'boolean') refuse('requireJoin', 'true or false');
  if (typeof unref !== 'boolean') refuse('unref', 'true or false');
  if (signal !== undefined && !isAbortSignal(signal)) refuse('signal', 'an AbortSignal');
  problems.push(...loggerProblems(given['logger']));
  const { keys, isLoopbackOnly, problems: keyProblems } = readKeysOption(given['keys']);
  problems.push(...keyProblems, ...(isLoopbackOnly ? loopbackProblems(read.seeds) : []));
  if (problems.length > 0)
    throw new HearsayError('ERR_CONFIG_INVALID', `Cluster options of a leaf: ${problems.join('; ')}`);
  return {
    name: (name as string | undefined) ?? `leaf-${crypto.randomUUID().slice(0, 8)}`,
    seeds: read.seeds,
    lookUp: read.lookUp,
    port: port as number,
    keys,
    isLoopbackOnly,
    label: label as string,
    requireJoin: requireJoin as boolean,
    unref: unref as boolean,
    logger: readableLogger(given['logger'] as Logger | undefined),
  };
}

function isText(value: unknown, minBytes: number, maxBytes: number): boolean {
  if (!isWellFormed(value)) return false;
  const { length } = bytesOf(value);
  return length >= minBytes && length <= maxBytes;
}
