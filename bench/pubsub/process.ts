// One process of `make pubsub`:  process.ts INDEX COUNT ADDRESSES. Process 0 publishes, and all others subscribe.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type Addresses, type Bus, openBuses, startCluster } from './buses.ts';

export interface Load {
  readonly bus: string;
  /** `echo`: one message at a time, which one subscriber sends back. `stream`: bursts, which all confirm. */
  readonly kind: 'echo' | 'stream';
  readonly bytes: number;
  readonly ms: number;
}

export interface Reading {
  readonly messages: number;
  readonly tookMs: number;
}

const BURST = 500;
const [index, count] = process.argv.slice(2, 4).map(Number) as [number, number];
const addresses = JSON.parse(process.argv[4] as string) as Addresses;
const cluster = await startCluster(`process-${index}`, addresses);
const buses = await openBuses(cluster, addresses);
let onAnswer = (): void => {};

function answers(expected: number): Promise<void> {
  let left = expected;
  return new Promise((resolve) => {
    onAnswer = () => --left === 0 && resolve();
  });
}

async function publish({ bus: name, kind, bytes, ms }: Load): Promise<Reading> {
  const bus = buses[name] as Bus;
  const data = randomBytes(bytes);
  const [length, answerers] = kind === 'echo' ? [1, 1] : [BURST, count - 1];
  while (cluster.members().length < count) await once(cluster, 'join');
  const beganMs = performance.now();
  let messages = 0;
  for (; performance.now() < beganMs + ms; messages += length)
    await Promise.all([answers(answerers), ...Array.from({ length }, () => bus.publish(kind, data))]);
  return { messages, tookMs: performance.now() - beganMs };
}

for (const bus of Object.values(buses)) {
  if (index === 0) {
    await bus.subscribe('answer', () => onAnswer());
    continue;
  }
  let received = 0;
  await bus.subscribe('echo', (data) => index === 1 && bus.publish('answer', Buffer.from(data)));
  await bus.subscribe('stream', () => ++received % BURST === 0 && bus.publish('answer', Buffer.alloc(1)));
}
process.on('message', async (load: Load) => process.send?.(await publish(load)));
process.once('disconnect', () => process.exit(0));
process.send?.(cluster.self.address);
