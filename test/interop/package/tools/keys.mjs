// Two members rotate through keys of each length, and send each other a packet and a stream with each.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { Cluster } from 'hearsay';

// An emulator is slow.
const options = { bind: '127.0.0.1:0', profile: 'lan', tuning: { tcpTimeoutMs: 60_000 }, keys: [randomBytes(16)] };
const a = await Cluster.start({ ...options, name: 'a' });
const b = await Cluster.start({ ...options, name: 'b', seeds: [a.self.address], requireJoin: true });
console.log(`${a.backend.name}: ${a.backend.reason}`);
while (a.members().length < 2) await once(a, 'join');

async function exchange(from, to, reliable) {
  const sent = randomBytes(reliable ? 500_000 : 1000);
  const [[{ data }]] = await Promise.all([once(to, 'message'), from.send(to.name, sent, { reliable })]);
  if (!sent.equals(data)) throw new Error('the message has changed');
}

for (const length of [24, 32, 16]) {
  const { missing } = await a.keys.rotate(randomBytes(length));
  for (const reliable of [false, true]) await Promise.all([exchange(a, b, reliable), exchange(b, a, reliable)]);
  console.log(`${length}: ${missing[0]?.why ?? 'works'}`);
}
await b.leave();
await a.leave();
