import type { AgentContext } from '../context.ts';
import { text } from '../http/answers.ts';
import type { Route } from '../http/port.ts';

const UNREACHABLE = 'unreachable\nthe other members do not reach the address of this agent: set `advertise`';

/** For orchestrators and load balancers. */
export function healthRoutes(agent: AgentContext): readonly Route[] {
  // The status stays 200: a restart would lose exactly what is not saved.
  const withProblems = (state: string): string => [state, ...agent.files.problems].join('\n');
  return [
    {
      method: 'GET',
      path: '/healthz',
      access: 'open',
      summary: 'Answers 200 as long as the process works. Further lines name the files that cannot be saved.',
      handle: () => text(withProblems('ok')),
    },
    {
      method: 'GET',
      path: '/readyz',
      access: 'open',
      summary:
        'Answers 200 when the agent is ready, also when it is alone. 503 before that, while it leaves, and while the others do not reach it at its advertised address.',
      handle: () => {
        const state = agent.state === 'ready' && !agent.cluster.isReachable ? UNREACHABLE : agent.state;
        return text(withProblems(state), state === 'ready' ? 200 : 503);
      },
    },
  ];
}
