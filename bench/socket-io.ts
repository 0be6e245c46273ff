// hearsay/socket.io beside @socket.io/redis-adapter, from the packed package. One of three server processes
// emits to a room, and a client on each of the other two receives. Linux only; it needs `redis-server`.
//
//   make bench NAME=socket-io      --write puts the result into docs/performance.md
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ROOT } from '../scripts/chaos/project.ts';
import { methodLine, writeBetween } from '../scripts/docs/markers.mjs';
import { freePort } from '../scripts/helpers/programs.mjs';
import { stopChild } from '../test/interop/helpers/children.ts';
import { Project, type Remote, run, type Untyped } from '../test/interop/programs/adapters/project.ts';
import { cpuUsOf } from './cpu-time.ts';
import { sized } from './size.ts';
import { median } from './statistics.ts';

/** The contenders take turns, and each figure is the median of its rounds. */
const ROUNDS = sized(3, 1);
const PAYLOAD_BYTES = 100;
/** A load that has not arrived after this time counts as lost, ms. */
const LIMIT_MS = 60_000;
const IDLE_NAMESPACES = sized(5000, 10);
/** A namespace is idle 10 s after its last message. The measurement covers whole heartbeat intervals. */
const IDLE = { settleMs: sized(20_000, 10), measuredMs: sized(30_000, 10) };

interface Load {
  readonly events: number;
  /** 0: as fast as the server can emit. */
  readonly perSecond: number;
}
const WARM_UP: Load = { events: sized(20_000, 10), perSecond: 10_000 };
const LOADS = {
  light: { events: sized(300, 10), perSecond: 50 },
  steady: { events: sized(40_000, 10), perSecond: 10_000 },
  flood: { events: sized(60_000, 10), perSecond: 0 },
} as const satisfies Record<string, Load>;

interface Result {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly cpuUs: number;
  /** Events that were missing or out of order, at both clients together. */
  readonly wrong: number;
}

interface Contender {
  readonly servers: readonly Remote[];
  readonly sender: Remote;
  readonly clients: Remote;
  /** The processes whose CPU time counts. */
  readonly pids: readonly number[];
  readonly results: Record<keyof typeof LOADS, Result[]>;
  /** CPU time per server and second while nothing happens, ms: with one namespace, then with IDLE_NAMESPACES more. */
  readonly idleMs: number[];
}

const project = new Project(join(ROOT, 'out/interop/adapters'));
const redisPort = await freePort();
const redisArgs = ['--bind', '127.0.0.1', '--port', `${redisPort}`, '--save', ''];
const redis = spawn('redis-server', redisArgs, { stdio: 'ignore' });
try {
  await once(redis, 'spawn');
  await project.install();
  const contenders = [
    await startContender('publish'),
    await startContender('broadcast'),
    await startContender(redisPort),
  ];
  for (const contender of contenders) await measure(contender, WARM_UP);
  for (let round = 0; round < ROUNDS; round++)
    for (const contender of contenders)
      for (const name of ['light', 'steady', 'flood'] as const)
        contender.results[name].push(await measure(contender, LOADS[name]));
  for (const count of [0, IDLE_NAMESPACES]) await Promise.all(contenders.map((one) => measureIdle(one, count)));
  const lines = await report(contenders);
  console.log(lines.join('\n'));
  if (process.argv.includes('--write')) writeBetween('docs/performance.md', 'socket-io', lines);
} finally {
  await project.remove();
  if (redis.pid !== undefined) await stopChild(redis);
}

/** With a port the servers use the Redis there, else hearsay with this `via`. */
async function startContender(carrier: number | string): Promise<Contender> {
  const servers: Remote[] = [];
  const ports: number[] = [];
  let seed = '';
  for (let i = 0; i < 3; i++) {
    const server = project.remote(process.execPath, { SEED: seed });
    const started = await server.call(serve, `io-${i}`, carrier);
    seed ||= started.address;
    server.child.stderr?.pipe(process.stderr);
    servers.push(server);
    ports.push(started.port);
  }
  const [sender] = servers as [Remote];
  const clients = project.remote(process.execPath);
  await clients.call(async (state, targets: number[]) => {
    const { io } = await state.load('socket.io-client');
    state.sockets = targets.map((target) => io(`http://127.0.0.1:${target}`, { transports: ['websocket'] }));
    for (const socket of state.sockets) if (!socket.connected) await new Promise((up) => socket.once('connect', up));
  }, ports.slice(1));
  while ((await sender.call(async ({ io }) => (await io.in('room').fetchSockets()).length)) < 2);
  const pids = [...servers.map(({ child }) => child.pid), ...(carrier === redisPort ? [redis.pid] : [])] as number[];
  return { servers, sender, clients, pids, idleMs: [], results: { light: [], steady: [], flood: [] } };
}

/** Runs in a server's process. */
async function serve(state: Untyped, name: string, carrier: number | string) {
  const http = (await state.load('node:http')).createServer();
  await new Promise((resolve) => http.listen(0, '127.0.0.1', resolve));
  state.io = new (await state.load('socket.io')).Server(http);
  let address = '';
  if (typeof carrier === 'number') {
    // By default a command that waits for 5 s ends the process, and the flood can queue for longer.
    const options = { url: `redis://127.0.0.1:${carrier}`, commandOptions: { timeout: 0 } };
    const publisher = (await state.load('redis')).createClient(options);
    const subscriber = publisher.duplicate();
    await Promise.all([publisher.connect(), subscriber.connect()]);
    state.io.adapter((await state.load('@socket.io/redis-adapter')).createAdapter(publisher, subscriber));
  } else {
    address = await state.join(name);
    state.io.adapter((await state.load('hearsay/socket.io')).createAdapter(state.cluster, { via: carrier }));
  }
  state.io.on('connection', (socket: { join(room: string): void }) => socket.join('room'));
  return { address, port: http.address().port as number };
}

async function measure({ sender, clients, pids }: Contender, load: Load): Promise<Result> {
  // All processes of a machine share the clock of hrtime.
  await clients.call(
    (state, events: number, limitMs: number) => {
      const delays: number[] = [];
      let [firstMs, lastMs, inPlace] = [0, 0, 0];
      state.result = new Promise((resolve) => {
        const finish = (): void => {
          clearTimeout(timer);
          delays.sort((a, b) => a - b);
          const [p50Ms, p99Ms] = [0.5, 0.99].map((share) => delays[Math.floor(share * delays.length)]);
          resolve({ perSecond: (500 * delays.length) / (lastMs - firstMs), p50Ms, p99Ms, wrong: 2 * events - inPlace });
        };
        const timer = setTimeout(finish, limitMs);
        for (const socket of state.sockets) {
          let next = 0;
          socket.off('event').on('event', (number: number, sentMs: number) => {
            firstMs ||= sentMs;
            lastMs = Number(process.hrtime.bigint()) / 1e6;
            if (number === next) inPlace++;
            next = number + 1;
            if (delays.push(lastMs - sentMs) === 2 * events) finish();
          });
        }
      });
    },
    load.events,
    LIMIT_MS,
  );
  const beforeUs = cpuUsOf(pids);
  await sender.call(
    async ({ io }, { events, perSecond }: Load, text: string) => {
      const beganMs = performance.now();
      for (let sent = 0; sent < events; ) {
        const due = perSecond ? (perSecond * (performance.now() - beganMs)) / 1000 : sent + 100;
        while (sent < Math.min(events, due))
          io.to('room').emit('event', sent++, Number(process.hrtime.bigint()) / 1e6, text);
        await new Promise((resolve) => (perSecond ? setTimeout(resolve, 1) : setImmediate(resolve, 0)));
      }
    },
    load,
    'x'.repeat(PAYLOAD_BYTES),
  );
  const result: Omit<Result, 'cpuUs'> = await clients.call((state) => state.result);
  return { ...result, cpuUs: (cpuUsOf(pids) - beforeUs) / load.events };
}

async function measureIdle({ servers, pids, idleMs }: Contender, namespaces: number): Promise<void> {
  for (const server of servers)
    await server.call(({ io }, count: number) => {
      // The Redis adapter adds listeners to its clients for each namespace.
      process.removeAllListeners('warning');
      for (let i = 0; i < count; i++) io.of(`/idle-${i}`);
    }, namespaces);
  await sleep(IDLE.settleMs);
  const beforeUs = cpuUsOf(pids);
  await sleep(IDLE.measuredMs);
  idleMs.push((cpuUsOf(pids) - beforeUs) / IDLE.measuredMs / servers.length);
}

async function report(contenders: readonly Contender[]): Promise<string[]> {
  const figure = ({ results }: Contender, load: keyof typeof LOADS, field: keyof Result, digits = 0): string => {
    const value = median(results[load].map((result) => result[field]));
    return value.toLocaleString('en', { minimumFractionDigits: digits, maximumFractionDigits: digits });
  };
  const latency = (load: keyof typeof LOADS) => (one: Contender) =>
    `${figure(one, load, 'p50Ms', 1)} / ${figure(one, load, 'p99Ms', 1)}`;
  const row = (title: string, cell: (one: Contender) => string | number): string =>
    `| ${title} | ${contenders.map(cell).join(' | ')} |`;
  const { version } = project.require('@socket.io/redis-adapter/package.json') as { version: string };
  const redisVersion = /v=(\S+)/.exec((await run('redis-server', ['--version'])).stdout)?.[1];
  return [
    `Three servers on one machine, without encryption. One emits events of ${PAYLOAD_BYTES} bytes to a room, with a client on each of the other two. Medians of ${ROUNDS} rounds:`,
    '',
    `| | hearsay, \`via: 'publish'\` | hearsay, default | \`@socket.io/redis-adapter\` ${version}, Redis ${redisVersion} |`,
    '|---|---:|---:|---:|',
    row('highest throughput, events/s', (one) => figure(one, 'flood', 'perSecond')),
    row('latency at 50 events/s, p50 / p99, ms', latency('light')),
    row('latency at 10,000 events/s, p50 / p99, ms', latency('steady')),
    row('CPU per event at 50 events/s, servers and broker, µs', (one) => figure(one, 'light', 'cpuUs')),
    row('CPU per event at 10,000 events/s, µs', (one) => figure(one, 'steady', 'cpuUs')),
    row(`CPU per idle server with 1 / ${IDLE_NAMESPACES.toLocaleString('en')} namespaces, ms/s`, ({ idleMs }) =>
      idleMs.map((ms) => ms.toFixed(1)).join(' / '),
    ),
    row('events lost or out of order, all rounds', ({ results }) =>
      Object.values(results)
        .flat()
        .reduce((sum, { wrong }) => sum + wrong, 0),
    ),
    '',
    methodLine('make bench NAME=socket-io'),
  ];
}
