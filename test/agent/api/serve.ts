import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach } from 'vitest';
import { routesOf } from '../../../src/agent/api/routes.ts';
import { listen } from '../../../src/agent/http/listen.ts';
import type { HttpServer } from '../../../src/agent/http/port.ts';
import { View } from '../../../src/agent/view/view.ts';
import { systemClock } from '../../../src/cluster/bridge/system-clock.ts';
import type { Cluster } from '../../../src/index.ts';
import { fakeContext } from '../fake-context.ts';

/** The servers of this test, each with the folder of its socket. */
const open = new Map<HttpServer, string>();

afterEach(async () => {
  await Promise.all([...open.keys()].map((server) => server.close(0)));
  for (const folder of open.values()) rmSync(folder, { recursive: true });
  open.clear();
});

/** Serves a cluster as an agent does; ends after the test. */
export async function serve(cluster: Cluster, settings = {}): Promise<HttpServer> {
  const agent = { ...fakeContext(cluster), settings };
  const clock = systemClock(true);
  const view = new View(agent, clock);
  const folder = mkdtempSync(join(tmpdir(), 'hearsay-api-'));
  const server = await listen({
    addresses: [{ host: '127.0.0.1', port: 0 }],
    socket: join(folder, 'agent.sock'),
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
  open.set(server, folder);
  return server;
}
