// The memory of 100,000 subscriptions, and the CPU time of a message beside them:
//
//   scripts/run --expose-gc bench/pubsub/subscriptions.ts
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { Cluster } from 'hearsay';
import { cpuUsOf } from '../cpu-time.ts';

const [BURST, MESSAGES] = [500, 400_000];
const seeds = process.argv.slice(2);
const cluster = await Cluster.start({ bind: '127.0.0.1:0', keys: [new Uint8Array(32).fill(1)], seeds });
const data = new Uint8Array(100);

function heapMB(): number {
  (globalThis.gc as () => void)();
  return process.memoryUsage().heapUsed / 1e6;
}

if (seeds.length > 0) {
  let [received, topics] = [0, 0];
  const listener = (): unknown => ++received % BURST === 0 && cluster.publish('answer', '');
  process.once('disconnect', () => process.exit(0));
  process.on('message', async (count: number) => {
    const beforeMB = heapMB();
    for (; topics < count; topics++) cluster.subscribe(`room.${topics}`, listener);
    await cluster.subscribed();
    process.send?.(heapMB() - beforeMB);
  });
  process.send?.(0);
} else {
  let onAnswer = (): void => {};
  cluster.subscribe('answer', () => onAnswer());
  const child = fork(new URL(import.meta.url), [cluster.self.address]);
  await once(child, 'message');
  const cpuUs = async (topics: number): Promise<string> => {
    const pids = [process.pid, child.pid as number];
    const beforeUs = cpuUsOf(pids);
    for (let i = 0; i < MESSAGES; ) {
      void cluster.publish(`room.${i++ % topics}`, data);
      if (i % BURST === 0)
        await new Promise<void>((resolve) => {
          onAnswer = resolve;
        });
    }
    return `${((cpuUsOf(pids) - beforeUs) / MESSAGES).toFixed(1)} µs`;
  };
  for (const count of [100, 100_000]) {
    const beforeMB = heapMB();
    child.send(count);
    const [subscriberMB] = await once(child, 'message');
    await cpuUs(100);
    const memory = `${subscriberMB.toFixed(1)} MB at the subscriber, ${(heapMB() - beforeMB).toFixed(1)} MB at the publisher`;
    console.log(
      `${count} subscriptions: ${memory}; a message takes ${await cpuUs(100)} with 100 in use, ${await cpuUs(count)} with all`,
    );
  }
  process.exit(0);
}
