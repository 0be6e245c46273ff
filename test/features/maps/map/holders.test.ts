// Leaves and operators use maps that their member does not hold.
import { expect, it } from 'vitest';
import { encodeMixed, parseMixed } from '../../../../src/cluster/leaf/request.ts';
import { bytesOf, concatBytes } from '../../../../src/core/util/bytes.ts';
import { checkIdleAsync } from '../../../../src/lab/sim/trial/idle.ts';
import { LONG } from '../../../helpers/long.ts';
import { askCore, readThrough } from '../../../trials/soak/leaf-reader.ts';
import { programs, range, text } from './simulated.ts';

const read = async (cluster, map, key) => text(parseMixed(await cluster.requestMap({ do: 'get', map, key })).bytes);

// Guarantee map-20
it('reads in two zones get the local map of their own zone, and change neither', async () => {
  const { sim, clusters } = await programs(['rome-0', 'oslo-0', 'rome-1', 'oslo-1', 'bern-0']);
  const maps = clusters.slice(0, 2).map((cluster) => cluster.map('local', { isLocal: true }));
  maps[0].set('db', 'rome');
  maps[1].set('db', 'oslo');
  const readers = clusters.slice(2);
  const values = await Promise.all(readers.map((cluster) => read(cluster, 'local', 'db').catch(({ code }) => code)));
  expect(values).toEqual(['rome', 'oslo', 'ERR_MAP_UNAVAILABLE']);
  await sim.runAsync(30_000);
  expect(maps.map((map) => [text(map.get('db')), ...map.peers])).toEqual([['rome'], ['oslo']]);
  expect(readers.flatMap((cluster) => cluster.mapNames())).toEqual([]);
});

it('a map with a secret is read, the cluster is idle afterwards, and the secret stays with its program', async () => {
  const { sim, clusters } = await programs(['a', 'b']);
  clusters[0].map('m', { secret: 's' }).set('k', 'v');
  expect(await read(clusters[1], 'm', 'k')).toBe('v');
  await expect(clusters[1].requestMap({ do: 'options', map: 'm' })).rejects.toThrow('has a secret');
  await checkIdleAsync(sim, { messages: 0 });
});

it("a leaf writes and reads 40 maps of each member, within the holder's limits", LONG, async () => {
  const { sim, clusters } = await programs(['a', 'b']);
  const names = range(80).map((i) => clusters[i % 2].map(`m${i}`, { limits: { valueBytes: 3 } }).name);
  const leaf = sim.addLeaf('leaf', ['a']);
  const write = (map, value) => sim.untilAsync(askCore(leaf, { do: 'set', map, key: 'k' }, bytesOf(value)), 10_000);
  for (const name of names) {
    await write(name, name);
    expect(await sim.untilAsync(readThrough(leaf, name, 'k'), 10_000)).toBe(name);
  }
  for (const name of ['m0', 'm1']) await expect(write(name, 'long')).rejects.toThrow('ERR_MAP_LIMIT');
});

it('requests pass over a holder that is blocked, and a write is not made twice', async () => {
  const { sim, clusters } = await programs(['a', 'b', 'c']);
  const maps = clusters.slice(0, 2).map((cluster) => cluster.map('m'));
  maps[0].set('k', 'v');
  await sim.runAsync(15_000);
  await read(clusters[2], 'm', 'k');
  sim.block('a', 20_000);
  expect(await sim.untilAsync(read(clusters[2], 'm', 'k'), 2500)).toBe('v');
  const write = clusters[2].requestMap({ do: 'set', map: 'm', key: 'k' }, bytesOf('new'));
  await sim.untilAsync(write, 2500);
  await sim.runAsync(20_000);
  expect(maps.map((map) => `${text(map.get('k'))} ${map.stats.written}`)).toEqual(['new 1', 'new 1']);
});

it("a leaf's writes go to a living holder when the machine of the oldest dies", LONG, async () => {
  const { sim, clusters, start } = await programs(['c']);
  const leaf = sim.addLeaf('leaf', ['c']);
  await sim.runAsync(2000);
  const maps = [(await start('a')).map('m'), (await start('b')).map('m')];
  const writes = [];
  for (const i of range(129)) {
    if (i === 40) sim.crash('a', { closeSockets: false });
    writes.push(askCore(leaf, { do: 'set', map: 'm', key: `k${i}` }, bytesOf('v')));
    // Map-1 allows the loss of a write that its holder had no time to spread.
    await sim.runAsync(i === 39 ? 500 : 100);
  }
  await sim.untilAsync(Promise.all(writes), 1000);
  expect([maps[1].size, clusters[0].mapNames()]).toEqual([129, []]);
});

it.each([
  ['pause', 3000, 0],
  ['block', 1200, 0],
  ['block', 3000, 5000],
  ['block', 3000, -5000],
])('writes keep their order in a %s of %i ms of a holder whose clock is %i ms ahead', async (fault, ms, aheadMs) => {
  const { sim, clusters } = await programs(['a', 'b', 'c']);
  sim.node('a').clockErrorMs = aheadMs;
  const maps = [clusters[0].map('m')];
  await sim.runAsync(6000);
  maps.push(clusters[1].map('m'));
  const write = (value) => clusters[2].requestMap({ do: 'set', map: 'm', key: 'k' }, bytesOf(`${value}`));
  await Promise.all([write('x'), write('y')]);
  expect(await read(clusters[2], 'm', 'k')).toBe('y');
  await sim.runAsync(1000);
  sim[fault]('a', ms);
  const writes = [];
  for (const i of range(15)) {
    writes.push(write(i));
    await sim.runAsync(100);
  }
  await Promise.all(writes);
  await sim.runAsync(10_000);
  expect(maps.map((map) => text(map.get('k')))).toEqual(['14', '14']);
  expect((await Promise.all([write('p'), write('q'), read(clusters[2], 'm', 'k')]))[2]).toBe('q');
});

it('a write whose answer is lost does not overwrite the next one when it is repeated', async () => {
  const { sim, clusters } = await programs(['a', 'b']);
  const map = clusters[0].map('m');
  const write = (value) => clusters[1].requestMap({ do: 'set', map: 'm', key: 'k' }, bytesOf(value));
  await write('0');
  const { driver } = sim.node('b').maps;
  const { onRemote } = driver;
  // The first write travels alone, and the others in one batch.
  let firstId: number | undefined;
  driver.onRemote = (from, body) => {
    const { id } = parseMixed(body).head;
    firstId ??= id;
    return id === firstId + 3 || onRemote(from, body);
  };
  await Promise.all(['1', '2', '3'].map(write));
  expect([text(map.get('k')), map.stats.written]).toEqual(['3', 6]);
});

it.each([1, 2])('a delete whose answer is lost returns true when it is repeated, with %d holders', async (count) => {
  const { sim, clusters } = await programs(['a', 'b', 'c']);
  const maps = clusters.slice(0, count).map((cluster) => cluster.map('m'));
  const remove = async () => parseMixed(await clusters[2].requestMap({ do: 'delete', map: 'm', key: 'k' })).head;
  await clusters[2].requestMap({ do: 'set', map: 'm', key: 'k' }, bytesOf('v'));
  const { driver } = sim.node('c').maps;
  const { onRemote } = driver;
  let answers = 0;
  driver.onRemote = (from, body) => ++answers === 1 || onRemote(from, body);
  expect([await remove(), answers]).toEqual([true, 2]);
  const restored = sim.map('c', 'm');
  restored.restore(concatBytes([...sim.map('a', 'm').snapshot()]));
  expect([restored.size, restored.stats.tombstones]).toEqual([0, 1]);
  expect([await remove(), maps[0].has('k')]).toEqual([false, false]);
});

it('a malformed request is refused whole', async () => {
  const { sim, clusters } = await programs(['a', 'b']);
  const map = clusters[0].map('m');
  const heads = [null, {}, [1], ['1'], { id: 1 }, { id: 1, request: { do: 'set', map: 'm', key: 7 } }];
  const bodies = [Uint8Array.of(1), ...heads.map((head) => encodeMixed(head))];
  expect(bodies.map((body) => sim.node('a').maps.driver.onRemote('b', body))).toEqual(Array(7).fill(false));
  expect(map.size).toBe(0);
});
