import { inspect } from 'node:util';
import { PROFILE } from '../../kernels/contract.ts';
import type { MemberInfo } from '../../protocol/base/types.ts';
import { formatAddress, socketHost } from '../../util/address.ts';
import { STATUS, type Status } from '../../wire/constants.ts';
import { decodeTags, type Tags } from '../../wire/tags.ts';
import { MemberRow } from './member-row.ts';

export type MemberStatus = 'alive' | 'suspect' | 'dead' | 'left';

/**
 * One member of the cluster as this node sees it at this moment. A frozen plain value: it can be logged, sent
 * to another thread and kept. Later changes do not appear in it.
 */
export interface Member {
  readonly name: string;
  /** The address for gossip: `ip:port` or `[ipv6]:port`. */
  readonly address: string;
  /** The IP alone, in the form that sockets need. */
  readonly host: string;
  readonly port: number;
  readonly status: MemberStatus;
  /** Only the member itself increments it. */
  readonly incarnation: number;
  /**
   * When its process called Cluster.start(), ms since 1970 by the clock of its machine. It tells a
   * restarted process from its predecessor. Absent for members of memberlist, Serf and older releases.
   */
  readonly startedAt?: number;
  /** Metadata that the member has set, at most 512 bytes. */
  readonly meta: Uint8Array;
  /**
   * `meta` as tags, in the form of Serf: `member.tags.role`. As in Serf, metadata without tags is the value
   * of the tag `role`, even when it is empty. Decoded at the first access.
   */
  readonly tags: Tags;
  /**
   * Its process answers probes, but its application thread is blocked (a busy event loop). This is no
   * suspicion, because the process is running. Only hearsay members can report it; false for others.
   */
  readonly stalled: boolean;
  /** True for a hearsay node. It understands more than the messages of memberlist. */
  readonly extended: boolean;
  /** Version numbers: protocol min, max, current, delegate min, max, current (protocol §16). */
  readonly versions: readonly number[];
  /** True for this node itself. */
  readonly isSelf: boolean;
}

const STATUS_TEXT: Record<Status, MemberStatus> = {
  [STATUS.alive]: 'alive',
  [STATUS.suspect]: 'suspect',
  [STATUS.dead]: 'dead',
  [STATUS.left]: 'left',
};

const tagsOfMeta = new WeakMap<Uint8Array, Tags>();

/** All members share this getter. Creating one per member would make each member ten times as expensive. */
const TAGS: PropertyDescriptor & ThisType<Member> = {
  enumerable: true,
  get() {
    const tags = tagsOfMeta.get(this.meta) ?? decodeTags(this.meta);
    tagsOfMeta.set(this.meta, tags);
    return tags;
  },
};

function withTags(this: Member): object {
  return { ...this };
}

/**
 * Makes console.log() show the tags, not "[Getter]". Unlike a value, a getter needs no room in the member.
 */
const INSPECT: PropertyDescriptor = { get: () => withTags };

/** Converts a row of the engine to a public Member. A MemberRow is converted only once. */
export function toMember(info: MemberInfo, selfName: string): Member {
  if (!(info instanceof MemberRow)) return withAnyAddress(info, selfName);
  if (info.member !== undefined) return info.member as Member;
  const { bytes, profileAt: at } = info;
  const ip = at + PROFILE.ip;
  if (bytes[at + PROFILE.ipLength] === 4) {
    const host = `${bytes[ip]}.${bytes[ip + 1]}.${bytes[ip + 2]}.${bytes[ip + 3]}`;
    const port = ((bytes[at + PROFILE.port] as number) << 8) | (bytes[at + PROFILE.port + 1] as number);
    info.member = makeMember(info, selfName, `${host}:${port}`, host, port);
  } else info.member = withAnyAddress(info, selfName);
  return info.member as Member;
}

function withAnyAddress(info: MemberInfo, selfName: string): Member {
  const { address } = info;
  return makeMember(info, selfName, formatAddress(address), socketHost(address.ip), address.port);
}

function makeMember(info: MemberInfo, selfName: string, address: string, host: string, port: number): Member {
  const { name, startedMs } = info;
  const member: Omit<Member, 'tags' | 'startedAt'> & { startedAt?: number } = {
    name,
    address,
    host,
    port,
    status: STATUS_TEXT[info.status],
    incarnation: info.incarnation,
    meta: info.meta,
    stalled: info.stalled,
    extended: info.extended,
    versions: info.vsn,
    isSelf: name === selfName,
  };
  if (startedMs > 0) member.startedAt = startedMs;
  Object.defineProperty(member, 'tags', TAGS);
  Object.defineProperty(member, inspect.custom, INSPECT);
  return Object.freeze(member as Member);
}
