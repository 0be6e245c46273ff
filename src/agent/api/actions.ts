import type { HearsayError } from '../../index.ts';
import type { AgentContext } from '../context.ts';
import { HttpError, type HttpResponse, json, type Route, text } from '../http/port.ts';

/** Routes that change the agent or the cluster. They use Consul's paths where Consul has them. */
export function actionRoutes(agent: AgentContext): readonly Route[] {
  const { cluster, log } = agent;
  return [
    {
      method: 'PUT',
      path: '/v1/agent/join/:address',
      access: 'write',
      summary: 'Joins through another member.',
      handle: ({ params }) => refusing(async () => json({ joined: await cluster.join([params['address'] as string]) })),
    },
    {
      method: 'PUT',
      path: '/v1/agent/leave',
      access: 'write',
      summary: 'Leaves the cluster, and stops the agent.',
      handle: () => {
        log.info({}, 'leaving the cluster, as asked over HTTP');
        // Leave in the next turn of the event loop, so that the HTTP answer is sent first.
        setImmediate(() => void agent.leave({ isForGood: true }));
        return text('The agent leaves the cluster, and exits.');
      },
    },
    {
      method: 'PUT',
      path: '/v1/agent/reload',
      access: 'write',
      summary: 'Reloads the settings, and returns those that changed.',
      handle: () => refusing(async () => json({ changed: await agent.reload() })),
    },
    {
      method: 'POST',
      path: '/v1/hearsay/broadcast',
      access: 'write',
      summary: 'Broadcasts the body, and returns the delivery count.',
      query: { topic: 'Only the subscribers of this topic get it.' },
      handle: ({ body, query }) =>
        refusing(async () => {
          const topic = query.get('topic');
          return json(await (topic === null ? agent.broadcast(body) : cluster.broadcast(body, { topic })));
        }),
    },
  ];
}

/**
 * Runs a route, and turns an error that the cluster throws into an HTTP client error (4xx). The error's message tells
 * the client what to do.
 */
export async function refusing(run: () => Promise<HttpResponse>): Promise<HttpResponse> {
  try {
    return await run();
  } catch (error) {
    const { name, message, code } = error as HearsayError;
    if (name !== 'HearsayError') throw error;
    throw new HttpError(400, message, { 'x-hearsay-code': code });
  }
}
