// A user's program on the packaged build, with listeners for all events. It prints its port, then answers
// each line of its standard input with one number.
import { Cluster } from 'hearsay';

const cluster = await Cluster.start({ name: 'contender', bind: '127.0.0.1:0', profile: 'lan' });
const heard = { joins: 0, updates: 0, messages: 0 };
let onJoin = (): void => {};
/** Times of member(name) right after a change, us; undefined until they are wanted. */
let lookups: number[] | undefined;

cluster.on('join', () => {
  heard.joins++;
  onJoin();
});
cluster.on('update', ({ name }) => {
  heard.updates++;
  if (lookups === undefined) return;
  const began = performance.now();
  if (cluster.member(name) === undefined) throw new Error(`${name} is no member`);
  lookups.push((performance.now() - began) * 1000);
});
cluster.on('message', () => heard.messages++);
for (const event of ['suspect', 'alive', 'dead', 'leave'] as const) cluster.on(event, () => {});

async function join(seed: string, count: number): Promise<number> {
  const began = performance.now();
  const all = new Promise<void>((resolve) => {
    onJoin = () => heard.joins > count && resolve();
  });
  await Promise.all([cluster.join([seed]), all]);
  const { length } = cluster.members();
  if (length !== count + 1) throw new Error(`${length} members`);
  return performance.now() - began;
}

/** The median since the last call. */
function takeLookups(): number {
  const times = (lookups ?? []).sort((a, b) => a - b);
  lookups = [];
  return times[times.length >> 1] ?? 0;
}

console.log(cluster.self.port);
// The parent sends the next line only after the answer.
for await (const line of process.stdin) {
  const [command, seed = '', count] = String(line).trim().split(' ');
  if (command === 'join') console.log(await join(seed, Number(count)));
  else console.log(command === 'lookups' ? takeLookups() : heard[command as keyof typeof heard]);
}
await cluster.stop();
