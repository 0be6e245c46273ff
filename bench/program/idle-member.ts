// A user's program that only is a member, with a key, on the packaged build. It prints its port, joins the seed
// on its standard input, and prints how many members it sees at each further line, for "dead" after that event.
import { Cluster } from 'hearsay';

const [name = '', features = ''] = process.argv.slice(2);
const cluster = await Cluster.start({ name, bind: '127.0.0.1:0', keys: [new Uint8Array(32).fill(7)] });
for (const event of ['join', 'update', 'suspect', 'alive', 'dead', 'leave'] as const) cluster.on(event, () => {});
console.log(cluster.self.port);
for await (const line of process.stdin) {
  const [command, seed = '', count] = String(line).trim().split(' ');
  if (command === 'meet') {
    if (seed !== cluster.self.address) await cluster.join([seed]);
    if (features !== '') await cluster.registry().register({ name: 'web', port: 80 });
    for (const set of features === 'shards' ? 'abcde' : '')
      cluster.shards(set, { quorum: Math.floor(Number(count) / 2) + 1, gain: () => ({}), answer: () => '' });
  } else if (command === 'dead') await new Promise((resolve) => cluster.once('dead', resolve));
  console.log(cluster.members().length);
}
await cluster.stop();
