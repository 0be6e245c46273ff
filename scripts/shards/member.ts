// One process of `make shards`:  member.ts NAME LEDGER [SEED...]. Its transport can drop traffic, for the partition.
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster, FaultyNetwork, FaultyTransport, NetTransport } from 'hearsay';
import { ShardProgram } from '../../test/trials/shards/program.ts';
import { ledgerFile } from './ledger-file.ts';
import { SETUP } from './play.ts';

/** Each request gets one reply with its id. The first message of the process is its port. */
export type Request = { readonly call: keyof ShardProgram } | { readonly cutPorts: readonly number[] };

const [name = '', ledger = '', ...seeds] = process.argv.slice(2);
const network = new FaultyNetwork(1);
let cutPorts: readonly number[] = [];
network.add(({ to }) => (cutPorts.includes(to.port) ? 'drop' : undefined));
const sockets = new NetTransport({ bind: { ip: Uint8Array.of(127, 0, 0, 1), port: 0 } });
const cluster = await Cluster.start({
  name,
  seeds,
  thread: 'inline',
  transport: new FaultyTransport(sockets, network),
});
const program = new ShardProgram(cluster, SETUP, { ...ledgerFile(ledger), sleep });

process.on('warning', ({ message }) => console.log(`         ${name} warns: ${message}`));
process.on('message', async (request: Request & { readonly id: number }) => {
  if ('cutPorts' in request) cutPorts = request.cutPorts;
  process.send?.({ id: request.id, result: 'call' in request ? await program[request.call]() : undefined });
});
process.once('SIGTERM', () => void cluster.leave().then(() => process.exit(0)));
process.once('disconnect', () => process.exit(1));
process.send?.({ id: 0, result: cluster.self.port });
