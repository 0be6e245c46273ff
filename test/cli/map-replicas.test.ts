// @module-tag long
// The replica that an agent keeps of a program's map changes no request's result, and outlives the program.
import { execFileSync } from 'node:child_process';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { AgentClient } from '../../src/agent/client.ts';
import { Cluster, type MapOptions } from '../../src/index.ts';
import { CLI } from '../helpers/files.ts';
import { Machine } from './machine.ts';

const HANG = { timeout: 20_000 };
const LARGE = 'x'.repeat(5000);
const machine = new Machine();
const agents: AgentClient[] = [];
const urls: string[] = [];
let seed = '';
let programs = 0;

beforeAll(async () => {
  for (const name of ['one', 'two']) {
    const { output } = await machine.agent(name, '--http-server', 'node', ...(seed ? ['--join', seed] : []));
    urls.push(/dashboard: (http:\/\/[\d.:]+)/.exec(output)?.[1] as string);
    const agent = await AgentClient.find({ address: urls.at(-1) });
    agents.push(agent);
    seed ||= (await agent.json('GET', '/v1/agent/self')).Stats.agent.address;
  }
});
afterAll(() => machine.end());

const path = (map: string) => `/v1/hearsay/maps/${map}/value`;
const put = (map: string, key: string, body: string, agent = agents[0]) =>
  agent.text('PUT', path(map), { query: { key }, body });
const get = (map: string, key: string, agent = agents[0]) => agent.text('GET', path(map), { query: { key } });
/** Runs `hearsay map`. Until it ends, all programs are blocked, because they share this thread. */
const whileBlocked = (...args: string[]) =>
  execFileSync(process.execPath, [CLI, 'map', ...args, '--http-addr', urls[0]], { ...HANG, encoding: 'utf8' });

async function deploy(name: string, options?: MapOptions) {
  const cluster = await Cluster.start({
    name: `app${programs++}`,
    bind: '127.0.0.1:0',
    seeds: [seed],
    requireJoin: true,
  });
  onTestFinished(() => cluster.stop());
  return { cluster, map: cluster.map(name, options) };
}

/** Writes a flag through the first agent, and replaces the only program. */
async function redeploy(name: string, before: MapOptions, after: MapOptions) {
  const { cluster } = await deploy(name, before);
  await put(name, 'flag', 'on');
  await cluster.leave();
  return deploy(name, after);
}

const limited = (valueBytes: number) => ({ limits: { valueBytes } });

test('after a deploy with a higher limit, a larger value is written and read', async () => {
  const { map } = await redeploy('raised', limited(1000), limited(10_000));
  await put('raised', 'large', LARGE);
  await expect.poll(() => map.get('large')?.length, HANG).toBe(5000);
  map.set('large', `${LARGE}!`);
  for (const agent of agents) await expect.poll(() => get('raised', 'large', agent), HANG).toBe(`${LARGE}!`);
});

test('after a deploy with a lower limit, a larger value is refused', async () => {
  await redeploy('lowered', limited(10_000), limited(1000));
  // The agent has yet to learn of the new program.
  await expect.poll(() => put('lowered', 'large', LARGE).catch(String), HANG).toContain('at most 1000 bytes');
});

test('after a deploy with a secret, the program gets in sync and answers', async () => {
  const { map } = await redeploy('hidden', {}, { secret: 's' });
  await map.synced({ signal: AbortSignal.timeout(HANG.timeout) });
  await put('hidden', 'k', '1');
  expect(map.getJson('k')).toBe(1);
});

test('a flag survives a deploy that changes the options, and is served while no program runs', async () => {
  const { cluster, map } = await redeploy('flags', limited(1000), limited(10_000));
  await expect.poll(() => map.has('flag'), HANG).toBe(true);
  await cluster.leave();
  await put('flags', 'between', 'on');
  for (const agent of agents) expect(await get('flags', 'flag', agent)).toBe('on');
  const { map: next } = await deploy('flags', limited(10_000));
  await expect.poll(() => [...next.keys()].sort(), HANG).toEqual(['between', 'flag']);
});

test('a value that only the new limit allows survives a crash right after its write', async () => {
  const { cluster } = await redeploy('grown', limited(1000), limited(10_000));
  await put('grown', 'large', LARGE);
  await cluster.stop();
  const { map } = await deploy('grown', limited(10_000));
  await expect.poll(() => map.get('large')?.length, HANG).toBe(5000);
});

test('a deploy with lower limits is rolled back, and no value is lost', async () => {
  const { cluster, map: first } = await deploy('rollback');
  for (let i = 0; i < 100; i++) first.set(`k${i}`, '1');
  await put('rollback', 'large', LARGE);
  await cluster.leave();
  const low = await deploy('rollback', { limits: { valueBytes: 1000, records: 20 } });
  await expect.poll(() => low.map.size, HANG).toBe(40);
  const [key] = low.map.keys();
  for (const value of ['2', '3', '4']) await put('rollback', key, value);
  await low.cluster.leave();
  const { map } = await deploy('rollback');
  await expect.poll(() => [map.size, map.has('large')], HANG).toEqual([101, true]);
});

test('a program that has gained a secret crashes, and the next one gets the latest values', async () => {
  const { cluster, map } = await redeploy('gained', {}, { secret: 's' });
  await expect.poll(() => map.has('flag'), HANG).toBe(true);
  map.set('own', '1');
  map.set('flag', '2');
  await map.exchange('one');
  await cluster.stop();
  const { map: next } = await deploy('gained', { secret: 's' });
  await expect.poll(() => [next.getJson('own'), next.getJson('flag')], HANG).toEqual([1, 2]);
});

test.each([1, 4])('a value is read and written while all %d programs are blocked', async (count) => {
  const name = `blocked${count}`;
  const all = await Promise.all(Array.from({ length: count }, () => deploy(name)));
  await put(name, 'k', '1');
  expect(whileBlocked('get', name, 'k')).toBe('1\n');
  whileBlocked('put', name, 'k', '2');
  expect(whileBlocked('get', name, 'k')).toBe('2\n');
  for (const { map } of all) await expect.poll(() => map.getJson('k'), HANG).toBe(2);
});

test('a write reaches a slow listener once', async () => {
  const { map } = await deploy('jobs');
  await put('jobs', 'first', '1');
  const runs: string[] = [];
  map.on('change', ({ key }) => {
    if (key === 'job' && runs.push(key) === 1) whileBlocked('put', 'jobs', 'next', '1');
  });
  await put('jobs', 'job', 'requested');
  await expect.poll(() => map.has('next'), HANG).toBe(true);
  await map.exchange('one');
  expect(runs).toEqual(['job']);
});

test('when a write returns, every program has it', async () => {
  // Without gossip, only the agent's copies bring the value in time.
  const all = await Promise.all([0, 1, 2].map(() => deploy('copied', { gossipFanout: 0 })));
  await put('copied', 'k', '0');
  for (const { map } of all) await expect.poll(() => map.exchange('one'), HANG).toMatchObject({ isComplete: true });
  for (let i = 1; i <= 10; i++) {
    await put('copied', 'k', `${i}`);
    expect(all.map(({ map }) => map.getJson('k'))).toEqual([i, i, i]);
  }
});

test('a confirmed value is at all of nine programs, and survives their crash', async () => {
  const all = await Promise.all(Array.from({ length: 9 }, () => deploy('nine')));
  await put('nine', 'k', '0');
  for (const { map } of all) await expect.poll(() => map.exchange('one'), HANG).toMatchObject({ isComplete: true });
  await put('nine', 'k', '1');
  expect(all.map(({ map }) => map.getJson('k'))).toEqual(all.map(() => 1));
  await Promise.all(all.map(({ cluster }) => cluster.stop()));
  const { map } = await deploy('nine');
  await expect.poll(() => map.getJson('k'), HANG).toBe(1);
});
