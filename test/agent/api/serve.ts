import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { routesOf } from '../../../src/agent/api/routes.ts';
import { listen } from '../../../src/agent/http/listen.ts';
import type { HttpServer } from '../../../src/agent/http/port.ts';
import { View } from '../../../src/agent/view/view.ts';
import { systemClock } from '../../../src/cluster/bridge/system-clock.ts';
import type { Cluster } from '../../../src/index.ts';
import { testFolder } from '../../helpers/folders.ts';
import { fakeContext } from '../fake-context.ts';

/** Serves a cluster as an agent does; ends after the test. */
export async function serve(cluster: Cluster, settings = {}): Promise<HttpServer> {
  const agent = { ...fakeContext(cluster), settings };
  const clock = systemClock(true);
  const view = new View(agent, clock);
  const server = await listen({
    addresses: [{ host: '127.0.0.1', port: 0 }],
    socket: join(testFolder(), 'agent.sock'),
    server: 'node',
    routes: routesOf(agent, view, clock),
    channels: [view],
    // Ends the test, and shows where the fault is.
    onFault: (error) =>
      queueMicrotask(() => {
        throw error;
      }),
  });
  view.publishOn(server);
  onTestFinished(() => server.close(0));
  return server;
}
