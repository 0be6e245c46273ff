// An agent's replica gives the results of the program, does not wait for it, and drops no record.
import { expect, it } from 'vitest';
import { parseMixed } from '../../../../src/cluster/leaf/request.ts';
import { bytesOf } from '../../../../src/core/util/bytes.ts';
import { checkIdleAsync } from '../../../../src/lab/sim/trial/idle.ts';
import { LONG } from '../../../helpers/long.ts';
import { programs, range, text } from './simulated.ts';

const read = async (cluster, key) => text(parseMixed(await cluster.requestMap({ do: 'get', map: 'm', key })).bytes);
const write = (cluster, key, value) => cluster.requestMap({ do: 'set', map: 'm', key }, bytesOf(value));
const SMALL = { limits: { valueBytes: 4 } };

/** The agent's replica is the oldest, and holds a flag. */
async function withStandby(options: object = SMALL, names = ['agent', 'app', 'other']) {
  const { sim, clusters, warnings } = await programs(names);
  const [agent, app, other] = clusters;
  agent.standbyMaps().open('m', options);
  const standby = agent.map('m');
  standby.set('flag', 'on');
  await sim.runAsync(15_000);
  return { sim, agent, app, other, standby, warnings };
}

it('a read returns what the program has just written, at the agent and at other members', async () => {
  const { sim, agent, app, other, standby } = await withStandby();
  const map = app.map('m', { ...SMALL, gossipFanout: 0 });
  await sim.runAsync(1000);
  for (const [i, cluster] of [agent, other].entries()) {
    map.set('k', `${i}`);
    expect(await read(cluster, 'k')).toBe(`${i}`);
  }
  expect(standby.has('flag')).toBe(true);
  await checkIdleAsync(sim, { messages: 0 });
});

it('a read returns the write before it, which the program has yet to get', LONG, async () => {
  const { sim, agent, app, other, standby } = await withStandby();
  app.map('m', SMALL);
  await sim.runAsync(1000);
  for (const cluster of [agent, other]) {
    const [, value] = await Promise.all([write(cluster, 'k', cluster.name[0]), read(cluster, 'k')]);
    expect(value).toBe(cluster.name[0]);
  }
  expect(agent.map('m')).toBe(standby);
});

it('a write waits for a program with higher limits that has just opened the map', LONG, async () => {
  const { sim, agent, app } = await withStandby();
  await expect(write(agent, 'k', 'too long')).rejects.toThrow('at most 4 bytes');
  const map = app.map('m');
  await write(agent, 'k', 'too long');
  await sim.runAsync(1000);
  expect(text(map.get('k'))).toBe('too long');
});

it.each([
  [{ valueBytes: 4 }, 'k', 'at most 4 bytes'],
  [{ keyBytes: 4 }, 'longer', 'at most 4 bytes'],
  [{ records: 1 }, 'k', 'at most 1 values'],
  [{ totalBytes: 30 }, 'k', 'at most 30 bytes'],
])('the lower limit %o applies, and the writes around a refused one are made once', LONG, async (limits, key, why) => {
  const { sim, agent, app, other } = await withStandby({});
  const map = app.map('m', { limits });
  await map.synced();
  await expect(write(agent, key, 'too long')).rejects.toThrow(why);
  await expect(write(other, key, 'too long')).rejects.toThrow(why);
  const all = [write(agent, 'flag', '1'), write(agent, key, 'too long'), write(agent, 'flag', '2')];
  const outcomes = await Promise.allSettled(all);
  await sim.runAsync(1000);
  expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'fulfilled']);
  expect([text(map.get('flag')), agent.map('m').stats.written, map.stats.written]).toEqual(['2', 2, 1]);
});

it.each([
  ['the same options', SMALL],
  ['lower limits', { limits: { valueBytes: 3, records: 5 } }],
  ['a secret', { secret: 's' }],
])('the replica does not wait for a blocked program with %s', LONG, async (_, options) => {
  const { sim, agent, app, other } = await withStandby();
  expect(await sim.untilAsync(read(agent, 'flag'), 10)).toBe('on');
  expect(await read(other, 'flag')).toBe('on');
  const map = app.map('m', options);
  await sim.runAsync(1000);
  sim.block('app', 20_000);
  expect(await sim.untilAsync(read(agent, 'flag'), 60)).toBe('on');
  await sim.untilAsync(write(agent, 'flag', 'off'), 10);
  for (const cluster of [agent, other]) expect(await sim.untilAsync(read(cluster, 'flag'), 20)).toBe('off');
  await sim.runAsync(25_000);
  expect([text(map.get('flag')), map.stats.written]).toEqual(['off', 0]);
});

it('reads do not wait while the program crashes, and the next one starts and is blocked', LONG, async () => {
  const { sim, agent, app, other } = await withStandby();
  app.map('m', SMALL);
  await sim.runAsync(1000);
  sim.crash('app');
  for (const step of range(100)) {
    if (step === 50) other.map('m');
    if (step === 51) sim.block('other', 20_000);
    expect(await sim.untilAsync(read(agent, 'flag'), 60)).toBe('on');
    await sim.runAsync(30);
  }
  await sim.untilAsync(write(agent, 'flag', 'off'), 600);
});

it.each([0, 20_000])(
  'the replica takes over new options unasked, from a program that is blocked for %d ms',
  LONG,
  async (ms) => {
    const { sim, agent, app } = await withStandby();
    const map = app.map('m');
    await sim.runAsync(30);
    sim.block('app', ms);
    await sim.runAsync(ms + 10_000);
    map.set('k', 'too long');
    await app.leave();
    expect([await read(agent, 'k'), await read(agent, 'flag')]).toEqual(['too long', 'on']);
  },
);

it.each([{ isLocal: true }, { ownerTtlMs: 5 }])(
  'a program with lower limits and %o costs no record',
  LONG,
  async (more) => {
    const { sim, agent, app, standby } = await withStandby();
    for (const i of range(20)) standby.set(`${i}`, 'full');
    app.map('m', { limits: { valueBytes: 1, records: 2 }, ...more });
    await sim.runAsync(3000);
    sim.crash('app');
    expect(agent.map('m').size).toBe(21);
  },
);

it('a value just beyond the limit survives new options', LONG, async () => {
  const { sim, agent, app, other } = await withStandby();
  app.map('m', SMALL);
  await sim.runAsync(1000);
  other.map('m').set('k', 'large');
  await other.leave();
  app.map('m').close();
  app.map('m', { ...SMALL, ownerTtlMs: 5 });
  await sim.runAsync(3000);
  sim.crash('app');
  expect(await read(agent, 'k')).toBe('large');
});

it("a zone's replica leaves the requests to a program whose map is another one", LONG, async () => {
  const { sim, agent, app } = await withStandby({ isLocal: true }, ['rome-0', 'oslo-0']);
  const map = app.map('m');
  await sim.runAsync(5000);
  await write(agent, 'k', 'v');
  await sim.runAsync(5000);
  expect([[...map.keys()], [...agent.map('m').keys()]]).toEqual([['k'], ['flag']]);
});

// Before a program knows that its peer is a standby, it may begin an exchange of its own strategy, which times out.
it.each([
  ['checksumFirst', 2000],
  ['range', 20_000],
])(
  'a program with a secret and the strategy %s gets in sync, and its writes outlive it',
  LONG,
  async (strategy, limitMs) => {
    const { sim, agent, app, other, warnings } = await withStandby();
    const map = app.map('m', { secret: 's', strategy });
    await sim.untilAsync(map.synced(), limitMs);
    expect(text(map.get('flag'))).toBe('on');
    await write(agent, 'k', 'too long');
    map.delete('flag');
    await app.leave();
    const next = other.map('m', { secret: 's', strategy });
    await sim.untilAsync(next.synced(), limitMs);
    expect([[...next.keys()], warnings]).toEqual([['k'], []]);
  },
);
