// Input that UTF-8 or JSON cannot represent.
import { Cluster, Leaf } from 'hearsay';
import { expect, it } from 'vitest';
import { startNode } from '../helpers/clusters.ts';

const HALF = 'a\ud800';
const deep = JSON.parse(`${'['.repeat(100_000)}${']'.repeat(100_000)}`);
const circular = { text: 'x'.repeat(10_000) };
circular.self = circular;
const answer = () => '';

it('is refused with ERR_ARGUMENT_INVALID', async () => {
  const cluster = await startNode('a');
  const map = cluster.map('m');
  const calls = [
    () => cluster.map(HALF),
    () => cluster.map(null),
    () => cluster.setTags({ [HALF]: 'x' }),
    () => cluster.setTags({ role: HALF }),
    () => cluster.send(HALF, 'x'),
    () => cluster.registry().register({ name: HALF, port: 1 }),
    () => cluster.shards(HALF, { answer }),
    () => cluster.singleton(HALF, { answer }),
    () => map.set(null),
    () => map.set(7, 'x'),
    () => map.own.set(undefined, 'x'),
    () => map.get(null),
    () => map.delete(null),
    () => map.of(null),
    () => map.counter(null),
    () => map.orSet('s').add(null),
    () => map.setJson('k', deep),
    () => map.setJson('k', circular),
    () => map.setJson('k', { id: 1n }),
    () => cluster.publishJson('t', deep),
  ];
  const codeOf = async (call) => [String(call), await (async () => void (await call()))().catch(({ code }) => code)];
  expect(await Promise.all(calls.map(codeOf))).toEqual(calls.map((call) => [String(call), 'ERR_ARGUMENT_INVALID']));
});

it('is no name of a member or a leaf', async () => {
  const refusal = { code: 'ERR_CONFIG_INVALID', message: expect.stringContaining('name: expected') };
  await expect(Cluster.start({ name: HALF, bind: '127.0.0.1:0' })).rejects.toMatchObject(refusal);
  await expect(Leaf.start({ name: HALF, seeds: ['127.0.0.1:1'] })).rejects.toMatchObject(refusal);
});

it('does not read or delete the key that has U+FFFD in its place', async () => {
  const map = (await startNode('a')).map('m');
  map.set('a\ufffd', 'x');
  expect([map.get(HALF), map.delete(HALF), map.has('a\ufffd')]).toEqual([undefined, false, true]);
});
