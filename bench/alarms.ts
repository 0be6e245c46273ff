// `make bench NAME=alarms`: the lateness and the cost of alarms on PostgreSQL.
// --write puts the table into docs/internals/figures.md.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster } from 'hearsay';
import {
  type Actors,
  type AlarmContext,
  type AlarmRun,
  actors,
  type PostgresPool,
  postgresStore,
} from 'hearsay/actors';
import { pageOf } from '../scripts/docs/figure-pages.ts';
import { methodLine, writeBetween } from '../scripts/docs/markers.mjs';
import { type PostgresServer, startPostgres } from '../scripts/helpers/postgres.ts';
import { startProxy } from '../scripts/helpers/postgres-proxy.ts';
import { sized } from './size.ts';
import { median } from './statistics.ts';

const SINGLES = sized(300, 3);
const SINGLE_PAUSE_MS = 50;
const BURST = sized(10_000, 20);
/** A burst whose handlers each make a query on the store's pool. */
const QUERYING = { alarms: sized(4000, 10), queryMs: 50 };
const SWITCHOVER_MS = sized(4000, 200);
const CALL_PAUSE_MS = 50;
const PENDING = sized(1_000_000, 100);
const ROUNDS = sized(3, 1);
/** Time to set the alarms of a round before the first is due. It is above what a host keeps in memory. */
const LEAD_MS = sized(6000, 1000);
const IDLE_MS = sized(10_000, 100);
const POLL_MS = 20;

const methods = {
  set(this: AlarmContext, _: object, at: number): void {
    this.setAlarm(at);
  },
  touch(state: { lateMs: number }): void {
    state.lateMs = 0;
  },
  lateness: ({ lateMs }: { lateMs: number }): number => lateMs,
};
type Timers = Actors<typeof methods>;

const { Pool } = createRequire(new URL('../out/interop/postgres/', import.meta.url))('pg');
const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
const count = (value: number): string => Math.round(value).toLocaleString('en');

/** Each actor is loaded for its alarm, as one that has been idle is. */
async function host(cluster: Cluster, pool: PostgresPool, name = 'timers', effect?: () => unknown): Promise<Timers> {
  const timers = actors(cluster, name, {
    store: postgresStore(pool),
    idleMs: 1000,
    init: () => ({ lateMs: -1 }),
    methods,
    alarm(state, { at }: AlarmRun) {
      state.lateMs = Date.now() - at;
      return effect?.();
    },
  });
  await timers.shards.ready();
  return timers;
}

/** Sets one alarm for each offset, calls `meanwhile` with the time of offset 0, and returns their lateness. */
async function runAlarms(
  timers: Timers,
  offsetsMs: readonly number[],
  meanwhile: (at: number) => Promise<unknown>,
): Promise<number[]> {
  const at = Date.now() + LEAD_MS;
  const keys = offsetsMs.map((_, i) => `${at}-${i}`);
  const inSlices = async <T>(call: (key: string, i: number) => Promise<T>): Promise<T[]> => {
    const results: T[] = [];
    while (results.length < keys.length) {
      const from = results.length;
      results.push(...(await Promise.all(keys.slice(from, from + 1000).map((key, i) => call(key, from + i)))));
    }
    return results;
  };
  await inSlices((key, i) => timers.get(key).set(at + (offsetsMs[i] as number)));
  if (Date.now() >= at) throw new Error('the alarms were due before all were set');
  await sleep(at - Date.now());
  await meanwhile(at);
  const lateness = await inSlices((key) => timers.get(key).lateness());
  if (lateness.includes(-1)) throw new Error('an alarm has not run');
  return lateness;
}

async function untilAllHaveRun(pool: PostgresPool): Promise<void> {
  while ((await pool.query('SELECT FROM hearsay_actor_alarms_v1 ORDER BY shard LIMIT 1')).rows.length > 0)
    await sleep(POLL_MS);
}

async function single(timers: Timers): Promise<number[]> {
  const offsetsMs = range(SINGLES).map((i) => i * SINGLE_PAUSE_MS);
  const lateness = await runAlarms(timers, offsetsMs, () => sleep(SINGLES * SINGLE_PAUSE_MS + 1000));
  return [median(lateness), lateness.sort((a, b) => a - b)[Math.ceil(0.99 * SINGLES) - 1] as number];
}

async function burst(timers: Timers, pool: PostgresPool): Promise<number> {
  let tookMs = 0;
  await runAlarms(timers, Array(BURST).fill(0), async (at) => {
    await untilAllHaveRun(pool);
    tookMs = Date.now() - at;
  });
  return tookMs;
}

/** The worst lateness of alarms that become due just after a second host has got the signal. */
async function failover(timers: Timers, pool: PostgresPool, args: string[], signal: NodeJS.Signals): Promise<number> {
  const child: ChildProcess = fork(new URL(import.meta.url), ['--host', ...args]);
  await once(child, 'message');
  const lateness = await runAlarms(timers, Array(200).fill(POLL_MS), async () => {
    child.kill(signal);
    await untilAllHaveRun(pool);
  }).finally(() => child.kill('SIGKILL'));
  return Math.max(...lateness);
}

/** Calls a new actor every CALL_PAUSE_MS while `during` runs. Returns when each call ended, and whether it worked. */
async function callsDuring(timers: Timers, during: () => Promise<unknown>): Promise<{ at: number; isOk: boolean }[]> {
  const calls: Promise<{ at: number; isOk: boolean }>[] = [];
  const ended = (isOk: boolean) => () => ({ at: Date.now(), isOk });
  const call = () => calls.push(timers.get(`call-${Date.now()}`).touch().then(ended(true), ended(false)));
  const timer = setInterval(call, CALL_PAUSE_MS);
  await during().finally(() => clearInterval(timer));
  return Promise.all(calls);
}

/** What a burst of handlers that use the store's pool does to the calls of other actors. */
async function crowded(cluster: Cluster, timers: Timers, pool: PostgresPool): Promise<string> {
  let effects = 0;
  const querying = await host(cluster, pool, 'querying', () => {
    effects++;
    return pool.query('SELECT pg_sleep($1)', [QUERYING.queryMs / 1000]);
  });
  let calls: { isOk: boolean }[] = [];
  await runAlarms(querying, Array(QUERYING.alarms).fill(0), async () => {
    calls = await callsDuring(timers, () => untilAllHaveRun(pool));
  });
  await querying.shards.drain();
  return `${calls.filter(({ isOk }) => !isOk).length} of ${calls.length} / ${effects - QUERYING.alarms}`;
}

/** The time from the end of a switchover until calls work, and none fails any more. */
async function switchover(cluster: Cluster, server: PostgresServer): Promise<number> {
  const [standby, proxy] = [await server.addStandby(), await startProxy(server.url)];
  const pool = new Pool({ connectionString: proxy.url, application_name: 'switched' }).on('error', () => {});
  try {
    const timers = await host(cluster, pool, 'switched');
    let endAt = 0;
    const calls = await callsDuring(timers, async () => {
      proxy.target = standby.url;
      await server.sql(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'switched'`);
      await sleep(SWITCHOVER_MS);
      proxy.target = server.url;
      endAt = Date.now();
      await sleep(IDLE_MS);
    });
    await timers.shards.drain();
    const failedAt = Math.max(endAt, ...calls.flatMap(({ at, isOk }) => (isOk ? [] : at)));
    return Math.min(...calls.flatMap(({ at, isOk }) => (isOk && at >= failedAt ? at : []))) - endAt;
  } finally {
    await pool.end();
    proxy.close();
    await standby.remove();
  }
}

/** The growth of the heap in MB, and the queries per second, of an idle host once its set has many alarms. */
async function pending(pool: PostgresPool & { on(event: 'acquire', listener: () => void): void }): Promise<number[]> {
  const heap = (): number => {
    globalThis.gc?.();
    return process.memoryUsage().heapUsed / 1e6;
  };
  await sleep(2000);
  const before = heap();
  await pool.query(
    `WITH states AS (
       INSERT INTO hearsay_actor_states_v1
       SELECT 'timers', sha256(to_json(i::text)::text::bytea), to_json(i::text), 1, '{}' FROM generate_series(1, $1) AS i)
     INSERT INTO hearsay_actor_alarms_v1
     SELECT 'timers', sha256(to_json(i::text)::text::bytea), to_json(i::text), i % 256, at, 0, at
     FROM generate_series(1, $1) AS i, LATERAL (SELECT $2::bigint + 100 * i AS at) AS time`,
    [PENDING, Date.now() + 3_600_000],
  );
  let queries = 0;
  pool.on('acquire', () => queries++);
  await sleep(IDLE_MS);
  return [heap() - before, (1000 * queries) / IDLE_MS];
}

async function rounds(measure: () => Promise<number>): Promise<number[]> {
  const results: number[] = [];
  while (results.length < ROUNDS) results.push(await measure());
  return results;
}

async function main(): Promise<void> {
  const server = await startPostgres();
  const pool = new Pool({ connectionString: server.url });
  const cluster = await Cluster.start({ name: 'host', bind: '127.0.0.1:0' });
  try {
    const timers = await host(cluster, pool);
    const args = [cluster.self.address, server.url];
    const [p50 = 0, p99 = 0] = await single(timers);
    const burstMs = median(await rounds(() => burst(timers, pool)));
    const crowding = await crowded(cluster, timers, pool);
    const switchoverMs = await switchover(cluster, server);
    const crashMs = Math.max(...(await rounds(() => failover(timers, pool, args, 'SIGKILL'))));
    const silenceMs = Math.max(...(await rounds(() => failover(timers, pool, args, 'SIGSTOP'))));
    const [heapMb = 0, queries = 0] = await pending(pool);
    const lines = [
      '| alarms on PostgreSQL | |',
      '|---|--:|',
      `| lateness of a single alarm, p50 / p99 of ${SINGLES} | ${count(p50)} / ${count(p99)} ms |`,
      `| ${count(BURST)} that are due at once, until all have committed | ${count(burstMs)} ms |`,
      `| other calls that fail / handlers that repeat, when ${count(QUERYING.alarms)} each make a query of ${QUERYING.queryMs} ms on the same pool | ${crowding} |`,
      `| until calls work again, after ${SWITCHOVER_MS / 1000} s on a read-only server | ${count(switchoverMs)} ms |`,
      `| lateness when the host gets \`kill -9\` | ${count(crashMs)} ms |`,
      `| lateness when the host falls silent | ${count(silenceMs)} ms |`,
      `| growth of the heap with ${count(PENDING)} pending, none due within an hour | ${heapMb > 0 ? `${heapMb.toFixed(1)} MB` : 'none'} |`,
      `| queries per second of that idle host | ${queries.toFixed(1)} |`,
      '',
      `Each actor is loaded for its alarm. The burst is the median of ${ROUNDS} rounds, and each failure the worst. ${methodLine('make bench NAME=alarms')}`,
    ];
    console.log(lines.join('\n'));
    if (process.argv.includes('--write')) writeBetween(pageOf('alarms'), 'alarms', lines);
  } finally {
    await cluster.stop();
    await pool.end();
    await server.remove();
  }
}

const [role, seed = '', url] = process.argv.slice(2);
if (role === '--host') {
  const cluster = await Cluster.start({ name: `host-${process.pid}`, bind: '127.0.0.1:0', seeds: [seed] });
  await host(cluster, new Pool({ connectionString: url }));
  process.once('disconnect', () => process.exit()).send?.('ready');
} else await main();
