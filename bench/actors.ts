// `make bench NAME=actors`: durable increments beside plain UPDATEs, and the cost of many keys. --write puts the tables
// into docs/performance.md.
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster } from 'hearsay';
import { type Actors, actors, type PostgresPool, postgresStore } from 'hearsay/actors';
import { methodLine, writeBetween } from '../scripts/docs/markers.mjs';
import { startPostgres } from '../scripts/helpers/postgres.ts';
import { sized } from './size.ts';
import { median } from './statistics.ts';

const IN_FLIGHT = 64;
const ROUNDS = sized(3, 1);
const ROUND_MS = sized(1500, 20);
const IDLE_MS = sized(30_000, 1000);
const HOUR_MS = 3_600_000;
const MANY_KEYS = sized(1_000_000, 100);
const COUNTERS = { init: () => ({ n: 0 }), methods: { add: (counter: { n: number }) => ++counter.n } };

type Counters = Actors<typeof COUNTERS.methods>;
type Increment = (key: string) => Promise<unknown>;

const increments =
  (counters: Counters): Increment =>
  (key) =>
    counters.get(key).add();
const count = (value: number): string => Math.round(value).toLocaleString('en');

async function inFlight(work: () => Promise<void>): Promise<void> {
  await Promise.all(Array.from({ length: IN_FLIGHT }, work));
}

async function touchAll(increment: Increment, keys: number): Promise<void> {
  let next = 0;
  await inFlight(async () => {
    while (next < keys) await increment(`k${next++}`);
  });
}

async function perSecond(increment: Increment, keys: number): Promise<number> {
  const beganMs = performance.now();
  let calls = 0;
  await inFlight(async () => {
    for (; performance.now() - beganMs < ROUND_MS; calls++) await increment(`k${Math.floor(Math.random() * keys)}`);
  });
  return (1000 * calls) / (performance.now() - beganMs);
}

/** The median rate of each contender, in alternating rounds. */
async function compare(...contenders: readonly [Increment, number][]): Promise<number[]> {
  const rates = contenders.map((): number[] => []);
  for (let round = 0; round <= ROUNDS; round++)
    for (const [i, contender] of contenders.entries()) rates[i]?.push(await perSecond(...contender));
  return rates.map((all) => median(all.slice(1)));
}

function heapMegabytes(): number {
  globalThis.gc?.();
  return process.memoryUsage().heapUsed / 1e6;
}

async function durable(cluster: Cluster): Promise<string[]> {
  const { Pool } = createRequire(new URL('../out/interop/postgres/', import.meta.url))('pg');
  const server = await startPostgres();
  const pool: PostgresPool & { end(): Promise<void> } = new Pool({ connectionString: server.url });
  try {
    await pool.query('CREATE TABLE plain (key text PRIMARY KEY, n integer)');
    await pool.query(`INSERT INTO plain SELECT 'k' || i, 0 FROM generate_series(0, 9999) AS i`);
    const plain: Increment = (key) => pool.query('UPDATE plain SET n = n + 1 WHERE key = $1 RETURNING n', [key]);
    const counters = actors(cluster, 'durable', { ...COUNTERS, store: postgresStore(pool) });
    await counters.shards.settled();
    await touchAll(increments(counters), 10_000);
    const lines = ['| durable increments per second | actors | `UPDATE` through `pg` | ratio |', '|---|--:|--:|--:|'];
    for (const keys of [1, 10_000]) {
      const [ours = 0, theirs = 0] = await compare([increments(counters), keys], [plain, keys]);
      const name = keys === 1 ? 'one hot key' : `${count(keys)} keys`;
      lines.push(`| ${name} | ${count(ours)} | ${count(theirs)} | ${(ours / theirs).toFixed(2)}x |`);
    }
    return lines;
  } finally {
    await pool.end();
    await server.remove();
  }
}

async function growth(cluster: Cluster): Promise<string> {
  const open = (name: string, idleMs: number): Counters => actors(cluster, name, { ...COUNTERS, idleMs });
  // Filling a set can take longer than IDLE_MS, so the sets whose size is measured must not expire.
  const [expiring, small, large] = [open('expiring', IDLE_MS), open('small', HOUR_MS), open('large', HOUR_MS)];
  await Promise.all([expiring, small, large].map(({ shards }) => shards.settled()));
  const empty = heapMegabytes();
  await touchAll(increments(expiring), MANY_KEYS);
  await sleep(1.3 * IDLE_MS);
  const expired = heapMegabytes();
  await touchAll(increments(large), MANY_KEYS);
  await touchAll(increments(small), MANY_KEYS / 10);
  const full = heapMegabytes();
  const [few = 0, many = 0] = await compare([increments(small), MANY_KEYS / 10], [increments(large), MANY_KEYS]);
  const comparison = many >= few ? 'no longer than' : `${(few / many).toFixed(1)} times as long as`;
  return (
    `Without a store, a call to a random key takes ${count(1e6 / many)} µs among ${count(MANY_KEYS)} actors, which is ` +
    `${comparison} among ${count(MANY_KEYS / 10)}. With both sets the heap grows from ${count(empty)} to ` +
    `${count(full)} MB. After ${count(MANY_KEYS)} actors have reached \`idleMs\`, it is ${count(expired)} MB.`
  );
}

const cluster = await Cluster.start({ name: 'host', bind: '127.0.0.1:0' });
const lines = [...(await durable(cluster)), '', await growth(cluster), ''];
await cluster.stop();
lines.push(
  `Medians of ${ROUNDS} alternating rounds with ${IN_FLIGHT} calls in flight. ${methodLine('make bench NAME=actors')}`,
);
console.log(lines.join('\n'));
if (process.argv.includes('--write')) writeBetween('docs/performance.md', 'actors', lines);
