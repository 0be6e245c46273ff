// @module-tag long
// The replica that an agent keeps of a program's map changes no request's result, and outlives the program.
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { AgentClient } from '../../src/agent/client.ts';
import { Cluster, type MapOptions } from '../../src/index.ts';
import { Machine } from './machine.ts';

const HANG = { timeout: 20_000 };
const LARGE = 'x'.repeat(5000);
const machine = new Machine();
const agents: AgentClient[] = [];
let seed = '';
let programs = 0;

beforeAll(async () => {
  for (const name of ['one', 'two']) {
    const { output } = await machine.agent(name, '--http-server', 'node', ...(seed ? ['--join', seed] : []));
    const agent = await AgentClient.find({ address: /dashboard: (http:\/\/[\d.:]+)/.exec(output)?.[1] });
    agents.push(agent);
    seed ||= (await agent.json('GET', '/v1/agent/self')).Stats.agent.address;
  }
});
afterAll(() => machine.end());

const path = (map: string) => `/v1/hearsay/maps/${map}/value`;
const put = (map: string, key: string, body: string, agent = agents[0]) =>
  agent.text('PUT', path(map), { query: { key }, body });
const get = (map: string, key: string, agent = agents[0]) => agent.text('GET', path(map), { query: { key } });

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
  expect(map.get('large')).toHaveLength(5000);
  map.set('large', `${LARGE}!`);
  expect(await get('raised', 'large')).toBe(`${LARGE}!`);
  await expect.poll(() => get('raised', 'large', agents[1]), HANG).toBe(`${LARGE}!`);
});

test('after a deploy with a lower limit, a larger value is refused', async () => {
  const { map } = await redeploy('lowered', limited(10_000), limited(1000));
  // The agent has learnt of the new program once that makes its writes.
  await expect.poll(() => put('lowered', 'k', '1').then(() => map.stats.written), HANG).toBeGreaterThan(0);
  await expect(put('lowered', 'large', LARGE)).rejects.toThrow('at most 1000 bytes');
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
