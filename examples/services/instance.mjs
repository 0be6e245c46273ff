// One instance of a service, as it runs in production:  node instance.mjs SERVICE NAME SEED
// SIGTERM ends it without a failed request.
import { createServer } from 'node:http';
import { Cluster } from 'hearsay';

const [service, name, seed] = process.argv.slice(2);

const server = createServer((_, response) => response.end(name));
await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));

const cluster = await Cluster.start({
  name,
  bind: '127.0.0.1:0',
  seeds: [seed],
  requireJoin: true,
});
await cluster.registry().register({ name: service, port: server.address().port });

cluster.shutdownOnSignals({ close: server });
