import type { AgentContext } from '../context.ts';
import { type Route, text } from '../http/port.ts';

const UNREACHABLE = 'unreachable\nthe other members do not reach the address of this agent: set `advertise`';

/** The health routes, for orchestrators and load balancers. */
export function healthRoutes(agent: AgentContext): readonly Route[] {
  // Files that cannot be saved are named in the body, but the status stays 200. A failing health check would cause a
  // restart, which would lose the very data that could not be saved.
  const withProblems = (state: string): string => [state, ...agent.files.problems].join('\n');
  return [
    {
      method: 'GET',
      path: '/healthz',
      access: 'open',
      summary: 'Liveness: 200. Further lines name files that cannot be saved.',
      handle: () => text(withProblems('ok')),
    },
    {
      method: 'GET',
      path: '/readyz',
      access: 'open',
      summary:
        'Readiness: 200, also when alone. 503 until it knows the services of its cluster, while leaving, and when unreachable at the advertised address.',
      handle: () => {
        const state = readinessOf(agent);
        return text(withProblems(state), state === 'ready' ? 200 : 503);
      },
    },
  ];
}

function readinessOf({ state, cluster, catalog }: AgentContext): string {
  if (state !== 'ready') return state;
  if (!cluster.isReachable) return UNREACHABLE;
  return catalog.registry ? 'ready' : 'joining';
}
