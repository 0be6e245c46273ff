// Three workers share a port. Each is replaced while the primary sends POSTs through registry.fetch().
import workers from 'node:cluster';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { Cluster } from 'hearsay';

const seeds = workers.isWorker ? [process.env.SEED] : [];
// With this profile, the load gets no member declared dead on a busy machine.
const cluster = await Cluster.start({ name: `p${process.pid}`, bind: '127.0.0.1:0', seeds, profile: 'lan' });
const registry = cluster.registry();

if (workers.isWorker) {
  const server = createServer((_, response) => response.end(cluster.name)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  await registry.register({ name: 'web', port: server.address().port });
  cluster.shutdownOnSignals({ close: server });
  process.send('ready');
} else {
  const start = async () => {
    const worker = workers.fork({ SEED: cluster.self.address });
    await once(worker, 'message');
    return worker;
  };
  const old = await Promise.all([start(), start(), start()]);
  await registry.ready('web');
  const responders = new Set();
  let failed = 0;
  const load = async () => {
    while (old.some((worker) => !worker.isDead())) {
      await registry
        .fetch('http://web.service.hearsay/', { method: 'POST', body: 'x' })
        .then(async (response) => responders.add(await response.text()))
        .catch(() => failed++);
    }
  };
  const loads = Array.from({ length: 16 }, load);
  for (const worker of old) {
    await start();
    worker.process.kill('SIGTERM');
  }
  await Promise.all(loads);
  console.log(`${responders.size} workers answered, ${failed} calls failed`);
  process.exit(0);
}
