import type { AgentContext } from '../context.ts';
import { text } from '../http/answers.ts';
import type { Route } from '../http/port.ts';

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
        'Answers 200 when the agent is ready, and 503 before that and while it leaves. Other members do not matter.',
      handle: () => text(withProblems(agent.state), agent.state === 'ready' ? 200 : 503),
    },
  ];
}
