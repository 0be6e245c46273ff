import { expect, test } from 'vitest';
import { startNodes } from '../../helpers/clusters.ts';
import { LONG } from '../../helpers/long.ts';
import { serve } from '../api/serve.ts';
import { ask, type Reply } from '../http/client.ts';

const put = (server: Awaited<ReturnType<typeof serve>>, path: string, body?: unknown): Promise<Reply> =>
  ask(server, path, { method: 'PUT', body: typeof body === 'string' ? body : JSON.stringify(body ?? '') });

test('a service that is registered at one agent is found at another, as long as its checks pass', LONG, async () => {
  const [first, second] = await startNodes(['a', 'b']);
  const [here, there] = [await serve(first), await serve(second)];
  const web = { id: 'web/1', name: 'My_Web', port: 80, address: '10.9.8.7', tags: ['v2'], meta: { build: 'a1' } };
  const registered = await put(here, '/v1/agent/service/register', { ...web, check: { ttl: '1h' } });
  expect([registered.status, registered.text]).toEqual([200, '']);

  await put(here, '/v1/agent/check/fail/service%3Aweb%2F1?note=no%20disk');
  const output = async (server: typeof here): Promise<string> =>
    JSON.parse((await ask(server, '/v1/health/checks/My_Web')).text)[0].Output;
  expect(await output(here)).toBe('no disk');

  const none = await ask(there, '/v1/health/service/My_Web?passing');
  expect(none.text).toBe('[]');
  const wait = ask(there, `/v1/health/service/My_Web?passing&index=${none.headers['x-consul-index']}&wait=10s`);
  await put(here, '/v1/agent/check/pass/service%3Aweb%2F1?note=fine');
  const [entry] = JSON.parse((await wait).text);
  expect(await output(there)).toBe('');
  expect(entry.Service).toMatchObject({ ID: 'web/1', Address: '10.9.8.7', Port: 80, Meta: { build: 'a1' } });
  expect(entry.Checks[1]).toMatchObject({ Status: 'passing', ServiceID: 'web/1', ServiceTags: ['v2'] });
  const checks = JSON.parse((await ask(here, '/v1/agent/checks')).text);
  expect(checks).toMatchObject({ 'service:web/1': { Status: 'passing', Output: 'fine' } });

  // Clients register again and again, also at the same time, and nobody else should notice.
  const index = (await ask(there, '/v1/catalog/service/My_Web')).headers['x-consul-index'];
  const again = [1, 2, 3].map(() => put(here, '/v1/agent/service/register', { ...web, check: { ttl: '1h' } }));
  expect((await Promise.all(again)).map(({ status }) => status)).toEqual([200, 200, 200]);
  const same = await ask(there, `/v1/catalog/service/My_Web?index=${index}&wait=500ms`);
  expect(same.headers['x-consul-index']).toBe(index);

  await put(here, '/v1/agent/service/maintenance/web%2F1?enable=true&reason=disk');
  expect((await ask(here, '/v1/agent/health/service/name/My_Web?format=text')).status).toBe(503);
  await put(here, '/v1/agent/service/maintenance/web%2F1?enable=false');
  expect((await ask(here, '/v1/agent/health/service/id/web%2F1')).status).toBe(200);

  const gone = ask(there, `/v1/catalog/service/My_Web?index=${index}&wait=10s`);
  await put(here, '/v1/agent/service/deregister/web%2F1');
  expect((await gone).text).toBe('[]');
  expect((await put(here, '/v1/agent/service/deregister/web%2F1')).status).toBe(404);
});

test('a new service that two programs register at the same time is there once', async () => {
  const [node] = await startNodes(['a']);
  const server = await serve(node);
  const both = [80, 81].map((port) => put(server, '/v1/agent/service/register', { name: 'web', port }));
  expect((await Promise.all(both)).map(({ status }) => status)).toEqual([200, 200]);
  expect(JSON.parse((await ask(server, '/v1/catalog/service/web')).text)).toHaveLength(1);
});

test('a wrong registration names every fault, and a script is never taken over HTTP', LONG, async () => {
  const [node] = await startNodes(['a']);
  const server = await serve(node);
  const refused = async (body: unknown): Promise<string> => {
    const { status, text } = await put(server, '/v1/agent/service/register', body);
    expect(status).toBe(400);
    return text;
  };
  expect(await refused('{')).toContain('The body is not JSON');
  expect(await refused({ nmae: 'web', port: 'http' })).toMatch(/Port.*Name: a service needs one.*did you mean Name/is);
  expect(await refused({ name: 'web', port: 70_000 })).toContain('port: expected');
  expect(await refused({ name: 'a\nb' })).toContain('name: expected');
  expect(await refused({ name: 'web', check: { args: ['id'], interval: '5s' } })).toContain('configuration files');
  expect(await refused({ name: 'web', check: { http: 'localhost:80' } })).toMatch(/HTTP: expected a URL/);
  expect(await refused({ name: 'web', check: { tcp: '9', interval: '5s' } })).toMatch(
    /TCP: expected a host and a port/,
  );
  expect(await refused({ name: 'web', check: { grpc: 'a/b:1', interval: '5s' } })).toMatch(/GRPC: expected a host and/);
  expect(await refused({ name: 'web', connect: { native: true } })).toContain('no service mesh');
  expect(JSON.parse((await ask(server, '/v1/agent/services')).text)).toEqual({});
  expect((await put(server, '/v1/agent/check/pass/none')).status).toBe(404);
});

test('what needs consensus is refused with a sentence, and nothing is written', LONG, async () => {
  const [node] = await startNodes(['a']);
  const server = await serve(node);
  for (const path of ['/v1/kv/a?cas=0', '/v1/kv/a?acquire=x', '/v1/session/create', '/v1/txn/', '/v1/event/fire/x']) {
    const { status, text } = await put(server, path, 'b');
    expect([path, status, text.length > 30]).toEqual([path, 501, true]);
  }
  expect((await ask(server, '/v1/kv/a')).status).toBe(404);
  expect((await ask(server, '/v1/catalog/nodes?dc=mars')).text).toContain('No path to datacenter "mars"');
  expect((await ask(server, '/v1/kv/a?filter=x')).status).toBe(501);
  expect((await put(server, '/v1/txn', [])).status).toBe(501);
  expect((await put(server, '/v1/catalog/register', {})).text).toContain('PUT /v1/agent/service/register');
});
