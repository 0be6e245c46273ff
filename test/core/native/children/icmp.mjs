// Two nodes exchange 100 messages. Like most programs, this one has no 'error' listener.
import { once } from 'node:events';
import { Cluster } from 'hearsay';
import { freePort } from '../../../../scripts/helpers/programs.mjs';

const options = { bind: '127.0.0.1:0', profile: 'local', transport: 'batched' };
const a = await Cluster.start({ ...options, name: 'a' });
const b = await Cluster.start({ ...options, name: 'b', seeds: [a.self.address] });
// Nobody listens there, so the system reports a refusal.
await a.send(`127.0.0.1:${await freePort()}`, 'x').catch(() => {});
for (let i = 0; i < 100; i++) {
  const received = once(b, 'message');
  await a.send(b.self.address, String(i));
  await received;
}
await Promise.all([a.stop(), b.stop()]);
console.log('100 messages');
