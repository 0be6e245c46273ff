// A node on a machine with wrong clocks: node clocked.mjs NAME SEED SLEPT_MS AHEAD_MS. It writes into a map,
// prints its warnings and what 'host' has written, and ends.
import { performance } from 'node:perf_hooks';

const [name, seed, sleptMs, aheadMs] = process.argv.slice(2);
// While Linux is suspended, the monotonic clock stands still. Then the start time plus the counted time is no
// longer the present time.
Object.defineProperty(performance, 'timeOrigin', { value: performance.timeOrigin - Number(sleptMs) });
const { now } = Date;
Date.now = () => now() + Number(aheadMs);

process.removeAllListeners('warning');
process.on('warning', ({ code, message }) => process.stdout.write(`${code}: ${message}\n`));

const { Cluster } = await import('hearsay');
const cluster = await Cluster.start({ name, bind: '127.0.0.1:0', profile: 'local', seeds: [seed], requireJoin: true });
const map = cluster.map('m', { antiEntropyIntervalMs: 200 });
map.set(name, 'v');
await map.synced();
// The other node must have its write before it ends.
await map.exchange('host');
process.stdout.write(Buffer.from(map.get('host')).toString());
await cluster.stop();
