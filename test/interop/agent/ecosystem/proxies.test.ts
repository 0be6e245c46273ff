// Traefik and HAProxy route by what our agent tells them.
import { execFileSync } from 'node:child_process';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setInterval } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { bench } from '../../helpers/harness.ts';
import { AgentProcess } from '../agent-process.ts';
import { startWeb } from '../agents-with-services.ts';
import { folderWith, OURS, put, start, startOurs, WITHIN_MS } from './programs.ts';

const { cleanup } = bench();
const TRAEFIK = [
  '--global.checkNewVersion=false',
  '--global.sendAnonymousUsage=false',
  '--entryPoints.web.address=127.0.0.1:8000',
  '--providers.providersThrottleDuration=100ms',
];
const RULE = 'traefik.http.routers.web.rule=PathPrefix(`/`)';

/** The names of the servers that answer twelve requests through Traefik. */
async function served(): Promise<string[]> {
  const names = new Set<string>();
  for (let i = 0; i < 12; i++) {
    const text = await fetch('http://127.0.0.1:8000/').then((answer) => answer.text(), String);
    names.add(/name="(.*)"/.exec(text)?.[1] ?? 'nobody');
  }
  return [...names].sort();
}

const expectServed = (...names: string[]) => expect.poll(served, { timeout: WITHIN_MS }).toEqual(names);

test("Traefik's catalog provider follows registrations, failed checks and maintenance", async () => {
  await startOurs(cleanup);
  const Tags = [RULE];
  for (const ID of ['a', 'b', 'c']) {
    const { port } = await startWeb(cleanup, ID);
    await put(OURS, 'agent/service/register', {
      Name: 'web',
      ID,
      Port: port,
      Tags,
      Check: { TTL: '1h', Status: 'passing' },
    });
  }
  const provider = [`--providers.consulCatalog.endpoint.address=${OURS}:8500`, '--providers.consulCatalog.watch=true'];
  start(cleanup, 'traefik', [...TRAEFIK, ...provider]);
  await expectServed('a', 'b', 'c');
  await put(OURS, 'agent/check/fail/service:a');
  await expectServed('b', 'c');
  await put(OURS, 'agent/service/maintenance/b?enable=true');
  await expectServed('c');
}, 120_000);

/** Starts three agents and a web server for each, and returns a function that cuts their power. */
async function startZone(zone: string, hosts: readonly string[]): Promise<() => void> {
  const agents: AgentProcess[] = [];
  for (const host of hosts) {
    const name = `${zone}-${agents.length}`;
    const places = ['--bind', `${host}:7946`, '--http', `${host}:8500`, '--join', `${OURS}:7946`];
    const agent = await AgentProcess.start(name, '--zone', zone, ...places);
    cleanup.add(() => agent.stop('SIGKILL'));
    agents.push(agent);
    const server = createServer((_, response) => response.end(`name="${name}"`)).listen(8080, host);
    cleanup.add(() => server.close().closeAllConnections());
    await put(host, 'agent/service/register', { Name: 'web', Port: 8080, Tags: [RULE] });
  }
  // The agents then get no packets, and unlike after a kill, their kernel refuses no connection.
  return () => {
    for (const host of hosts)
      for (const end of ['from', 'to']) {
        execFileSync('ip', ['rule', 'add', 'priority', '1', end, host, 'blackhole']);
        cleanup.add(() => execFileSync('ip', ['rule', 'delete', 'priority', '1', end, host, 'blackhole']));
      }
  };
}

test('Traefik loses no request later than 10 s after the loss of a zone', async () => {
  // Rules apply to loopback only if they come before the table of local addresses.
  execFileSync('ip', ['rule', 'add', 'priority', '2', 'lookup', 'local']);
  execFileSync('ip', ['rule', 'delete', 'priority', '0']);
  await startZone('dc1', [OURS, '127.0.0.3', '127.0.0.4']);
  const cutPower = await startZone('dc2', ['127.0.1.2', '127.0.1.3', '127.0.1.4']);
  const provider = [`--providers.consulCatalog.endpoint.address=${OURS}:8500`, '--providers.consulCatalog.watch=true'];
  start(cleanup, 'traefik', [...TRAEFIK, ...provider]);
  await expectServed('dc1-0', 'dc1-1', 'dc1-2', 'dc2-0', 'dc2-1', 'dc2-2');
  cutPower();
  const lostAtMs = performance.now();
  const requests: Promise<{ readonly sentMs: number; readonly isOk: boolean }>[] = [];
  for await (const _ of setInterval(50)) {
    const sentMs = performance.now() - lostAtMs;
    if (sentMs > 15_000) break;
    const answer = fetch('http://127.0.0.1:8000/', { signal: AbortSignal.timeout(5000) }).then((one) => one.text());
    requests.push(answer.catch(String).then((text) => ({ sentMs, isOk: text.startsWith('name="dc1') })));
  }
  const results = await Promise.all(requests);
  const lastLossMs = results.findLast(({ isOk }) => !isOk)?.sentMs;
  console.log(`the last lost request was sent ${lastLossMs?.toFixed(0)} ms after the loss`);
  expect(lastLossMs).toBeLessThan(10_000);
  expect(results.at(-1)?.sentMs).toBeGreaterThan(10_000);
}, 120_000);

test("Traefik's KV provider starts with --consistent-as-stale, and follows a changed key", async () => {
  await startOurs(cleanup, '--consistent-as-stale');
  const [a, b] = [await startWeb(cleanup, 'a'), await startWeb(cleanup, 'b')];
  const server = 'kv/traefik/http/services/web/loadbalancer/servers/0/url';
  await put(OURS, 'kv/traefik/http/routers/web/rule', 'PathPrefix(`/`)');
  await put(OURS, 'kv/traefik/http/routers/web/service', 'web');
  await put(OURS, server, `http://127.0.0.1:${a.port}`);
  start(cleanup, 'traefik', [...TRAEFIK, `--providers.consul.endpoints=${OURS}:8500`]);
  await expectServed('a');
  await put(OURS, server, `http://127.0.0.1:${b.port}`);
  await expectServed('b');
}, 120_000);

/** Sends a command to HAProxy's runtime API. */
async function askHaproxy(socket: string, command: string): Promise<string> {
  const connection = connect(socket);
  connection.write(`${command}\n`);
  return connection.toArray().then(
    (pieces) => pieces.join(''),
    () => '',
  );
}

test.each([
  [60, 8192],
  [200, 16_384],
])(
  'HAProxy has all of %i instances, and none flaps',
  async (count, payloadBytes) => {
    await startOurs(cleanup);
    for (let i = 1; i <= count; i++)
      await put(OURS, 'agent/service/register', {
        Name: 'web',
        ID: `web-${i}`,
        Address: `127.1.0.${i}`,
        Port: 8000 + i,
      });
    const folder = folderWith({});
    const socket = join(folder, 'haproxy.sock');
    const settings = `global
  stats socket ${socket}
  maxconn 100
defaults
  timeout connect 1s
  timeout client 1s
  timeout server 1s
resolvers hearsay
  nameserver agent ${OURS}:8600
  accepted_payload_size ${payloadBytes}
  timeout resolve 200ms
  hold valid 200ms
listen web
  bind 127.0.0.1:8000
  server-template web ${count + 10} _web._tcp.service.consul resolvers hearsay init-addr none
`;
    const { log } = start(cleanup, 'haproxy', [
      '-db',
      '-f',
      join(folderWith({ 'haproxy.cfg': settings }), 'haproxy.cfg'),
    ]);
    const servers = async () =>
      new Set((await askHaproxy(socket, 'show servers state')).match(/ 127\.1\.0\.\d+ 2 /g)).size;
    const answers = async () => Number(/ valid: +(\d+)/.exec(await askHaproxy(socket, 'show resolvers hearsay'))?.[1]);
    await expect.poll(servers, { timeout: WITHIN_MS }).toBe(count);
    const [mark, before] = [log.mark(), await answers()];
    await expect.poll(answers, { timeout: WITHIN_MS }).toBeGreaterThan(before + 25);
    expect([await servers(), log.filter((line) => /DOWN|changed its/.test(line), mark)]).toEqual([count, []]);
    await put(OURS, 'agent/service/deregister/web-1');
    await expect.poll(servers, { timeout: WITHIN_MS }).toBe(count - 1);
  },
  120_000,
);
