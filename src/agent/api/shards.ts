import type { AgentContext } from '../context.ts';
import { json } from '../http/answers.ts';
import type { Route } from '../http/port.ts';

export function shardsRoute({ shards, programs }: AgentContext): Route {
  return {
    method: 'GET',
    path: '/v1/hearsay/shards',
    access: 'read',
    summary: 'Lists shards and singletons: which host has what, what is moving, and how many calls fail.',
    handle: async () => {
      const all = await shards.survey();
      if (all.length > 0) await programs.read();
      return json(all.map((status) => programs.withActivity(status)));
    },
  };
}
