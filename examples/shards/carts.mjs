// Run it in several terminals, and stop one with Ctrl-C: the cart moves to another and keeps its items.
import { deserialize, serialize } from 'node:v8';
import { Cluster } from 'hearsay';

const cluster = await Cluster.start({ seeds: ['127.0.0.1'] });
const carts = cluster.shards('carts', {
  gain: ({ state }) => (state ? deserialize(state) : new Map()),
  answer: (shard, { key, data }) => {
    shard.set(key, [...(shard.get(key) ?? []), Buffer.from(data).toString()]);
    return `${key} has ${shard.get(key).length} items on ${cluster.name}`;
  },
  lose: (shard) => serialize(shard),
});
cluster.shutdownOnSignals();
await carts.ready();
const show = (reply) => console.log(Buffer.from(reply).toString());
setInterval(() => cluster.isReady && carts.ask('user-17', 'apple').then(show, console.error), 1000);
