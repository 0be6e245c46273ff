// The same requests go to a real Consul and to our agent. Everything that Consul says, we must say too.
import { createServer } from 'node:http';
import { isDeepStrictEqual } from 'node:util';
import { decode, encode } from 'dns-packet';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Cleanup, until } from '../../helpers/harness.ts';
import type { AgentProcess } from '../agent-process.ts';
import { askDns, CONSUL, folderWith, OURS, put, run, startConsul, startOurs } from './programs.ts';

const cleanup = new Cleanup();
let agent: AgentProcess;
beforeAll(async () => {
  await startConsul(cleanup);
  agent = await startOurs(cleanup, '--consistent-as-stale');
});
afterAll(() => cleanup.run());

/** Fields whose values differ between any two agents. Only their presence is compared. */
const VOLATILE = /^(CreateIndex|ModifyIndex|ContentHash|NodeID|Output)$/;
/** What Consul adds about itself and about IPv4 and IPv6. docs/internals/agent.md names it. */
const OWN_KEYS = /^(consul|(lan|wan)_ipv[46])$/;
const UUID = /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/;

const isEmpty = (value: unknown): boolean =>
  !value || value === '0s' || (typeof value === 'object' && Object.values(value).every(isEmpty));

/** In a fixed order, and without what is Consul's own. */
function normal(value: unknown): unknown {
  if (typeof value === 'string') return UUID.test(value) ? 'a UUID' : value;
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) {
    const idOf = (one: Record<string, Record<string, string>>) =>
      `${one['CheckID'] ?? one['ServiceID'] ?? one['Service']?.['ID'] ?? one['ID']}`;
    const others = value.filter((one) => one?.ID !== 'consul').map(normal);
    return others.sort((a, b) => idOf(Object(a)).localeCompare(idOf(Object(b))));
  }
  const pairs = Object.entries(value).filter(([key]) => !OWN_KEYS.test(key));
  return Object.fromEntries(pairs.map(([key, one]) => [key, VOLATILE.test(key) ? '' : normal(one)]));
}

/** Our answer without the fields that Consul's lacks. Clients read null, absent and empty alike. */
function within(ours: unknown, theirs: unknown, key = ''): unknown {
  if (isEmpty(ours) && isEmpty(theirs) && (ours !== undefined || !VOLATILE.test(key))) return theirs;
  // Consul leaves the type of a check out of some answers.
  if (key === 'Type' && theirs === '') return theirs;
  if (Array.isArray(ours) && Array.isArray(theirs)) return ours.map((one, i) => within(one, theirs[i]));
  if (typeof ours !== 'object' || typeof theirs !== 'object' || !ours || !theirs) return ours;
  // The keys of a map are data, and none may be too many. Fields of a struct begin with a capital.
  const keys = Object.keys({ ...theirs, ...ours }).filter((one) => one in theirs || !/^[A-Z]/.test(one));
  return Object.fromEntries(keys.map((one) => [one, within(Object(ours)[one], Object(theirs)[one], one)]));
}

interface Request {
  readonly body?: object | string;
  readonly headers?: Record<string, string>;
}

async function send(host: string, line: string, { body, headers = {} }: Request = {}) {
  const [method = '', path] = line.split(/ (.*)/);
  const text = typeof body === 'object' ? JSON.stringify(body) : (body ?? null);
  const answer = await fetch(`http://${host}:8500/v1/${path}`, { method, headers, body: text });
  const said = await answer.text();
  const isJson = said !== '' && answer.headers.get('content-type') === 'application/json';
  // JSON.parse() would round flags of 64 bits.
  const parsed = isJson ? JSON.parse(said.replace(/("Flags": ?)(\d+)/g, '$1"$2"')) : said;
  return { status: answer.status, body: parsed, index: Number(answer.headers.get('x-consul-index')) };
}

/** Consul's catalog follows its agent with a delay, so a read is repeated until both agree. */
async function same(line: string, request: Request = {}): Promise<void> {
  let [theirs, ours]: unknown[] = [];
  const compare = async (): Promise<boolean> => {
    const answers = await Promise.all([CONSUL, OURS].map((host) => send(host, line, request)));
    // Refusals have words of their own.
    [theirs, ours] = answers.map(({ status, body, index }) => ({
      Status: status,
      HasIndex: status < 300 && index > 0 && !line.includes(' agent/'),
      Body: [400, 404, 500].includes(status) ? '' : normal(body),
    }));
    ours = within(ours, theirs);
    return !line.startsWith('GET') || isDeepStrictEqual(ours, theirs);
  };
  await until(line, 5000, compare).catch(() => undefined);
  expect.soft(ours, line).toEqual(theirs);
}

async function sameAll(...lines: readonly string[]): Promise<void> {
  for (const line of lines) await same(line);
}

const Check = { TTL: '1h', Status: 'passing' };
const register = (body: object, query = '') => same(`PUT agent/service/register${query}`, { body });
const filter = (text: string): string => `filter=${encodeURIComponent(text)}`;

describe('Consul 1.7.3 and hearsay answer alike', () => {
  test('a service with slashes in its id is registered, checked, read and removed', async () => {
    const id = 'shop/10.0.0.1:80';
    const TaggedAddresses = { wan: { Address: '192.0.2.9', Port: 81 } };
    const service = { ID: id, Name: 'Shop', Address: '10.0.0.1', Port: 80, Tags: ['Blue'], Meta: { build: 'a1' } };
    await register({ ...service, TaggedAddresses, EnableTagOverride: true, Check: { TTL: '.5h' } });
    await sameAll(
      `GET agent/health/service/id/${id}`,
      'GET health/service/shop?passing',
      'GET health/service/shop?passing=False',
    );
    await sameAll(`PUT agent/check/warn/service:${id}?note=slow`, `GET agent/health/service/id/${id}?format=text`);
    await same(`PUT agent/check/update/service:${id}`, { body: { status: 'passing', output: 'fine' } });
    await same(`GET agent/health/service/id/${id}`, { headers: { accept: 'text/plain' } });
    await sameAll(
      'GET agent/services',
      'GET agent/checks',
      `GET agent/service/${id}`,
      'GET agent/health/service/name/Shop',
      'GET agent/health/service/id/none',
      'GET health/service/SHOP?passing&tag=blue',
      'GET health/service/shop?tag=green',
      'GET health/checks/Shop',
      'GET health/node/one',
      'GET health/state/passing',
      'GET health/state/any?node-meta=rack:7',
      'GET health/connect/Shop',
      'GET catalog/service/shop',
      'GET catalog/services',
      'GET catalog/services?node-meta=rack:7',
      'GET catalog/nodes',
      'GET catalog/datacenters',
      'GET catalog/node/ONE',
      'GET catalog/node/none',
      'GET catalog/node-services/one',
      'GET catalog/node-services/none',
      `GET catalog/node/one?${filter('Service == "db"')}`,
      `GET catalog/node-services/one?${filter('Port == 80')}`,
      `GET agent/services?${filter('Kind == ""')}`,
      `GET health/service/shop?${filter('Service.Kind == "" and Service.Connect.Native == false and Checks.Type == "ttl"')}`,
      'GET coordinate/node/none',
      'GET health/service/shop?dc=dc9',
      'GET health/service/shop?consistent',
    );
    await register({ ...service }, '?replace-existing-checks=false');
    await same('GET agent/checks');
    await sameAll(`PUT agent/service/deregister/${id}`, 'GET agent/services', 'GET health/service/shop');
  });

  test('unusual names, ids, weights and addresses are taken', async () => {
    const usual = { Address: '10.0.0.1', Port: 1, Check };
    const names = ['a:b', 'a b', '_a', 'n'.repeat(70)];
    for (const Name of names) await register({ ...usual, Name, ID: Name.toLowerCase() });
    await register({ ...usual, Name: 'heavy', ID: 'i'.repeat(200), Weights: { Passing: 5000, Warning: 5000 } });
    await sameAll(...[...names, 'heavy'].map((name) => `GET health/service/${encodeURIComponent(name)}`));
    await register({ Name: 'six', Address: '[2001:db8::1]', Check: {} });
    await sameAll('GET agent/checks', 'GET catalog/services');
    for (const id of [...names, 'six', 'i'.repeat(200)])
      await same(`PUT agent/service/deregister/${encodeURIComponent(id)}`);
  });

  test('maintenance, and checks of the whole node', async () => {
    // Its check is critical, because ours stands for all checks of the service, also for maintenance.
    await register({ Name: 'web', Address: '10.0.0.1', Port: 80, Check: { TTL: '1h' } });
    await same('PUT agent/check/register', { body: { Name: 'disk', TTL: '1h' } });
    await sameAll(
      'PUT agent/service/maintenance/web?enable=True&reason=upgrade',
      'PUT agent/maintenance?enable=1&reason=reboot',
    );
    await sameAll(
      'GET health/service/web',
      'GET health/checks/web',
      'GET health/node/one',
      'GET health/state/critical',
    );
    await same('GET agent/health/service/id/web?format=text');
    await sameAll(
      'PUT agent/service/maintenance/web?enable=false',
      'PUT agent/maintenance?enable=false',
      'GET health/node/one',
    );
    await sameAll('PUT agent/check/deregister/disk', 'PUT agent/service/deregister/web', 'GET health/node/one');
  });

  test('checks come to the same status', async () => {
    const server = createServer(async (request, response) => {
      const body = Buffer.concat(await request.toArray()).toString();
      const isRight = {
        '/host': request.headers.host === 'shop.example.org',
        '/body': body === 'x',
        '/get': request.method === 'GET',
      };
      if (request.url === '/303') response.writeHead(303, { location: '/get' }).end();
      else if (request.url === '/slow') response.write('begun');
      else response.writeHead(Object(isRight)[request.url ?? ''] ? 200 : request.url === '/429' ? 429 : 500).end();
    }).listen(8080, '127.0.0.1');
    cleanup.add(() => server.close().closeAllConnections());
    const at = (path: string) => ({ HTTP: `http://127.0.0.1:8080/${path}`, Interval: '1s', Timeout: '1s' });
    const checks = {
      host: [{ ...at('host'), Header: { Host: ['shop.example.org'] } }, 'passing'],
      body: [{ ...at('body'), Body: 'x' }, 'passing'],
      redirect: [{ ...at('303'), Method: 'POST' }, 'passing'],
      slow: [at('slow'), 'passing'],
      busy: [at('429'), 'warning'],
      broken: [{ ...at('500'), Status: 'passing' }, 'critical'],
      tcp: [{ TCP: ':8080', Interval: '1s' }, 'passing'],
      alias: [{ AliasNode: 'one' }, 'passing'],
    } as const;
    for (const [Name, [check]] of Object.entries(checks)) await register({ Name, Check: check });
    for (const [name, [, status]] of Object.entries(checks)) {
      const statuses = () =>
        Promise.all(
          [CONSUL, OURS].map(
            async (host) => (await send(host, `GET agent/health/service/id/${name}?format=text`)).body,
          ),
        );
      await expect.poll(statuses, { timeout: 20_000, message: name }).toEqual([status, status]);
      await same(`PUT agent/service/deregister/${name}`);
    }
  });

  test('keys and values', async () => {
    await same('PUT kv/app/a?flags=18446744073709551615', { body: 'x'.repeat(65_536) });
    await same('PUT kv/app/deep/b', { body: '', headers: { 'x-consul-token': 'left over' } });
    await same('GET kv/app/a', { headers: { 'x-consul-token': '' } });
    await sameAll(
      'DELETE kv/app?recurse&dc=dc9',
      'PUT kv/app/a?dc=dc9',
      'GET kv/app/a?dc=dc9',
      'GET kv/',
      'PUT kv/',
      'DELETE kv/',
    );
    await sameAll(
      'GET kv/app/a?raw',
      'GET kv/app?recurse&consistent',
      'GET kv/app/?keys&separator=/',
      'GET kv/?keys&filter=',
      'GET kv/none',
    );
    await sameAll('GET kv/app/a?wait=1m0s', 'GET kv/app/a?wait=0.1s', 'GET kv/app/a?wait=1h', 'GET kv/app/a?wait=soon');
    await sameAll('DELETE kv/app/deep?recurse&dc=dc1', 'GET kv/?keys', 'DELETE kv/?recurse', 'GET kv/?keys');
  });

  test.each([CONSUL, OURS])('blocking queries for keys wait and wake, at %s', async (host) => {
    await put(host, 'kv/watched/a', '1');
    await put(host, 'kv/watched/b', '2');
    const [one, all] = [await send(host, 'GET kv/watched/a'), await send(host, 'GET kv/watched/?recurse')];
    expect([one.index, all.index]).toEqual([one.body[0].ModifyIndex, all.body[1].ModifyIndex]);
    const none = await send(host, 'GET kv/empty/?recurse');
    const empty = send(host, `GET kv/empty/?recurse&wait=30s&index=${none.index}`);
    const list = send(host, `GET kv/watched/?recurse&wait=0s&index=${all.index}`);
    await put(host, 'kv/elsewhere', '3');
    expect((await empty).index).toBeGreaterThan(none.index);
    await send(host, 'DELETE kv/watched/a');
    expect((await list).body).toHaveLength(1);
    await send(host, 'DELETE kv/?recurse');
  });

  test('DNS has the same targets and reverse names, and 60 instances in one packet', async () => {
    for (let i = 1; i <= 60; i++) await register({ Name: 'db', ID: `db-${i}`, Address: `10.1.0.${i}`, Port: i });
    await register({ Name: 'local', Port: 1 });
    const questions = [
      ['db.service.consul', 'SRV', 60],
      ['local.service.consul', 'SRV', 1],
      ['_LOCAL._tcp.service.dc1.consul', 'SRV', 1],
      ['0a010001.addr.dc1.consul', 'A', 1],
      ['one.node.dc1.consul', 'A', 1],
      ['1.0.0.127.in-addr.arpa', 'PTR', 1],
      ['7.0.1.10.in-addr.arpa', 'PTR', 1],
      ['none.service.consul', 'A', 0],
    ] as const;
    for (const [name, type, count] of questions) {
      const recordsAt = async (host: string) => {
        const additionals = [{ type: 'OPT', name: '.', udpPayloadSize: 8192 } as never];
        const { answers = [], flag_tc } = decode(
          await askDns(host, encode({ questions: [{ name, type }], additionals })),
        );
        return { flag_tc, records: answers.map((one) => JSON.stringify(Object(one).data)).sort() };
      };
      await expect
        .poll(async () => (await recordsAt(CONSUL)).records, { timeout: 20_000, message: name })
        .toHaveLength(count);
      expect(await recordsAt(OURS), name).toEqual(await recordsAt(CONSUL));
    }
    for (const id of [...Array.from({ length: 60 }, (_, i) => `db-${i + 1}`), 'local'])
      await same(`PUT agent/service/deregister/${id}`);
  });

  test('the consul command prints the same', async () => {
    const hcl = 'service {\n name = "web"\n id = "web/1"\n port = 80\n tags = ["v2"]\n check {\n ttl = "1h"\n }\n}\n';
    const folder = folderWith({ 'web.hcl': hcl });
    const lines = [
      `services register ${folder}/web.hcl`,
      'catalog services -tags',
      'catalog services -node-meta=rack=7',
      'catalog datacenters',
      'maint -enable -service=web/1 -reason=disk',
      'maint',
      'maint -disable -service=web/1',
      'services deregister -id=web/1',
      'kv put -flags=7 app/limit 100',
      'kv delete -recurse -datacenter=dc9 app',
      'kv get -recurse app',
      'kv get -keys',
      'kv export',
      'kv get none',
      'kv delete -recurse app',
    ];
    const runAt = async (host: string, line: string) => {
      const { code, stdout } = await run('consul', line.split(' '), [
        `CONSUL_HTTP_ADDR=${host}:8500`,
        'CONSUL_HTTP_TOKEN=left-over',
      ]);
      return { code, stdout: stdout.replace(/^consul *\n/m, '').replace(/ +/g, ' ') };
    };
    for (const line of lines) {
      const ours = await runAt(OURS, line);
      const isRead = line.startsWith('catalog');
      if (isRead) await expect.poll(() => runAt(CONSUL, line), { timeout: 10_000, message: line }).toEqual(ours);
      else expect(ours, line).toEqual(await runAt(CONSUL, line));
    }
    expect((await runAt(OURS, 'members')).stdout).toContain('one 127.0.0.1:7946 alive client 1.9.0 2 dc1');
    for (const line of ['info', 'catalog nodes -detailed', 'watch -type=nodes'])
      expect((await runAt(OURS, line)).code, line).toBe(0);
  });
});

describe('Consul 1.7.3 and hearsay differ as docs/consul.md says', () => {
  test('a service without an address has that of its member', async () => {
    await register({ Name: 'plain', Port: 1 });
    const addresses = () =>
      Promise.all(
        [CONSUL, OURS].map(async (host) => (await send(host, 'GET catalog/service/plain')).body[0]?.ServiceAddress),
      );
    await expect.poll(addresses, { timeout: 10_000 }).toEqual(['', '127.0.0.1']);
  });

  test.each([
    ['PUT agent/reload', 401],
    ['PUT kv/a?cas=0', 501],
    ['PUT agent/maintenance?enable=false&dc=dc9', 500],
  ])('%s is %i here', async (line, status) => {
    expect([(await send(CONSUL, line)).status, (await send(OURS, line)).status]).toEqual([200, status]);
  });

  test('consul reload works over the unix socket', async () => {
    expect((await run('consul', ['reload'], [`CONSUL_HTTP_ADDR=unix://${agent.socket}`])).code).toBe(0);
  });
});
