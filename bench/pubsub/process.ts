// One process of `make bench NAME=pubsub`:  process.ts INDEX COUNT ADDRESSES.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Addresses, type Bus, openBuses, startCluster } from './buses.ts';

export interface Load {
  readonly bus: string;
  /**
   * - `echo`: process 0 sends one message at a time to all others, and process 1 repeats it to all others.
   * - `rooms`, `all`: process 0 sends bursts to topics with one subscriber each, or to all. The others confirm each burst.
   * - `steady`: all processes together send STEADY_PER_SECOND messages to all others.
   */
  readonly kind: 'echo' | 'rooms' | 'all' | 'steady';
  readonly bytes: number;
  readonly ms: number;
}

export interface Reading {
  readonly messages: number;
  readonly tookMs: number;
  /** The latency of each message that this process has received under a steady load. */
  readonly latenciesMs: readonly number[];
}

const BURST = 500;
const ROOMS = 250;
const STEADY_PER_SECOND = 1000;
const [index, count] = process.argv.slice(2, 4).map(Number) as [number, number];
const addresses = JSON.parse(process.argv[4] as string) as Addresses;
const cluster = await startCluster(`process-${index}`, addresses);
const buses = await openBuses(cluster, addresses);
const latenciesMs: number[] = [];
let onMessage = (): void => {};

const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
/** All processes of a machine share the clock of hrtime. */
const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6;
/** hearsay's buses share one cluster, so each bus has its own topics. */
const topicOf = (bus: string, name: string): string => `${bus[0]}.${name}`;

function arrivals(expected: number): Promise<void> {
  let left = expected;
  return new Promise((resolve) => {
    onMessage = () => --left === 0 && resolve();
    if (left === 0) resolve();
  });
}

async function sendBursts(bus: Bus, { bus: name, kind, bytes, ms }: Load): Promise<number> {
  const data = randomBytes(bytes);
  const [length, answerers] = kind === 'echo' ? [1, 1] : [BURST, count - 1];
  const topics = range(length).map((i) => topicOf(name, kind === 'rooms' ? `room.${i % ROOMS}` : kind));
  let messages = 0;
  for (const endMs = nowMs() + ms; nowMs() < endMs; messages += length)
    await Promise.all([arrivals(answerers), ...topics.map((topic) => bus.publish(topic, data))]);
  return messages;
}

async function sendSteadily(bus: Bus, { bus: name, bytes, ms }: Load): Promise<number> {
  const pauseMs = (1000 * count) / STEADY_PER_SECOND;
  const [messages, beganMs, topic] = [Math.round(ms / pauseMs), nowMs(), topicOf(name, `steady.${index}`)];
  for (let i = 0; i < messages; i++) {
    const waitMs = beganMs + (i + index / count) * pauseMs - nowMs();
    if (waitMs > 0) await sleep(waitMs);
    const data = Buffer.alloc(bytes);
    data.writeDoubleBE(nowMs());
    void bus.publish(topic, data);
  }
  await arrivals(messages * (count - 1) - latenciesMs.length);
  return messages;
}

async function run(load: Load): Promise<Reading> {
  while (cluster.members().length < count) await once(cluster, 'join');
  const beganMs = nowMs();
  const messages = await (load.kind === 'steady' ? sendSteadily : sendBursts)(buses[load.bus] as Bus, load);
  return { messages, tookMs: nowMs() - beganMs, latenciesMs: latenciesMs.splice(0) };
}

for (const [name, bus] of Object.entries(buses)) {
  const answer = topicOf(name, 'answer');
  const confirming = (every: number): (() => void) => {
    let received = 0;
    return () => ++received % every === 0 && bus.publish(answer, Buffer.alloc(1));
  };
  for (const other of range(count).filter((i) => i !== index))
    await bus.subscribe(topicOf(name, `steady.${other}`), (data) => {
      latenciesMs.push(nowMs() - new DataView(data.buffer, data.byteOffset).getFloat64(0));
      onMessage();
    });
  if (index === 0) await bus.subscribe(answer, () => onMessage());
  else await bus.subscribe(topicOf(name, 'all'), confirming(BURST));
  // A broadcast reaches every process, so the echo has the same receivers on each bus.
  const [echo, echoed] = [topicOf(name, 'echo'), topicOf(name, 'echoed')];
  if (index !== 0) await bus.subscribe(echo, (data) => index === 1 && bus.publish(echoed, Buffer.from(data)));
  if (index !== 1) await bus.subscribe(echoed, () => index === 0 && onMessage());
  const rooms = range(ROOMS).filter((room) => 1 + (room % (count - 1)) === index);
  const inRoom = confirming((rooms.length * BURST) / ROOMS);
  await Promise.all(rooms.map((room) => bus.subscribe(topicOf(name, `room.${room}`), inRoom)));
}
process.on('message', async (load: Load) => process.send?.(await run(load)));
process.once('disconnect', () => process.exit(0));
process.send?.(cluster.self.address);
