// `make bench NAME=many-maps`: two members on loopback with 10, 100 and 1,000 maps. Each size runs in a process of its own.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster, type ClusterMap } from 'hearsay';
import { sized } from '../size.ts';

const SIZES = sized([10, 100, 1000], [3]);
/** The comparisons that follow the opening of a map end within this time. */
const SETTLE_MS = sized(3000, 100);
/** The time for which the maps rest before the writes. */
const REST_MS = sized(60_000, 100);
const WRITES = sized(2000, 10);

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

function memoryMb(): number {
  globalThis.gc?.();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return (heapUsed + arrayBuffers) / 1e6;
}

/** Writes on one member, and resolves when the other has the value. */
function write([ours, theirs]: readonly [ClusterMap, ClusterMap], value: string): Promise<unknown> {
  ours.set('key', value);
  return once(theirs, 'change');
}

async function measure(size: number): Promise<string> {
  const a = await Cluster.start({ name: 'a', bind: '127.0.0.1:0' });
  const b = await Cluster.start({ name: 'b', bind: '127.0.0.1:0', seeds: [a.self.address], requireJoin: true });
  const before = { mb: memoryMb(), ms: cpuMs() };
  const pairs = Array.from({ length: size }, (_, i) => [a.map(`m${i}`), b.map(`m${i}`)] as const);
  await Promise.all(pairs.map((pair) => write(pair, 'first')));
  await sleep(SETTLE_MS);
  const [startMs, mb] = [cpuMs() - before.ms, memoryMb() - before.mb];
  // Without the pause between batches, each write travels alone and at once.
  const busy = [a.map('busy', { gossipIntervalMs: 1 }), b.map('busy', { gossipIntervalMs: 1 })] as const;
  await sleep(REST_MS);
  const beganMs = cpuMs();
  for (let i = 0; i < WRITES; i++) await write(busy, String(i));
  const writeMs = (cpuMs() - beganMs) / WRITES;
  await Promise.all([a.stop(), b.stop()]);
  return `| ${size} | ${startMs.toFixed(0)} ms | ${mb.toFixed(1)} MB | ${writeMs.toFixed(2)} ms |`;
}

const [file = '', size] = process.argv.slice(1);
if (size) console.log(await measure(Number(size)));
else {
  console.log('| maps | CPU to replicate them | memory of both members | CPU per write, until it has arrived |');
  console.log('|--:|--:|--:|--:|');
  for (const each of SIZES)
    execFileSync(process.execPath, [...process.execArgv, file, `${each}`], { stdio: 'inherit' });
}
