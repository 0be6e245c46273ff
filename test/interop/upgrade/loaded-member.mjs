// A member under load, of any version: node loaded-member.mjs PACKAGE NAME LIFE PORT SEED... It registers a
// service, and then writes a map, counts and broadcasts until it is told to rest. It reports over IPC.
import { setTimeout as pause } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';

const [root, name, life, port, ...seeds] = process.argv.slice(2);
const { Cluster } = await import(pathToFileURL(`${root}/dist/esm/index.js`).href);
const keys = process.env.GOSSIP_KEY ? [process.env.GOSSIP_KEY] : [];
const cluster = await Cluster.start({ name, bind: `127.0.0.1:${port}`, seeds, keys });
const note = (type, fields) => process.send({ type, ...fields });
cluster.on('dead', (member) => note('dead', { name: member.name }));
cluster.on('message', ({ data }) => note('message', { id: Buffer.from(data).toString().trim() }));
const map = cluster.map('load');
const service = await cluster.registry().register({ name: 'web', port: Number(port) });
await map.synced();

let isResting = false;
async function work() {
  for (let i = 0; !isResting; i++) {
    const id = `${name} ${life} ${i}`;
    map.set(id, 'v');
    map.counter('writes').add(1);
    const deleted = i % 3 === 2 ? `${name} ${life} ${i - 1}` : undefined;
    if (deleted) map.delete(deleted);
    note('write', { id, deleted });
    note('sending', { id });
    // Short ones in packets, and long ones in parts on streams.
    const { delivered } = await cluster.broadcast(id.padEnd(i % 10 === 0 ? 100_000 : 0), { order: 'sender' });
    note('sent', { id, delivered });
    await pause(30);
  }
}
const working = work();

const COMMANDS = {
  async rest() {
    isResting = true;
    await working;
  },
  async leave() {
    await COMMANDS.rest();
    await service.close();
    await cluster.leave({ lingerMs: 300 });
  },
  state: () => ({
    members: cluster.members().map((member) => member.name),
    keys: [...map.keys()],
    writes: map.counter('writes').value,
    instances: ['web', 'db'].flatMap((one) =>
      cluster
        .registry()
        .instances(one)
        .map(({ member }) => member),
    ),
  }),
};
process.on('disconnect', () => process.exit());
process.on('message', async (command) => note('answer', { value: await COMMANDS[command]() }));
note('answer', {});
