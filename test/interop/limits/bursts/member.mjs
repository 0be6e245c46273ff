// A member that runs bursts of calls when its parent asks, and reports what it has seen.
import { Cluster } from 'hearsay';

const [name, ...seeds] = process.argv.slice(2);
const cluster = await Cluster.start({ name, bind: '127.0.0.1:0', seeds });
const map = cluster.map('burst');
const doubts = [];
let messages = 0;
for (const type of ['suspect', 'dead']) cluster.on(type, (member) => doubts.push(`${type} ${member.name}`));
cluster.on('message', () => messages++);

const CALLS = {
  broadcast: async (i) => (await cluster.broadcast(`key-${i}`)).delivered,
  send: (i) => cluster.send('b', `key-${i}`),
  datagram: (i) => cluster.send('b', `key-${i}`, { reliable: false }),
  reliable: (i) => cluster.send('b', `key-${i}`, { reliable: true }),
  ping: async () => void (await cluster.ping('b')),
  set: (i) => void map.set(`key-${i}`, 'value'),
};

process.on('disconnect', () => process.exit());
process.on('message', async ({ kind, count = 0 }) => {
  const results = await Promise.allSettled(Array.from({ length: count }, (_, i) => CALLS[kind](i)));
  const rejected = results.filter(({ status }) => status === 'rejected').length;
  const delivered = results.reduce((sum, { value = 0 }) => sum + value, 0);
  process.send({ members: cluster.members().length, doubts, messages, keys: map.size, rejected, delivered });
});
process.send(cluster.self.address);
