// The application that tools.test.ts bundles and runs: two nodes find each other and exchange a message that
// is large enough for the pool's thread. No await at the top, since some bundles are CommonJS.
import { Cluster } from 'hearsay';

const { WORKER_FILE, THREAD } = process.env;
const options = {
  bind: '127.0.0.1:0',
  profile: 'local',
  // The machine may be busy.
  tuning: { tcpTimeoutMs: 20_000 },
  ...(WORKER_FILE ? { workerFile: WORKER_FILE } : {}),
  ...(THREAD ? { thread: THREAD } : {}),
};

async function main() {
  const a = await Cluster.start({ ...options, name: 'a' });
  const b = await Cluster.start({ ...options, name: 'b', seeds: [a.self.address], requireJoin: true });
  while (a.members().length < 2) await new Promise((resolve) => a.once('join', resolve));
  const arrived = new Promise((resolve) => a.once('message', resolve));
  await b.send('a', new Uint8Array(500_000).fill(7), { reliable: true });
  const { from, data } = await arrived;
  console.log(`${b.members().length} members, ${data.length} bytes from ${from}, ${b.backend.name}: ${b.backend.reason}`);
  await b.leave();
  await a.leave();
}

main().catch((error) => {
  console.log(`${error.code}: ${error.message}`);
  process.exitCode = 1;
});
