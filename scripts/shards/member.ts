// One process of `make shards`:  member.ts NAME [SEED]. Its transport can drop traffic, for the partition.
import { Cluster, FaultyNetwork, FaultyTransport, NetTransport } from 'hearsay';
import { Counters, type Method, perform } from './counters.ts';
import { REJOIN_INTERVAL_MS } from './play.ts';

/** Each request gets one reply. The first message of the process is its port. */
export type Request = { readonly call: readonly [Method, unknown] } | { readonly cutPorts: readonly number[] };

const [name = '', ...seeds] = process.argv.slice(2);
const network = new FaultyNetwork(1);
let cutPorts: readonly number[] = [];
network.add(({ to }) => (cutPorts.includes(to.port) ? 'drop' : undefined));
const sockets = new NetTransport({ bind: { ip: Uint8Array.of(127, 0, 0, 1), port: 0 } });
const cluster = await Cluster.start({
  name,
  seeds,
  thread: 'inline',
  transport: new FaultyTransport(sockets, network),
  rejoinIntervalMs: REJOIN_INTERVAL_MS,
});
const counters = new Counters(cluster);

process.on('warning', ({ message }) => console.log(`         ${name} warns: ${message}`));
process.on('message', async (request: Request) => {
  if ('cutPorts' in request) cutPorts = request.cutPorts;
  process.send?.({ result: 'call' in request ? await perform(counters, request.call) : undefined });
});
process.once('SIGTERM', () => void cluster.leave().then(() => process.exit(0)));
process.once('disconnect', () => process.exit(1));
process.send?.({ result: cluster.self.port });
