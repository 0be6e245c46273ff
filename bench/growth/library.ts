// Programs on the packaged build, whose members talk over loopback.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import type { Registry } from 'hearsay';
import { actors } from 'hearsay/actors';
import { jobs } from 'hearsay/jobs';
import { Leaf } from 'hearsay/leaf';
import { metricsText } from 'hearsay/prometheus';
import { buildProgram, lookupUs, round } from '../program/measure.ts';
import { atOnce, type Costs, callUs, cpuUs, range, start, until, type Workload } from './workload.ts';

const HOSTS = 10;
const HITCH_MS = 2500;
const DATA = new Uint8Array(100);
const PATIENT = { timeoutMs: 60_000 };

async function members(count: number): Promise<Costs> {
  const member = [process.execPath, buildProgram('member')];
  const { joinCpuMs, updateUs } = await round(member, count, 5000, 100);
  return {
    join: 1000 * joinCpuMs,
    'one update': updateUs,
    'one `member(name)` after a change': await lookupUs(member, count),
  };
}

async function messages(count: number): Promise<Costs> {
  const [a, b] = [await start(), await start()];
  let heard = 0;
  b.on('message', () => heard++);
  b.subscribe('news', () => void heard++);
  b.answer(() => DATA);
  await b.subscribed();
  const delivered = (send: () => unknown): Promise<number> =>
    cpuUs(async () => {
      heard = 0;
      await atOnce(count, send);
      await until(() => heard === count);
    });
  return {
    '`send()`': await delivered(() => a.send('n1', DATA)),
    '`publish()`': await delivered(() => a.publish('news', DATA)),
    '`ask()`': await cpuUs(() => atOnce(count, () => a.ask(['n1'], DATA, PATIENT))),
    // A ping is not repeated, so on a busy machine some get no answer in time.
    '`ping()`': await cpuUs(() => Promise.allSettled(range(count).map(() => a.ping('n1')))),
  };
}

/** The calls wait while the event loop of both members is blocked, which takes no CPU time. */
async function hitches(count: number): Promise<Costs> {
  const [a, b] = [await start(), await start()];
  let heard = 0;
  b.on('message', () => heard++);
  b.answer(() => String(heard++));
  const afterHitch = (call: () => unknown): Promise<number> =>
    cpuUs(async () => {
      heard = 0;
      const calls = atOnce(count, call);
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, HITCH_MS);
      await calls;
      await until(() => heard >= count);
    });
  return {
    '`send()`': await afterHitch(() => a.send('n1', DATA)),
    '`ask()`': await afterHitch(() => a.ask(['n1'], DATA, PATIENT)),
  };
}

async function broadcasts(count: number): Promise<Costs> {
  const [a, b] = [await start(), await start()];
  let heard = 0;
  b.on('message', () => heard++);
  return {
    '`broadcast()`': await cpuUs(async () => {
      for (let i = 0; i < count; i++) await a.broadcast(DATA);
      await until(() => heard === count);
    }),
  };
}

async function topics(count: number): Promise<Costs> {
  const [a, b] = [await start(), await start()];
  let heard = 0;
  return {
    '`subscribe()`': await cpuUs(() => {
      for (const i of range(count)) b.subscribe(`room/${i}`, () => void heard++);
      return b.subscribed();
    }),
    '`publish()` to each': await cpuUs(async () => {
      await atOnce(count, (i) => a.publish(`room/${i}`, DATA));
      await until(() => heard === count);
    }),
  };
}

async function instances(count: number): Promise<Costs> {
  const registries: Registry[] = [];
  for (let i = 0; i < HOSTS; i++) registries.push((await start()).registry());
  const register = await cpuUs(async () => {
    await atOnce(count, (i) => registries[i % HOSTS]?.register({ name: 'web', port: 1 + i }));
    await Promise.all(registries.map((one) => one.ready('web', { atLeast: count })));
  });
  const all = await cpuUs(async () => {
    registries.push((await start()).registry());
    await registries[HOSTS]?.ready('web', { atLeast: count });
  });
  const registry = registries[HOSTS] as Registry;
  const upstream = registry.upstream('web');
  const own = await registry.register({ name: 'web', port: 60_000 });
  return {
    '`register()`': register,
    'a new member lists all': all,
    'one `pick()`': await callUs(() => upstream.pick().ok()),
    '`instances()` after a change': await callUs(
      (i) => [own.set(i % 2 ? 'passing' : 'warning'), registry.instances('web')],
      100,
    ),
  };
}

async function keys(count: number): Promise<Costs> {
  // Without rumors and timed exchanges, all work belongs to the step that is measured.
  const options = { gossipFanout: 0, antiEntropyIntervalMs: 0 };
  const full = (await start()).map('m', options);
  const fill = await cpuUs(() => range(count).map((i) => full.set(`key/${i}`, `value of ${i}`)));
  const copy = (await start()).map('m', options);
  await until(() => copy.peers.length > 0 && full.peers.length > 0);
  const all = await cpuUs(() => copy.synced());
  if (copy.size !== count) throw new Error(`${copy.size} of ${count} keys have arrived`);
  const repair = (): Promise<unknown> => {
    full.set('key/0', String(performance.now()));
    return copy.exchange('n0');
  };
  return { '`set()`': fill, 'a new member gets all': all, 'an exchange repairs one': await cpuUs(repair, 20) };
}

async function maps(count: number): Promise<Costs> {
  const [a, b] = [await start(), await start()];
  return {
    'open and replicate one key each': await cpuUs(async () => {
      const copies = range(count).map((i) => b.map(`m${i}`));
      for (const i of range(count)) a.map(`m${i}`).set('key', DATA);
      await until(() => copies.every(({ size }) => size === 1));
    }),
    '`metricsText()`': await cpuUs(() => metricsText(a), 10),
  };
}

async function calls(count: number): Promise<Costs> {
  const [a, b] = [await start(), await start()];
  const methods = { add: (state: { sum: number }) => ++state.sum };
  await b.shards('echo', { gain: () => ({}), answer: () => DATA }).ready();
  await actors(b, 'sums', { init: () => ({ sum: 0 }), methods }).shards.ready();
  jobs<number, number>(b, 'double').work((n) => 2 * n, { concurrency: 16 });
  const [echo, sums, double] = [a.shards('echo'), actors<typeof methods>(a, 'sums'), jobs<number, number>(a, 'double')];
  await Promise.all([echo.ready(), sums.shards.ready(), double.submit(0)]);
  return {
    'to shards': await cpuUs(() => atOnce(count, (i) => echo.ask(`key/${i}`, DATA))),
    'to new actors': await cpuUs(() => atOnce(count, (i) => sums.get(`key/${i}`).add())),
    jobs: await cpuUs(() => atOnce(count, (i) => double.submit(i))),
  };
}

async function leaves(count: number): Promise<Costs> {
  const core = await start();
  const all: Leaf[] = [];
  let heard = 0;
  const join = await cpuUs(async () => {
    for (const i of range(count)) all.push(await Leaf.start({ name: `leaf-${i}`, seeds: [core.self.address] }));
  });
  for (const leaf of all) leaf.on('message', () => heard++);
  const broadcast = await cpuUs(async () => {
    for (let i = 0; i < 10; i++) await core.broadcast(DATA);
    await until(() => heard === 10 * count);
  });
  await Promise.all(all.map((leaf) => leaf.leave()));
  return { join, 'ten broadcasts': broadcast };
}

async function streams(count: number): Promise<Costs> {
  const cluster = await start();
  const server = createServer((_, response) =>
    response.writeHead(200, { 'content-type': 'text/event-stream' }).write(':\n\n'),
  );
  const forget = cluster.shutdownOnSignals({ close: server });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const closed: Promise<unknown>[] = [];
  for (let i = 0; i < count; i++) {
    const socket = connect((server.address() as AddressInfo).port, '127.0.0.1').on('error', () => {});
    socket.write('GET / HTTP/1.1\r\nhost: a\r\n\r\n');
    await once(socket, 'data');
    closed.push(new Promise((resolve) => socket.on('close', resolve)));
  }
  const shutdown = await cpuUs(() => Promise.all([cluster.shutdown({ close: server }), ...closed]));
  forget();
  return { '`shutdown()`': shutdown };
}

export const LIBRARY: readonly Workload[] = [
  { name: 'members', count: 1000, run: members, isCold: true },
  { name: 'messages', count: 2000, run: messages },
  { name: 'messages after a hitch', count: 2000, run: hitches },
  { name: 'broadcasts', count: 30, run: broadcasts },
  { name: 'topics', count: 1000, run: topics },
  { name: 'instances', count: 300, run: instances },
  { name: 'keys', count: 10_000, run: keys },
  { name: 'maps', count: 100, run: maps },
  { name: 'calls', count: 1000, run: calls },
  { name: 'leaves', count: 10, run: leaves },
  { name: 'event streams', count: 500, run: streams, isCold: true },
];
