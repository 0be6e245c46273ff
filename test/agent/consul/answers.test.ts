// Answers that clients of Consul count on. `make interop` compares them with those of a real Consul.
import { expect, test } from 'vitest';
import { KvIndex } from '../../../src/agent/consul/kv-index.ts';
import { writeEntry } from '../../../src/agent/services/kv-store.ts';
import { startNodes } from '../../helpers/clusters.ts';
import { LONG } from '../../helpers/long.ts';
import { serve } from '../api/serve.ts';
import { ask, type Reply } from '../http/client.ts';

function clientOf(server: Awaited<ReturnType<typeof serve>>) {
  const send = (method: string, path: string, body: object | string = '', headers = {}) =>
    ask(server, `/v1/${path}`, { method, headers, body: typeof body === 'object' ? JSON.stringify(body) : body });
  const get = (path: string, headers = {}) => send('GET', path, '', headers);
  const put = (path: string, body?: object | string) => send('PUT', path, body);
  return { send, get, put, json: async (path: string) => JSON.parse((await get(path)).text) };
}

type Client = ReturnType<typeof clientOf>;

async function agents(names: string[], settings = {}) {
  const servers = await Promise.all((await startNodes(names)).map((node) => serve(node, settings)));
  return servers.map(clientOf) as [Client, Client];
}

const indexOf = ({ headers }: Reply) => Number(headers['x-consul-index']);

test('a write for another datacenter or namespace is refused, and changes nothing', LONG, async () => {
  const [{ send, put, get, json }] = await agents(['a']);
  expect((await put('kv/a?dc=dc1', '1')).status).toBe(200);
  expect((await send('DELETE', 'kv/a?recurse&dc=dc9')).text).toContain('No path to datacenter "dc9"');
  expect((await send('DELETE', 'kv/a?ns=team')).status).toBe(400);
  expect((await put('kv/a?datacenter=dc9', '2')).status).toBe(500);
  expect((await put('agent/service/register?dc=dc9', { Name: 'web' })).status).toBe(500);
  expect((await send('DELETE', 'kv/?recurse=false')).status).toBe(400);
  expect([(await get('kv/a?raw')).text, await json('agent/services')]).toEqual(['1', {}]);
});

test('names, ids, weights and addresses that Consul allows reach other agents, in any letter case', LONG, async () => {
  const [here, there] = await agents(['a', 'b']);
  const TaggedAddresses = { wan: { Address: '192.0.2.9', Port: 81 } };
  const ID = `shop/10.0.0.1:80/${'x'.repeat(180)}`;
  const service = { ID, Tags: ['Blue'], Port: 80, TaggedAddresses, EnableTagOverride: true, Meta: { a: 'b' } };
  const body = { ...service, Name: '_My web:100%3A', Address: '[2001:db8::1]', Weights: { Passing: 5000 }, Check: {} };
  expect((await here.put('agent/service/register', body)).text).toBe('');
  const path = `health/service/${encodeURIComponent('_MY WEB:100%3a')}?tag=blue`;
  await expect.poll(() => there.json(path), { timeout: 20_000 }).toHaveLength(1);
  const [{ Service }] = await there.json(path);
  expect(Service).toMatchObject({ ...service, Service: body.Name, Address: '2001:db8::1', Weights: { Passing: 5000 } });
  expect(Service.Meta).toEqual({ a: 'b' });
  expect(await here.json(`agent/health/service/id/${ID}`)).toMatchObject({ AggregatedStatus: 'passing' });
  expect((await here.json(`agent/service/${ID}`)).ContentHash).toMatch(/^\d+$/);
  expect((await here.put(`agent/service/deregister/${ID}`)).status).toBe(200);
});

test('maintenance is a check of its own at every agent, and checks of the whole member are listed', LONG, async () => {
  const [here, there] = await agents(['a', 'b']);
  const ids = async (agent: Client, path: string) =>
    (await agent.json(path)).map((one: { CheckID: string }) => one.CheckID);
  await here.put('agent/service/register', { Name: 'web', Check: { AliasNode: 'a' } });
  expect((await here.get('agent/health/service/id/web', { accept: 'text/plain' })).text).toBe('passing');
  await here.put('agent/service/maintenance/web?enable=True&reason=disk');
  await here.put('agent/maintenance?enable=1');
  await here.put('agent/check/register', { Name: 'load', TTL: '1h' });
  expect((await here.get('agent/health/service/id/web?format=text')).text).toBe('maintenance');
  const all = ['serfHealth', '_node_maintenance', '_service_maintenance:web', 'service:web'];
  await expect.poll(() => ids(there, 'health/node/A'), { timeout: 20_000 }).toEqual(all);
  expect((await there.json('health/checks/web'))[0]).toMatchObject({ Notes: 'disk', Type: 'maintenance' });
  expect(await ids(here, 'health/node/a')).toEqual(all.toSpliced(2, 0, 'load'));
  await here.put('agent/service/maintenance/web?enable=false');
  await expect.poll(() => ids(there, 'health/checks/web'), { timeout: 20_000 }).toEqual(['service:web']);
});

test('filters, node-meta and switches choose as in Consul', async () => {
  const [{ put, get, json }] = await agents(['a']);
  await put('agent/service/register', { Name: 'web', Check: { TTL: '1h' } });
  await put('agent/service/register?replace-existing-checks=false', { Name: 'web', Port: 1 });
  expect(Object.keys(await json('agent/checks'))).toEqual(['service:web']);
  expect(await json('health/service/web?passing=False')).toHaveLength(1);
  const filter = encodeURIComponent('Service.Kind == "" and Service.Connect.Native == false and Checks.Type != "http"');
  expect(await json(`health/service/web?filter=${filter}`)).toHaveLength(1);
  expect((await json('catalog/node/a?filter=Service==db')).Services).toEqual({});
  for (const path of ['catalog/services', 'health/state/any'])
    expect(Object.keys(await json(`${path}?node-meta=rack:7`))).toEqual([]);
  expect(await json('health/connect/web')).toEqual([]);
  expect((await put('agent/check/update/service:web', { status: 'Passing' })).status).toBe(200);
  expect([(await get('coordinate/node/b')).status, indexOf(await get('coordinate/nodes')) > 0]).toEqual([404, true]);
});

test(
  '--consul-compat gives a version and tags of Consul, and --consistent-as-stale answers ?consistent',
  LONG,
  async () => {
    const on = { value: true, from: 'test' };
    const [plain] = await agents(['a']);
    const [compat] = await agents(['b'], { consulCompat: on, consistentAsStale: on });
    expect((await plain.json('agent/self')).Config.Version).toBe('1.2.3');
    expect((await compat.json('agent/self')).Config.Version).toBe('1.9.0+hearsay.1.2.3');
    expect((await compat.json('agent/members'))[0].Tags).toMatchObject({ role: 'node', dc: 'dc1', vsn: '2' });
    expect((await compat.json('agent/members?own-tags'))[0].Tags).toEqual({});
    expect(await plain.get('kv/a?consistent')).toMatchObject({
      status: 501,
      text: expect.stringContaining('--consistent-as-stale'),
    });
    expect((await compat.get('kv/a?consistent=&wait=3000ms&filter=')).status).toBe(404);
  },
);

test('a key has flags of 64 bits and a value of 64 KiB, and indexes follow ModifyIndex', async () => {
  const [{ send, put, get, json }] = await agents(['a']);
  await put('kv/app/a?flags=18446744073709551615', 'x'.repeat(65_536));
  await put('kv/app/b', '');
  const one = await get('kv/app/a');
  expect(one.text).toContain('"Flags":18446744073709551615}');
  expect((await put('kv/app/a?flags=18446744073709551616', '')).status).toBe(400);
  const [a, b] = await json('kv/app/?recurse');
  expect([indexOf(one), indexOf(await get('kv/app/?recurse'))]).toEqual([a.ModifyIndex, b.ModifyIndex]);

  const empty = get(`kv/none/?recurse&wait=1m0s&index=${indexOf(await get('kv/none/?recurse'))}`);
  const list = get(`kv/app/?recurse&wait=0s&index=${b.ModifyIndex}`);
  await put('kv/other', '');
  expect((await empty).status).toBe(404);
  await send('DELETE', 'kv/app/a');
  expect(JSON.parse((await list).text)).toEqual([b]);
  // A client that asks for the first time with the old index must not wait for what has happened.
  expect(await json(`kv/app/?keys&wait=1h&index=${b.ModifyIndex}`)).toEqual(['app/b']);
});

test('a write that arrives late, and a deletion that is no longer remembered, raise the index of a prefix', async () => {
  const [node] = await startNodes(['a']);
  const map = node.map('kv');
  const index = new KvIndex({ wallMs: () => 100 });
  const write = (key: string, at: number) => {
    writeEntry(map, key, Buffer.from(''), 0, at);
    index.changed(map, key);
  };
  index.begin(map);
  write('a/new', 300);
  write('b/new', 400);
  write('a/late', 200);
  expect([index.of('a/', [300, 200]), index.of('b/', [400])]).toEqual([401, 400]);
  index.changed(map, 'b/deleted');
  for (let i = 0; i < 2000; i++) index.changed(map, `c/${i}`);
  expect(index.of('b/', [400])).toBeGreaterThan(401);
});
