// Runs a check of the registry, a check of the agent and a stream while it holds all its file descriptors.
// Prints the warnings.
import { once } from 'node:events';
import { openSync } from 'node:fs';
import { createServer } from 'node:net';
import { readService } from '../../src/agent/services/definition.ts';
import { LocalServices } from '../../src/agent/services/local-services.ts';
import { systemClock } from '../../src/cluster/bridge/system-clock.ts';
import { Cluster } from '../../src/index.ts';

let count = 0;
const warn = (_, message) => {
  if (!message.includes('descriptors')) return;
  process.stdout.write(`${message}\n`);
  if (++count === 3) process.exit();
};
const logger = { debug() {}, info() {}, error() {}, warn };
const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
await once(server, 'listening');
const { port } = server.address();
const cluster = await Cluster.start({ name: 'a', bind: '127.0.0.1:0', thread: 'inline', logger });
await cluster.registry().register({ name: 'web', port, check: { tcp: port, everyMs: 100 } });
const Check = { TCP: `127.0.0.1:${port}`, Interval: '1s', Status: 'passing' };
const services = new LocalServices(cluster, logger, systemClock(false));
await services.register(readService({ Name: 'db', Check }, { allowsScripts: false, warn() {} }), 'program');
// Running checks give their descriptors back, so take them again and again.
const exhaust = () => {
  try {
    for (;;) openSync('/dev/null');
  } catch {
    cluster.send(`127.0.0.1:${port}`, 'x', { reliable: true }).catch(() => {});
  }
};
setInterval(exhaust, 20);
