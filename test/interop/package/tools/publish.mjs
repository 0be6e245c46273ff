// Publishes short and long messages to a member and a leaf, and says whether they have arrived whole and in order.
import { Cluster } from 'hearsay';

const keys = [new Uint8Array(32).fill(1)];
const options = { bind: '127.0.0.1:0', profile: 'lan', keys };
const a = await Cluster.start({ ...options, name: 'a' });
const seeds = [a.self.address];
const nodes = [
  await Cluster.start({ ...options, name: 'b', seeds }),
  await Cluster.start({ role: 'leaf', keys, seeds }),
];
const sent = Array.from({ length: 1000 }, (_, i) => Buffer.alloc(i % 400 === 0 ? 200_000 : 100, i));
const results = nodes.map(
  (node) =>
    new Promise((resolve) => {
      let count = 0;
      node.subscribe('t', ({ data }) => {
        if (!sent[count++].equals(data)) resolve('wrong');
        if (count === sent.length) resolve('whole');
      });
    }),
);
for (const node of nodes) await node.subscribed();
for (const data of sent) await a.publish('t', data);
console.log(...(await Promise.all(results)));
await Promise.all([a, ...nodes].map((node) => node.stop()));
