// Records the code caches (code-cache.ts) from a member that joins, exchanges messages and sees a failure.
// Loading the bytecode of all functions would take longer than compiling the others at their first use.
// The build bundles this file, and runs it with the folder dist/. It is also that member's `workerFile`.
import { once } from 'node:events';
import { join } from 'node:path';
import { BroadcastChannel, getEnvironmentData, isMainThread, setEnvironmentData } from 'node:worker_threads';
import { runAndRecord } from '../src/cluster/code-cache/cached-commonjs.ts';
import { loadAndRecord } from '../src/cluster/code-cache/cached-modules.ts';
import type * as Hearsay from '../src/index.ts';

const channel = new BroadcastChannel('code cache');

async function exercise(folder: string): Promise<void> {
  setEnvironmentData('folder', folder);
  const library = loadAndRecord(join(folder, 'esm/library.js'));
  const { Cluster } = library.exports as typeof Hearsay;
  const options = { bind: '127.0.0.1:0', keys: [crypto.getRandomValues(new Uint8Array(32))] };
  const seed = await Cluster.start({ ...options, name: 'seed' });
  const joining = { ...options, seeds: [seed.self.address], requireJoin: true };
  const member = await Cluster.start({ ...joining, name: 'recorded', workerFile: __filename });
  await Promise.all([member.broadcast('hello'), seed.broadcast('hello')]);
  await Promise.all([once(member, 'dead'), seed.stop()]);
  library.write();
  channel.onmessage = () => process.exit(0);
  channel.postMessage('write');
}

if (isMainThread) void exercise(process.argv[2] as string);
else {
  const write = runAndRecord(join(getEnvironmentData('folder') as string, 'cjs/worker.cjs'));
  channel.onmessage = () => {
    write();
    channel.postMessage('written');
  };
}
