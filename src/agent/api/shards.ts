import type { AgentContext } from '../context.ts';
import { json } from '../http/answers.ts';
import type { Route } from '../http/port.ts';

export function shardsRoute({ cluster }: AgentContext): Route {
  return {
    method: 'GET',
    path: '/v1/hearsay/shards',
    access: 'read',
    summary: 'Lists shards and singletons: which host has what, and what is moving.',
    handle: async () => json(await cluster.admin.shards()),
  };
}
