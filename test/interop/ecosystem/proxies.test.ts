// Traefik and HAProxy route by what our agent tells them.
import { connect } from 'node:net';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startWeb } from '../agents-with-services.ts';
import { bench } from '../harness.ts';
import { folderWith, OURS, put, start, startOurs, WITHIN_MS } from './programs.ts';

const { cleanup } = bench();
const TRAEFIK = [
  '--global.checkNewVersion=false',
  '--global.sendAnonymousUsage=false',
  '--entryPoints.web.address=127.0.0.1:8000',
  '--providers.providersThrottleDuration=100ms',
];

/** The names of the servers that answer six requests through Traefik. */
async function served(): Promise<string[]> {
  const names = new Set<string>();
  for (let i = 0; i < 6; i++) {
    const text = await fetch('http://127.0.0.1:8000/').then((answer) => answer.text(), String);
    names.add(/name="(.*)"/.exec(text)?.[1] ?? 'nobody');
  }
  return [...names].sort();
}

const expectServed = (...names: string[]) => expect.poll(served, { timeout: WITHIN_MS }).toEqual(names);

test("Traefik's catalog provider follows registrations, failed checks and maintenance", async () => {
  await startOurs(cleanup);
  const Tags = ['traefik.http.routers.web.rule=PathPrefix(`/`)'];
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
