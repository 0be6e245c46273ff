// A process with members that all publish and subscribe. The links among 100 would exceed the descriptors of one.
import { readdirSync } from 'node:fs';
import { Cluster } from 'hearsay';

const members = new Map();
const open = (name, seeds) => Cluster.start({ name, seeds, bind: '127.0.0.1:0', thread: 'inline', profile: 'lan' });
const commands = {
  async start(name, seeds) {
    const [cluster, heard] = [await open(name, seeds), new Set()];
    cluster.subscribe('t', ({ from }) => heard.add(from));
    members.set(name, { cluster, heard });
    await cluster.publish('t', '');
    return cluster.self.address;
  },
  async leave(name) {
    await members.get(name).cluster.leave();
    members.delete(name);
  },
  publish: (names) => Promise.all(names.map((name) => members.get(name)?.cluster.publish('t', ''))),
  unheard: (names) => names.filter((name) => [...members.values()].some(({ heard }) => !heard.has(name))),
  stop: () => Promise.all([...members.values()].map(({ cluster }) => cluster.stop())),
  descriptors: () => readdirSync('/proc/self/fd').length,
};

// The first member opens descriptors that the process keeps.
await (await open('first', [])).stop();
process.on('message', async ([name, ...args]) => process.send((await commands[name](...args)) ?? null));
process.once('disconnect', () => process.exit());
process.send(null);
