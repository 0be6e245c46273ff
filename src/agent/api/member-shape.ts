import type { Member, MemberStatus } from '../../index.ts';

/** Consul's numeric member statuses. Consul also counts a suspected member as alive. */
const STATUS: Readonly<Record<MemberStatus, number>> = { alive: 1, suspect: 1, left: 3, dead: 4 };

/** A member in the JSON format of Consul's HTTP API. */
export interface ConsulMember {
  readonly Name: string;
  readonly Addr: string;
  readonly Port: number;
  readonly Tags: Readonly<Record<string, string>>;
  readonly Status: number;
  readonly ProtocolMin: number;
  readonly ProtocolMax: number;
  readonly ProtocolCur: number;
  readonly DelegateMin: number;
  readonly DelegateMax: number;
  readonly DelegateCur: number;
  /** The detailed state, which Consul's Status cannot express. */
  readonly State: StateName;
}

/**
 * States of a member in the words of the API. `blocked`: its process answers, but its application does not
 * run.
 */
export const STATE_NAMES = ['alive', 'suspected', 'blocked', 'failed', 'left'] as const;
export type StateName = (typeof STATE_NAMES)[number];

export function stateOf({ status, stalled }: Member): StateName {
  if (status === 'alive') return stalled ? 'blocked' : 'alive';
  return ({ suspect: 'suspected', dead: 'failed', left: 'left' } as const)[status];
}

export function toConsul(member: Member): ConsulMember {
  const { name, host, port, status, versions } = member;
  const [min = 0, max = 0, cur = 0, delegateMin = 0, delegateMax = 0, delegateCur = 0] = versions;
  return {
    Name: name,
    Addr: host,
    Port: port,
    Tags: saidTags(member),
    Status: STATUS[status],
    ProtocolMin: min,
    ProtocolMax: max,
    ProtocolCur: cur,
    DelegateMin: delegateMin,
    DelegateMax: delegateMax,
    DelegateCur: delegateCur,
    State: stateOf(member),
  };
}

/**
 * Returns the tags that a member has really announced. By Serf's rules, empty metadata decodes to one tag, `role`, with
 * an empty value. This function returns no tags in that case.
 */
export function saidTags({ meta, tags }: Member): Member['tags'] {
  return meta.length === 0 && tags['role'] === '' ? {} : tags;
}
