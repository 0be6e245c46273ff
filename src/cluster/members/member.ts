import { inspect } from 'node:util';
import { metaEnd, readStart } from '../../core/kernels/arenas/profile.ts';
import { PROFILE } from '../../core/kernels/contract.ts';
import { ROW_COPY } from '../../core/kernels/layout.ts';
import type { MemberInfo } from '../../core/protocol/base/types.ts';
import { formatAddress, socketHost } from '../../core/util/address.ts';
import { BOOLEAN, readOptions } from '../../core/util/options.ts';
import { EXT, START_BYTES, STATUS, type Status } from '../../core/wire/constants.ts';
import { decodeTags, type Tags } from '../../core/wire/tags.ts';
import { copyOf, MemberRow } from './member-row.ts';

/** A member's status. A `suspect` may still refute; `dead` has failed, and `left` has left gracefully. */
export type MemberStatus = 'alive' | 'suspect' | 'dead' | 'left';

/**
 * One member of the cluster as this node sees it at this moment. A frozen plain value: it can be logged, sent
 * to another thread and kept. Later changes do not appear in it.
 */
export interface Member {
  /** Unique in the cluster. */
  readonly name: string;
  /** The address for gossip: `ip:port` or `[ipv6]:port`. */
  readonly address: string;
  /** The IP alone, in the form that sockets need. */
  readonly host: string;
  /** The port for gossip, UDP and TCP. */
  readonly port: number;
  /** A `suspect` member still counts as live. `dead`: it has failed. `left`: it has left gracefully. */
  readonly status: MemberStatus;
  /**
   * How a `dead` member has failed; absent with any other status. `crashed`: its process is known to have ended,
   * because its operating system has closed its connections or a new process has taken its place. `silent`: it does not
   * answer, and may be paused or cut off.
   */
  readonly failure?: 'crashed' | 'silent';
  /** The member's incarnation number. Only the member itself increments it. */
  readonly incarnation: number;
  /**
   * When its process called Cluster.start(), ms since 1970 by the clock of its machine. It distinguishes a restarted
   * process from its predecessor. Absent if the member does not announce it, as with memberlist and Serf.
   */
  readonly startedAt?: number;
  /** Metadata that the member has set, at most 512 bytes. */
  readonly meta: Uint8Array;
  /**
   * `meta` decoded as Serf tags, for example `member.tags.role`. If `meta` is not in the tag format, or is empty, all
   * of it becomes the value of the tag `role`, as in Serf. Decoded at the first access.
   */
  readonly tags: Tags;
  /**
   * True when the member answers probes but its application thread is blocked (a busy event loop). The member is not
   * suspected, because its process is running. Only hearsay members can report this; false for others.
   */
  readonly stalled: boolean;
  /** True for a hearsay node. It understands more than the messages of memberlist. */
  readonly extended: boolean;
  /** Version numbers: protocol min, max, current, delegate min, max, current (protocol §16). */
  readonly versions: readonly number[];
  /** True for this node itself. */
  readonly isSelf: boolean;
}

export function isLiving({ status }: Member): boolean {
  return status === 'alive' || status === 'suspect';
}

const STATUS_TEXT: Record<Status, MemberStatus> = {
  [STATUS.alive]: 'alive',
  [STATUS.suspect]: 'suspect',
  [STATUS.dead]: 'dead',
  [STATUS.left]: 'left',
};

const IPV4_BYTES = 4;

const tagsOfMeta = new WeakMap<Uint8Array, Tags>();

/**
 * The getter of `tags`, which all members share. Creating a getter per member would make each member ten times as
 * expensive.
 */
function tags(this: Member): Tags {
  const decoded = tagsOfMeta.get(this.meta) ?? decodeTags(this.meta);
  tagsOfMeta.set(this.meta, decoded);
  return decoded;
}

function withTags(this: Member): object {
  return { ...this };
}

/**
 * The `inspect.custom` property, which makes console.log() show the tags instead of "[Getter]". It is itself defined as
 * a getter, because a value property would take memory in each member.
 */
const INSPECT: PropertyDescriptor = { get: () => withTags };

/** Converts a row of the engine to a public Member. A MemberRow is converted only once. */
export function toMember(info: MemberInfo, selfName: string): Member {
  if (!(info instanceof MemberRow)) return memberOfInfo(info, selfName);
  info.member ??= memberOfRow(info, selfName);
  return info.member as Member;
}

function memberOfInfo(info: MemberInfo, selfName: string): Member {
  const { name, address, incarnation, meta, stalled, extended } = info;
  const fields = {
    name,
    address: formatAddress(address),
    host: socketHost(address.ip),
    port: address.port,
    status: STATUS_TEXT[info.status],
    incarnation,
    meta,
    stalled,
    extended,
    versions: info.vsn,
    isSelf: name === selfName,
  };
  return completed(fields, info, info.startedMs);
}

const OCTETS = Array.from({ length: 256 }, (_, octet) => String(octet));
const DOTTED = OCTETS.map((octet) => `${octet}.`);
/** The most recently formatted port. Most members of a cluster have the same port. */
let lastPort = { port: 0, suffix: ':0' };

/**
 * Does the same as memberOfInfo(), but reads the row directly instead of through its getters. A join makes thousands of
 * members before V8 has optimised anything, and calling and then compiling each getter would cost as much as creating
 * the member.
 */
function memberOfRow(row: MemberRow, selfName: string): Member {
  const { words, bytes, at, name, profileAt } = row;
  if (bytes[profileAt + PROFILE.ipLength] !== IPV4_BYTES) return memberOfInfo(row, selfName);
  const ip = profileAt + PROFILE.ip;
  const host =
    (DOTTED[bytes[ip] as number] as string) +
    DOTTED[bytes[ip + 1] as number] +
    DOTTED[bytes[ip + 2] as number] +
    OCTETS[bytes[ip + 3] as number];
  const port = ((bytes[profileAt + PROFILE.port] as number) << 8) | (bytes[profileAt + PROFILE.port + 1] as number);
  if (port !== lastPort.port) lastPort = { port, suffix: `:${port}` };
  const length = words[at + ROW_COPY.profileBytes] as number;
  const end = metaEnd(bytes, profileAt, length);
  const ext = words[at + ROW_COPY.ext] as number;
  const fields = {
    name,
    address: host + lastPort.suffix,
    host,
    port,
    status: STATUS_TEXT[((words[at + ROW_COPY.status] as number) & 255) as Status],
    incarnation: (words[at + ROW_COPY.incarnation] as number) >>> 0,
    meta: copyOf(bytes, ip + IPV4_BYTES, end),
    stalled: (ext & EXT.stalled) !== 0,
    extended: (ext & EXT.present) !== 0,
    versions: row.vsn,
    isSelf: name === selfName,
  };
  return completed(fields, row, end < profileAt + length ? readStart(bytes, profileAt + length - START_BYTES) : 0);
}

/** Adds an enumerable getter in half the time of Object.defineProperty(). */
const { __defineGetter__: defineGetter } = Object.prototype as { __defineGetter__(key: string, get: unknown): void };

type MemberDraft = { -readonly [Field in keyof Omit<Member, 'tags'>]: Member[Field] };

function completed(member: MemberDraft, info: MemberInfo, startedMs: number): Member {
  if (member.status === 'dead') member.failure = info.crashed ? 'crashed' : 'silent';
  if (startedMs > 0) member.startedAt = startedMs;
  defineGetter.call(member, 'tags', tags);
  Object.defineProperty(member, inspect.custom, INSPECT);
  return Object.freeze(member as Member);
}

/** Converts a list of rows to public Member objects. */
export class MemberSnapshot {
  readonly #selfName: string;
  readonly #converted: (() => void) | undefined;
  #infos: readonly MemberInfo[] = [];
  #all: readonly Member[] = [];
  #living: readonly Member[] = [];

  /** `converted` is called after each conversion. */
  constructor(selfName: string, converted?: () => void) {
    this.#converted = converted;
    this.#selfName = selfName;
  }

  /**
   * Converts `infos` to the result of members(options). The conversion is cached until a different `infos` array is
   * passed. With `all`, the cached array itself is returned, and otherwise a copy.
   */
  of(infos: readonly MemberInfo[], options: { readonly all?: boolean | undefined }): readonly Member[] {
    const { all } = readOptions('members()', options, { all: BOOLEAN });
    if (infos !== this.#infos) this.#convert(infos);
    return all ? this.#all : this.#living.slice();
  }

  #convert(infos: readonly MemberInfo[]): void {
    this.#infos = infos;
    this.#all = infos.map((info) => toMember(info, this.#selfName));
    this.#living = this.#all.filter(isLiving);
    this.#converted?.();
  }
}
