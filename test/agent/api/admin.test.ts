// @module-tag long
import { expect, test } from 'vitest';
import type { MapSummary, Network, Spread, Suspicion } from '../../../src/agent/view/messages.ts';
import { nextEvent, startNodes } from '../../helpers/clusters.ts';
import { ask } from '../http/client.ts';
import { serve } from './serve.ts';

test('an operator learns over HTTP who answers, who agrees, how updates spread and why a member failed', async () => {
  const [a, , c] = await startNodes(['a', 'b', 'c'], { tags: { zone: 'north' } });
  const server = await serve(a);
  const get = async <T>(path: string, method = 'GET'): Promise<T> =>
    JSON.parse((await ask(server, path, { method, isLocal: method !== 'GET' })).text) as T;

  await expect
    .poll(() => get('/v1/hearsay/reachability', 'POST'))
    .toMatchObject({ answered: { b: expect.any(Number), c: expect.any(Number) }, agreement: { same: 2, behind: [] } });
  expect(await get('/v1/hearsay/rtt/b/c')).toMatchObject({ ms: expect.any(Number) });
  const nodes = await get<{ Node: string; Coord: { Vec: number[] } }[]>('/v1/coordinate/nodes');
  expect(nodes.map(({ Node, Coord }) => [Node, Coord.Vec.length]).sort()).toEqual([
    ['a', 8],
    ['b', 8],
    ['c', 8],
  ]);
  const { zones, trips, places } = await get<Network>('/v1/hearsay/network');
  expect([zones, trips, places.id.length]).toEqual([['north'], [[expect.any(Number)]], 3]);

  expect(await get('/v1/hearsay/spread?news=rumor')).toBeNull();
  await get('/v1/hearsay/spread', 'POST');
  const rumor = (): Promise<Spread> => get('/v1/hearsay/spread?news=rumor');
  await expect.poll(rumor).toMatchObject({ news: 'rumor', about: 'a', asked: 3, isComplete: true });
  expect((await rumor()).arrivals).toHaveLength(3);

  await c.broadcast('news');
  expect(await get('/v1/hearsay/spread?news=broadcast')).toMatchObject({ about: 'c', asked: 3, isComplete: true });

  const dead = nextEvent(a, 'dead');
  await c.stop();
  await dead;
  const [suspicion] = await get<Suspicion[]>('/v1/hearsay/suspicions');
  expect(suspicion).toMatchObject({ name: 'c', outcome: 'failed' });
  // The view of the members changes at most every 250 ms.
  await expect
    .poll(() => get('/v1/hearsay/member/c'))
    .toMatchObject({
      state: 'f',
      suspicion: { name: 'c', outcome: 'failed', steps: suspicion?.steps },
    });
  expect((await ask(server, '/v1/hearsay/member/nobody')).status).toBe(404);

  const left = nextEvent(a, 'leave');
  const { text } = await ask(server, '/v1/hearsay/prune', { method: 'POST', isLocal: true });
  expect(
    text
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line)),
  ).toEqual([
    { done: 1, total: 1 },
    { done: 1, total: 1, pruned: 1 },
  ]);
  expect((await left).name).toBe('c');
  const refused = await ask(server, '/v1/agent/force-leave/b', { method: 'PUT', isLocal: true });
  expect(refused).toMatchObject({ status: 409, text: expect.stringContaining('has not failed') });
});

test('the maps of a member are listed with their entries, and compared with those of others', async () => {
  const [a, b] = await startNodes(['a', 'b']);
  const server = await serve(a);
  const [settings, copy] = [a.map('settings'), b.map('settings')];
  for (let i = 0; i < 150; i++) settings.set(`limit-${String(i).padStart(3, '0')}`, `${i}`);
  copy.own.set('port', Uint8Array.of(0, 1));
  await Promise.all([settings.synced(), copy.synced()]);
  const get = async <T>(path: string): Promise<T> => JSON.parse((await ask(server, path)).text) as T;

  await expect.poll(() => settings.digest === copy.digest).toBe(true);
  // The view opens the registry's map at its first tick.
  const listed = await get<MapSummary[]>('/v1/hearsay/maps');
  expect(listed.filter(({ name }) => name !== 'hearsay.services')).toEqual([
    expect.objectContaining({ name: 'settings', keys: 151, compared: 1, same: 1 }),
  ]);
  const first = await get<{ entries: { key: string }[] }>('/v1/hearsay/maps/settings');
  expect(first).toMatchObject({ isMore: true, entries: { length: 100 } });
  expect(first.entries[0]).toMatchObject({ key: 'b/port', bytes: 2, by: 'b' });
  const next = await get('/v1/hearsay/maps/settings?prefix=limit-&after=limit-148');
  expect(next).toMatchObject({ isMore: false, entries: [{ key: 'limit-149', text: '149', by: 'a' }] });
  expect((await ask(server, '/v1/hearsay/maps/none')).text).toContain('It has settings');

  b.map('routes').set('/images', 'cache');
  const opened = await ask(server, '/v1/hearsay/maps/routes', { method: 'POST' });
  expect(JSON.parse(opened.text)).toMatchObject({ name: 'routes', keys: 1 });
});

test('the last change of a map is known when it was written before anybody looked', async () => {
  const [a] = await startNodes(['a']);
  const map = a.map('flags');
  map.set('beta', 'on');
  const maps = JSON.parse((await ask(await serve(a), '/v1/hearsay/maps')).text) as MapSummary[];
  expect(maps.find(({ name }) => name === 'flags')?.lastChangeAt).toBe([...map.records()][0]?.at);
});
