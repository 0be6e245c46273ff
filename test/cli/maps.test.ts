// @module-tag long
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { AgentClient } from '../../src/agent/client.ts';
import { Cluster } from '../../src/index.ts';
import { Machine } from './machine.ts';

const machine = new Machine();
const run = (...args: string[]) => machine.run(args);
let program: Cluster;
let agent: AgentClient;
let url = '';

beforeAll(async () => {
  const { output } = await machine.agent('one', '--http-server', 'node');
  url = /dashboard: (http:\/\/[\d.:]+)/.exec(output)?.[1] as string;
  agent = await AgentClient.find({ address: url });
  const { Stats } = await agent.json('GET', '/v1/agent/self');
  program = await Cluster.start({ name: 'app', bind: '127.0.0.1:0', seeds: [Stats.agent.address], requireJoin: true });
});
afterAll(async () => {
  await program.stop();
  await machine.end();
});

test("an operator reads and writes a program's map, which the agent had not opened", async () => {
  const flags = program.map('app/flags');
  flags.set('a b&c/..', 'old');
  expect(await run('map', 'get', 'app/flags', 'a b&c/..')).toEqual({ code: 0, output: 'old\n' });
  expect(await run('map', 'put', 'app/flags', 'beta', 'true')).toEqual({ code: 0, output: '' });
  await expect.poll(() => flags.getJson('beta'), { timeout: 20_000 }).toBe(true);
  const [names, keys] = await Promise.all([run('map', 'list'), run('map', 'list', 'app/flags', 'b')]);
  expect([names.output, keys.output]).toEqual(['app/flags\n', 'beta\n']);
  expect((await run('map', 'delete', 'app/flags', 'beta')).code).toBe(0);
  await expect.poll(() => flags.has('beta'), { timeout: 20_000 }).toBe(false);
  expect(await run('map', 'get', 'app/flags', 'beta')).toEqual({
    code: 1,
    output: 'hearsay: Map "app/flags" has no key "beta".\n',
  });
});

test("a write outlives the program's replica, and a read opens none", async () => {
  const path = '/v1/hearsay/maps/switches/value';
  const options = { bind: '127.0.0.1:0', seeds: [program.self.address], requireJoin: true };
  const first: Cluster = await Cluster.start({ name: 'first', ...options });
  onTestFinished(() => first.stop());
  first.map('switches').set('alpha', 'on');
  expect(await agent.text('GET', path, { query: { key: 'alpha' } })).toBe('on');
  expect(await agent.text('GET', '/v1/hearsay/maps')).not.toContain('switches');
  await agent.text('PUT', path, { query: { key: 'beta' }, body: 'true' });
  expect(first.map('switches').getJson('beta')).toBe(true);
  await first.stop();
  await expect.poll(() => program.map('switches').getJson('beta'), { timeout: 20_000 }).toBe(true);
});

test('POST creates a map, and a map with a secret is written without a replica', async () => {
  await expect(agent.json('POST', '/v1/hearsay/maps/early', { query: { existing: '1' } })).rejects.toThrow('No member');
  expect(await agent.json('POST', '/v1/hearsay/maps/early')).toMatchObject({ name: 'early', keys: 0 });
  const secret = program.map('secret', { secret: 's' });
  for (const map of ['early', 'secret'])
    await agent.text('PUT', `/v1/hearsay/maps/${map}/value`, { query: { key: 'k' }, body: '1' });
  expect(secret.getJson('k')).toBe(1);
  await expect.poll(() => program.map('early').getJson('k'), { timeout: 20_000 }).toBe(1);
});

test('bytes that are no text arrive unchanged', async () => {
  const map = program.map('assets');
  const body = Uint8Array.of(0, 255, 10, 128);
  await agent.text('PUT', '/v1/hearsay/maps/assets/value', { query: { key: 'logo' }, body });
  await expect.poll(() => map.get('logo'), { timeout: 20_000 }).toEqual(body);
  expect([...(await agent.bytes('GET', '/v1/hearsay/maps/assets/value', { query: { key: 'logo' } }))]).toEqual([
    ...body,
  ]);
});

test('a misspelt map is not created, and internal maps and bad keys are refused', async () => {
  const put = (map: string, key: string) =>
    agent.text('PUT', `/v1/hearsay/maps/${map}/value`, { query: { key }, body: 'x' }).catch(({ message }) => message);
  for (const answer of await Promise.all([put('flgas', 'k'), put('flgas', 'l')]))
    expect(answer).toMatch(/^No member has a map "flgas"/);
  expect(await agent.text('GET', '/v1/hearsay/maps')).not.toContain('flgas');
  expect(await put('hearsay.services', 'k')).toMatch(/is internal/);
  program.map('keys');
  expect(await put('keys', '')).toMatch(/^key: expected at least one/);
  expect(await put('keys', 'k'.repeat(1025))).toMatch(/at most 1024 bytes/);
});

test('broadcast --topic reaches the subscribers, and is no message event', async () => {
  const heard: string[] = [];
  program.on('message', () => heard.push('message'));
  program.subscribe('cache', ({ data }) => heard.push(Buffer.from(data).toString()));
  expect((await run('broadcast', '--topic', 'cache', 'user-17')).code).toBe(0);
  await expect.poll(() => heard, { timeout: 20_000 }).toEqual(['user-17']);
});

test('info names the HTTP server, and why', async () => {
  expect((await run('info')).output).toMatch(/^http +server +node:http\n +reason +the settings ask for it$/m);
});

test('an agent holds 16 maps beside its own, and still serves them when it refuses a 17th', async () => {
  await run('kv', 'put', 'a', '1');
  const open = (name: string) => agent.json('POST', `/v1/hearsay/maps/${name}`);
  const names: string[] = (await agent.json('GET', '/v1/hearsay/maps')).map(({ name }) => name);
  const opened = names.filter((name) => !name.startsWith('hearsay.')).length;
  await Promise.all(Array.from({ length: 16 - opened }, (_, i) => open(program.map(`m${i}`).name)));
  await expect(open('more')).rejects.toThrow('has 16 maps open');
  expect(await open('m0')).toMatchObject({ name: 'm0' });
});
