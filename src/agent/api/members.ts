import { zoneNameOf } from '../../cluster/api/operations/zone-name.ts';
import type { Member } from '../../index.ts';
import { consulTags } from '../consul/shapes.ts';
import type { AgentContext } from '../context.ts';
import type { Route } from '../http/port.ts';
import { isOn } from '../http/query.ts';
import { DATACENTER } from '../services/catalog.ts';
import { JsonList } from './json-list.ts';
import { type ConsulMember, saidTags, toConsul } from './member-shape.ts';

/** `GET /v1/agent/members`: all members in the shape of Consul. */
export function membersRoute(agent: AgentContext): Route {
  const plain = new JsonList(toConsul);
  const toTagged = (member: Member) => withConsulTags(member, zoneNameOf(member) ?? DATACENTER);
  const usual = isConsulCompat(agent) ? new JsonList(toTagged) : plain;
  return {
    method: 'GET',
    path: '/v1/agent/members',
    access: 'read',
    summary: 'Lists the members of the cluster.',
    query: { 'own-tags': "Without the tags that --consul-compat adds for Consul's tools." },
    handle: ({ query }) => ({
      status: 200,
      headers: { 'content-type': 'application/json' },
      body: (isOn(query, 'own-tags') ? plain : usual).read(agent.cluster.members({ all: true })),
    }),
  };
}

export function isConsulCompat({ settings }: Pick<AgentContext, 'settings'>): boolean {
  return settings['consulCompat']?.value === true;
}

/**
 * Converts a member to Consul's shape, and adds the tags that Consul's tools expect. The member's own tags take
 * precedence over the added ones.
 */
export function withConsulTags(member: Member, datacenter: string): ConsulMember {
  return { ...toConsul(member), Tags: { ...consulTags(member.name, datacenter), ...saidTags(member) } };
}
