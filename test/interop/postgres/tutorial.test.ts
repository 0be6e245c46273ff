// Follows docs/tutorial.md step by step: writes its files, starts three processes, and runs its curl commands.
// Only the ports and the ten seconds of the alarm are replaced.

import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster } from 'hearsay';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { type PostgresServer, startPostgres } from '../../../scripts/helpers/postgres.ts';
import { ROOT, readText } from '../../helpers/files.ts';
import { sweep } from '../../helpers/sweep.ts';
import { freePort, runChild, stopChild } from '../helpers/children.ts';
import { startNginx } from './nginx.ts';

const POLL = { timeout: 60_000, interval: 50 };
const STEP = { timeout: 180_000 };
const steps = readText('docs/tutorial.md').split(/^## \d\. /m);
// Inside the folder that has Fastify and pg.
const folder = mkdtempSync(join(process.env['INTEROP_POSTGRES'] as string, 'tutorial-'));
const children: ChildProcess[] = [];
let database: PostgresServer;
/** In place of 3001 to 3003, and in ascending order like those. */
let ports: number[];
let seeds: string[];

beforeAll(async () => {
  mkdirSync(join(folder, 'node_modules'));
  symlinkSync(ROOT, join(folder, 'node_modules/hearsay'));
  database = await startPostgres();
  ports = [await freePort(), await freePort(), await freePort()].sort();
  seeds = [await freePort(), await freePort(), await freePort()].map((port) => `127.0.0.1:${port}`);
}, 120_000);
afterEach(() => Promise.all(children.splice(0).map((child) => stopChild(child))));
afterAll(async () => {
  await database?.remove();
  rmSync(folder, { recursive: true });
});

function start(file: string, args: string[], bind: string) {
  // Loading extra certificates would slow each start.
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: '', DATABASE_URL: database.url, BIND: bind };
  const child = fork(file, args, { cwd: folder, env, execArgv: [], silent: true });
  children.push(child);
  const program = { child, output: '', exit: once(child, 'close').then(([code]) => code) };
  for (const stream of [child.stdout, child.stderr]) stream?.on('data', (chunk) => (program.output += chunk));
  return program;
}
type Program = ReturnType<typeof start>;

const printed = (program: Program, text: string) => expect.poll(() => program.output, POLL).toContain(text);
const url = (i: number, path: string): string => `http://127.0.0.1:${ports[i]}${path}`;
const get = async (i: number, path: string) => (await fetch(url(i, path))).json();
const bid = (i: number, lot: string, cents: number) =>
  fetch(url(i, `/lots/${lot}/bids`), {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ bidder: 'eve', cents }),
  });

async function startServer(i: number): Promise<Program> {
  const server = start('main.mjs', [String(ports[i])], seeds[i] as string);
  await printed(server, 'ready\n');
  return server;
}

async function startClient(): Promise<Program> {
  const client = start('client.mjs', [], '127.0.0.1:0');
  for (const port of ports) await printed(client, `200 hello from auction-${port}`);
  return client;
}

const errorsOf = (client: Program): string[] => client.output.split('\n').filter((line) => !/^(200 |$)/.test(line));

/** Writes the files of a step, and starts the three processes. */
async function begin(step: number): Promise<Program[]> {
  for (const [, name, isContinued, code] of steps[step].matchAll(/```js\n\/\/ ([\w.]+)(, continued)?\n(.*?)```/gs)) {
    const options = `bind: process.env.BIND, seeds: ${JSON.stringify(seeds)}`;
    const text = code.replace("seeds: ['127.0.0.1']", options).replace('10_000', '1000');
    (isContinued ? appendFileSync : writeFileSync)(join(folder, name), text);
  }
  const servers = await Promise.all(ports.map((_, i) => startServer(i)));
  for (const i of ports.keys()) await expect.poll(() => get(i, '/members'), POLL).toHaveLength(3);
  return servers;
}

/** Runs the commands of a step's console block, and compares their output. A read may be repeated. */
async function type(step: number, block = 0): Promise<void> {
  const [, text] = [...steps[step].matchAll(/```console\n(.*?)```/gs)][block];
  const session = text.replace(/\b300([123])\b/g, (_, i) => String(ports[i - 1]));
  for (const [, command, expected] of session.matchAll(/^\$ (.*)\n(.*)/gm)) {
    const output = async () => (await runChild('sh', ['-c', `${command} --noproxy '*'`], POLL.timeout)).stdout;
    if (command.includes('--json')) expect(await output()).toBe(expected);
    else await expect.poll(output, POLL).toBe(expected);
  }
}

/** The text of a process's event stream so far. */
async function follow(i: number) {
  const { body } = await fetch(url(i, '/events'));
  const events = { text: '', hasEnded: false };
  void (async () => {
    for await (const chunk of body) events.text += Buffer.from(chunk);
    events.hasEnded = true;
  })().catch(() => {});
  return events;
}

test('the tutorial has the seven steps that are tested here', () => {
  expect(steps).toHaveLength(8);
});

test('tutorial step 1: three processes know each other, and report one that is stopped', STEP, async () => {
  const servers = await begin(1);
  await type(1);
  await stopChild(servers[0].child, 'SIGINT');
  await printed(servers[1], `auction-${ports[0]} has failed`);
});

test('tutorial step 2: the client reaches all instances, and sees no error when one is stopped', STEP, async () => {
  const servers = await begin(2);
  const client = await startClient();
  await stopChild(servers[0].child, 'SIGINT');
  const { length } = client.output;
  await expect.poll(() => client.output.slice(length).split('\n').length, POLL).toBeGreaterThan(4);
  expect(errorsOf(client)).toEqual([]);
});

test(
  'tutorial step 3: an announcement reaches another process, also through a pause, and a crash ends its streams',
  STEP,
  async () => {
    const servers = await begin(3);
    const events = await follow(2);
    await type(3);
    await expect.poll(() => events.text, POLL).toBe('data: {"announcement":"We start at noon"}\n\n');
    servers[2].child.kill('SIGSTOP');
    await printed(servers[0], `auction-${ports[2]} has failed`);
    await type(3);
    servers[2].child.kill('SIGCONT');
    await expect.poll(() => events.text.match(/noon/g), POLL).toHaveLength(2);
    await stopChild(servers[0].child);
    await expect.poll(() => events.hasEnded, POLL).toBe(true);
  },
);

test('tutorial step 4: a setting reaches all processes, and one that restarts', STEP, async () => {
  const servers = await begin(4);
  await type(4);
  await stopChild(servers[0].child, 'SIGINT');
  await startServer(0);
  await expect.poll(() => get(0, '/min-raise'), POLL).toBe(50);
});

test('tutorial step 5: any process takes a bid, and refuses a lower one', STEP, async () => {
  await begin(5);
  await type(5);
});

test('tutorial step 6: bids survive a restart of all, and the last process sells a lot', STEP, async () => {
  const servers = await begin(6);
  await expect.poll(() => get(0, '/lots/vase'), POLL).toEqual({ bidder: 'ada', cents: 500, isSold: false });
  await type(6);
  await Promise.all(servers.slice(0, 2).map(({ child }) => stopChild(child, 'SIGINT')));
  await type(6, 1);
  expect(await (await bid(2, 'clock', 1000)).text()).toBe('the lot is sold');
});

test('tutorial step 7: a deploy fails no request, and the table of faults holds', STEP, async () => {
  const servers = await begin(7);
  await type(7);
  const client = await startClient();
  const events = await follow(0);
  let isDeploying = true;
  const statuses = new Set<number>();
  const load = (async () => {
    for (let i = 0; isDeploying; i++) statuses.add((await bid(2, `lot-${i}`, 100)).status);
  })();
  servers[0].child.kill('SIGTERM');
  expect(await servers[0].exit).toBe(0);
  await printed(servers[1], `auction-${ports[0]} has left`);
  servers[0] = await startServer(0);
  isDeploying = false;
  await load;
  expect([[...statuses], errorsOf(client), events.hasEnded]).toEqual([[200], [], true]);
  await expect.poll(() => get(0, '/lots/lot-0'), POLL).toEqual({ bidder: 'eve', cents: 100, isSold: true });
  await stopChild(client.child);
  await checkFaults(servers);
});

/** The tutorial's table of faults, without its times. It continues step 7, which saves starting the processes again. */
async function checkFaults(servers: Program[]): Promise<void> {
  // Enough lots that each process owns some.
  const lots = Array.from({ length: 24 }, (_, i) => `faults-${i}`);
  const read = async (lot: string) => (await get(0, `/lots/${lot}`)).cents;
  const untilAllAnswer = () => expect.poll(() => Promise.all(lots.map(read)), POLL).toEqual(lots.map(() => 100));
  await Promise.all(lots.map((lot) => expect.poll(() => bid(0, lot, 100).then(() => read(lot)), POLL).toBe(100)));

  servers[2].child.kill('SIGSTOP');
  await printed(servers[0], `auction-${ports[2]} has failed`);
  await untilAllAnswer();
  servers[2].child.kill('SIGCONT');
  for (const i of ports.keys()) await expect.poll(() => get(i, '/members'), POLL).toHaveLength(3);
  await untilAllAnswer();

  await database.crash();
  expect((await bid(0, 'faults-new', 100)).status).toBe(500);
  await startClient();
  const events = await follow(2);
  await type(3);
  await expect.poll(() => events.text, POLL).toContain('We start at noon');
  await type(4);
  await database.start();
  await untilAllAnswer();

  await stopChild(servers[1].child);
  await untilAllAnswer();
}

// Guarantee shutdown-1
test('behind nginx, rolling restarts lose no request, no actor and no message', { timeout: 400_000 }, async () => {
  appendFileSync(
    join(folder, 'app.mjs'),
    "cluster.subscribe('events', ({ data }) => cluster.publish('echo', data));\n",
  );
  const servers = await begin(7);
  const nginx = await startNginx(folder, ports);
  await using watcher = await Cluster.start({ name: 'watcher', bind: '127.0.0.1:0', seeds });
  const [announced, echoing, problems] = [new Set<string>(), new Set<string>(), [] as unknown[]];
  const onGap = (gap: unknown) => problems.push(gap);
  watcher.subscribe(
    'events',
    ({ data }) => {
      const { id, isSold } = JSON.parse(`${Buffer.from(data)}`);
      if (!isSold) announced.add(id);
    },
    { onGap },
  );
  watcher.subscribe('echo', ({ from }) => echoing.add(from), { onGap });
  await watcher.subscribed();

  const lots: string[] = [];
  let [isDeploying, streams] = [true, 0];
  const repeat = async (request: () => Promise<Response>): Promise<void> => {
    while (isDeploying) {
      const response = await request();
      const text = await response.text();
      if (!response.ok) problems.push(`${response.status} ${text}`);
    }
  };
  const body = JSON.stringify({ bidder: 'eve', cents: 100 });
  const post = () => {
    lots.push(`nginx-${lots.length}`);
    return fetch(`${nginx.url}/lots/${lots.at(-1)}/bids`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body,
    });
  };
  const stream = () => fetch(`${nginx.url}/events?${streams++}`);
  const note = (error: unknown) => isDeploying && problems.push(error);
  const load = [post, post, post, post].map((request) => repeat(request).catch(note));
  for (const _ of ports) repeat(stream).catch(note);

  for (let restart = 0; restart < sweep(ports.length + 1, 10); restart++) {
    const i = restart % ports.length;
    servers[i].child.kill('SIGTERM');
    await expect.poll(async () => (await fetch(url(i, '/healthz'))).status, POLL).toBe(503);
    await nginx.route(ports.toSpliced(i, 1));
    expect([await servers[i].exit, servers[i].output]).toEqual([
      0,
      expect.not.stringMatching(/Error|HEARSAY_(SHUTDOWN|MESSAGES|STATE)/),
    ]);
    servers[i] = await startServer(i);
    await nginx.route(ports);
  }
  isDeploying = false;
  await Promise.all(load);
  await expect.poll(() => lots.filter((lot) => !announced.has(lot)), POLL).toEqual([]);
  expect([problems, echoing.size, streams > 3, lots.length > 100]).toEqual([[], 3, true, true]);
  for (let at = 0; at < lots.length; at += 50) {
    const states = await Promise.all(lots.slice(at, at + 50).map((lot) => get(0, `/lots/${lot}`)));
    expect(states.filter(({ cents }) => cents !== 100)).toEqual([]);
  }
});
