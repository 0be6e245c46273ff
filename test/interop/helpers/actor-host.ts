// A host of actors that also calls them, and prints each operation when it begins and when it has ended:
//   actor-host.ts NAME SEED DATABASE_URL
// The line PORT on standard input drops all traffic of the member on that port, and `heal` ends that.
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';
import { Cluster, FaultyNetwork, FaultyTransport, NetTransport } from 'hearsay';
import { actors, postgresStore } from 'hearsay/actors';
import { LISTS, perform } from '../../extensions/actors/history.ts';

const [name, seed, connectionString] = process.argv.slice(2);
const { Pool } = createRequire(`${process.env['INTEROP_POSTGRES']}/`)('pg');
const pool = new Pool({ connectionString, max: 4 }).on('error', () => {});
const network = new FaultyNetwork(1);
const sockets = new NetTransport({ bind: { ip: Uint8Array.of(127, 0, 0, 1), port: 0 } });
const cluster = await Cluster.start({
  name,
  seeds: [seed],
  thread: 'inline',
  transport: new FaultyTransport(sockets, network),
});
const lists = actors(cluster, 'lists', { ...LISTS, store: postgresStore(pool), count: 8 });
let heal = () => {};
createInterface({ input: process.stdin }).on('line', (line) => {
  if (line === 'heal') heal();
  else heal = network.add(({ from, to }) => ([from.port, to.port].includes(Number(line)) ? 'drop' : undefined));
});

// The monotonic clock is the same in all processes.
const now = () => Number(process.hrtime.bigint());
const methods = Object.keys(LISTS.methods);
const pick = (count) => Math.floor(Math.random() * count);
let serial = 0;
setInterval(async () => {
  const operation = { key: `k${pick(8)}`, method: methods[pick(4)], id: `${process.pid}.${serial++}`, began: now() };
  console.log(JSON.stringify(operation));
  await perform(lists, operation, now);
  console.log(JSON.stringify(operation));
}, 25);
