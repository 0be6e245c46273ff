// node snippet-world.mjs FILE...: runs each snippet in a new cluster on loopback that has whatever the manual
// assumes. Only addresses are replaced: seeds lead to that cluster, and each listener takes a free port.
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import http from 'node:http';
import { Cluster } from 'hearsay';
import { Leaf } from 'hearsay/leaf';

const keys = [Buffer.alloc(32, 1).toString('base64')];
const seeds = [];
const nodes = [];

const { listen } = http.Server.prototype;
http.Server.prototype.listen = function () {
  return listen.call(this, 0, '127.0.0.1');
};
for (const Node of [Cluster, Leaf]) {
  const start = Node.start.bind(Node);
  Node.start = async (options = {}) => {
    const isLeaf = Node === Leaf || options.role === 'leaf';
    const place = isLeaf ? { ...(options.port && { port: 0 }) } : { bind: '127.0.0.1:0' };
    const node = await start({ ...options, ...place, keys, seeds });
    nodes.push(node);
    return node;
  };
}

const serve = async () => {
  const server = http.createServer((_, response) => response.end('hello')).listen();
  await once(server, 'listening');
  return server;
};

for (const file of process.argv.slice(2)) {
  const code = readFileSync(file, 'utf8');
  const server = await serve();
  const { port } = server.address();
  const peer = await Cluster.start({ name: 'db-1', thread: 'inline', tags: { role: 'cache' } });
  seeds.push(peer.self.address);
  peer.answer(() => 1);
  peer.map('services').set('limits/web', '10');
  peer.map('settings');
  await peer.registry().register({ name: 'web', port });
  const cluster = await Cluster.start({ name: 'db-2', thread: 'inline' });
  await cluster.registry().ready('web');
  Object.assign(globalThis, {
    Cluster,
    cluster,
    registry: cluster.registry(),
    map: cluster.map('settings'),
    phone: code.includes('phone') ? await Leaf.start({ name: 'phone-8' }) : undefined,
    seeds,
    server,
    file: 'settings.snapshot',
    next: Buffer.alloc(32, 2).toString('base64'),
    startJobs: () => {},
  });

  writeFileSync(file, code.replaceAll('8080', port).replaceAll('web-1.internal', '127.0.0.1'));
  const running = import(`./${file}`);
  // A loop over changes ends with the cluster, so that stops when the loop has printed the peer's write.
  const printed = new Promise((resolve) => {
    console.log = (...words) => words.join() === 'limits/web' && resolve();
  });
  await Promise.race([running, printed]);
  await Promise.all(nodes.splice(0).map((node) => node.stop()));
  await running;
  seeds.length = 0;
  process.stdout.write(`ran ${file}\n`);
}
// The snippets' servers and timers are still there.
process.exit(0);
