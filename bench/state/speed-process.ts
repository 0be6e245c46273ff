// One process of bench/state/speed.ts.
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import type * as Hearsay from '../../src/index.ts';
import { sized } from '../size.ts';

/** A write that has not arrived after this time fails the benchmark, ms. */
const LIMIT_MS = 30_000;
/** A timed value begins with the time of its write, in this many characters. */
const TIME_LENGTH = 20;
const JSON_VALUE = JSON.stringify({ user: 12345, role: 'editor', note: 'x'.repeat(60) });

interface Shared {
  set(key: string, value: string): void;
  has(key: string): boolean;
  getJson(key: string): unknown;
  readonly size: number;
  keys(options: { prefix: string }): Iterable<string>;
}
/** Opens a map and waits for its contents. `arrived` gets the start of each value that another process writes. */
type Open = (name: string, arrived?: (start: string) => void) => Promise<Shared>;

const [contender, index, address, build] = process.argv.slice(2) as [string, string, string, string];
const now = (): number => Number(process.hrtime.bigint()) / 1e6;
const keyOf = (i: number, writer = '0'): string => `${writer}/user/${Math.floor(i / 10)}/session/${i}`;

async function hearsay(): Promise<Open> {
  const { Cluster } = (await import(`${build}/dist/esm/index.js`)) as typeof Hearsay;
  const keys = [Buffer.alloc(32, 7).toString('base64')];
  const cluster = await Cluster.start({ bind: index === '0' ? address : '127.0.0.1:0', seeds: [address], keys });
  return async (name, arrived) => {
    const map = cluster.map(name);
    if (arrived)
      map.on('change', ({ value, isLocal }) => {
        if (value && !isLocal) arrived(String.fromCharCode(...value.subarray(0, TIME_LENGTH)));
      });
    await map.synced();
    return map;
  };
}

/** A Map in each process, which a hash and a channel keep current. */
async function redis(): Promise<Open> {
  const Redis = createRequire(new URL('../../out/pubsub/', import.meta.url))('ioredis');
  const [client, listener] = [new Redis(address, { enableAutoPipelining: true }), new Redis(address)];
  await Promise.all([client.ping(), listener.ping()]);
  const own = `${index}/`;
  return async (name, arrived) => {
    await listener.subscribe(name);
    const map = new Map<string, string>(Object.entries(await client.hgetall(name)));
    listener.on('message', (channel: string, text: string) => {
      if (channel !== name) return;
      const at = text.indexOf('=');
      map.set(text.slice(0, at), text.slice(at + 1));
      if (arrived && !text.startsWith(own)) arrived(text.slice(at + 1, at + 1 + TIME_LENGTH));
    });
    return {
      set: (key, value) => void Promise.all([client.hset(name, key, value), client.publish(name, `${key}=${value}`)]),
      has: (key) => map.has(key),
      getJson: (key) => JSON.parse(map.get(key) as string),
      get size() {
        return map.size;
      },
      keys: ({ prefix }) => [...map.keys()].filter((key) => key.startsWith(prefix)),
    };
  };
}

function microseconds(call: (i: number) => unknown): number {
  let best = Number.POSITIVE_INFINITY;
  for (let round = 0; round < 12; round++) {
    const from = now();
    let calls = 0;
    for (let batch = 1; calls === 0 || now() - from < sized(30, 1); batch *= 2)
      for (let i = 0; i < batch; i++) call(calls++);
    best = Math.min(best, (1000 * (now() - from)) / calls);
  }
  return best;
}

async function until(isDone: () => boolean): Promise<void> {
  for (const endMs = now() + LIMIT_MS; !isDone(); await sleep(10))
    if (now() > endMs) throw new Error(`${contender}: writes are missing after ${LIMIT_MS} ms`);
}

const open = await (contender === 'redis' ? redis() : hearsay());
let map: Shared;
let written = 0;
const delaysMs: number[] = [];

const commands = {
  async open(name: string, isTimed: boolean): Promise<number> {
    const from = now();
    map = await open(name, isTimed ? (start) => delaysMs.push(now() - Number(start)) : undefined);
    return now() - from;
  },
  async write(perSecond: number, bytes: number, count: number): Promise<void> {
    for (let sent = 0, from = now(); sent < count; await sleep(perSecond <= 100 ? 5 : 1))
      for (; sent < Math.min(count, ((now() - from) * perSecond) / 1000); sent++)
        map.set(keyOf(written++, index), now().toFixed(3).padEnd(bytes));
  },
  async delays(count: number): Promise<number[]> {
    await until(() => delaysMs.length >= count);
    return delaysMs.splice(0);
  },
  async fill(count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      map.set(keyOf(i), JSON_VALUE);
      if (i % 1000 === 0) await sleep(0);
    }
  },
  complete: (count: number) => until(() => map.size === count),
  reads(count: number) {
    const hot = Array.from({ length: 1000 }, (_, i) => keyOf((97 * i) % count));
    return {
      has: microseconds((i) => map.has(hot[i % 1000] as string)),
      getJson: microseconds((i) => map.getJson(hot[i % 1000] as string)),
      size: microseconds(() => map.size),
      prefix: microseconds(() => [...map.keys({ prefix: '0/user/7/' })]),
    };
  },
};
export type Commands = typeof commands;

process.on('disconnect', () => process.exit());
process.on('message', async ([name, ...args]: [keyof Commands, ...unknown[]]) =>
  process.send?.([await Reflect.apply(commands[name], commands, args)]),
);
process.send?.([]);
