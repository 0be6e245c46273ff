// An agent's replica answers only when no program does, and has the options of the program.
import { expect, it } from 'vitest';
import { parseMixed } from '../../../src/cluster/leaf/request.ts';
import { checkIdleAsync } from '../../../src/sim/trial/idle.ts';
import { bytesOf } from '../../../src/util/bytes.ts';
import { LONG } from '../../helpers/long.ts';
import { programs, text } from './simulated.ts';

const read = async (cluster, key) => text(parseMixed(await cluster.requestMap({ do: 'get', map: 'm', key })).bytes);
const write = (cluster, key, value) => cluster.requestMap({ do: 'set', map: 'm', key }, bytesOf(value));

/** The agent's replica is the oldest, holds a flag, and takes values of four bytes. */
async function withStandby() {
  const { sim, clusters, warnings } = await programs(['agent', 'app', 'other']);
  const [agent, app, other] = clusters;
  const standby = agent.standbyMaps().open('m', { limits: { valueBytes: 4 } });
  standby.set('flag', 'on');
  await sim.runAsync(15_000);
  return { sim, agent, app, other, standby, warnings };
}

it('requests go to the program, from the agent and from other members', async () => {
  const { sim, agent, app, other, standby } = await withStandby();
  const map = app.map('m', { limits: { valueBytes: 4 } });
  await sim.runAsync(1000);
  for (const cluster of [agent, other]) await write(cluster, cluster.name, 'v');
  expect(map.stats.written).toBe(2);
  expect(agent.map('m')).toBe(standby);
  await checkIdleAsync(sim, { messages: 0 });
});

it('a write waits for a program with higher limits that has just opened the map', LONG, async () => {
  const { agent, app } = await withStandby();
  await expect(write(agent, 'k', 'too long')).rejects.toThrow('at most 4 bytes');
  const map = app.map('m');
  await write(agent, 'k', 'too long');
  expect(text(map.get('k'))).toBe('too long');
});

it('the replica answers without a program, and for one that is blocked', LONG, async () => {
  const { sim, agent, app, other } = await withStandby();
  expect(await sim.untilAsync(read(agent, 'flag'), 10)).toBe('on');
  expect(await read(other, 'flag')).toBe('on');
  const map = app.map('m');
  await sim.runAsync(1000);
  sim.block('app', 20_000);
  expect(await sim.untilAsync(read(agent, 'flag'), 1500)).toBe('on');
  await sim.untilAsync(write(agent, 'flag', 'off'), 1500);
  await sim.runAsync(25_000);
  expect([text(map.get('flag')), map.stats.written]).toEqual(['off', 0]);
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

it('a program with a secret gets the records, and the replica ends', LONG, async () => {
  const { sim, agent, app, warnings } = await withStandby();
  const map = app.map('m', { secret: 's' });
  await sim.untilAsync(map.synced(), 2000);
  expect([text(map.get('flag')), agent.mapNames(), warnings]).toEqual(['on', [], []]);
});
