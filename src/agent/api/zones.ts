import type { ZoneInfo } from '../../index.ts';
import type { AgentContext } from '../context.ts';
import { json, type Route } from '../http/port.ts';

export function zonesRoute({ cluster }: AgentContext): Route {
  return {
    method: 'GET',
    path: '/v1/hearsay/zones',
    access: 'read',
    summary: 'Lists the datacenters, and the WAN links to them: round trip, lag, and bytes.',
    handle: async () => json(await cluster.zones()),
  };
}

/** Describes a zone in short phrases, such as `12 members` and `31 ms away`. */
export function placeOf({ members, isOwn, isReachable, roundTripMs }: ZoneInfo): string[] {
  const count = `${members} ${members === 1 ? 'member' : 'members'}`;
  if (isOwn) return [count, 'this agent is here'];
  if (!isReachable) return [count, 'out of reach'];
  return roundTripMs === undefined ? [count] : [count, `${roundTripMs} ms away`];
}
