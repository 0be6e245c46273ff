// An option that is given as undefined has its default.
import { expect, test } from 'vitest';
import { resolveOptions } from '../../src/cluster/input/resolve-options.ts';
import { TUNING } from '../../src/core/protocol/base/tuning.ts';
import { NETWORK_DEFAULTS, Simulation } from '../../src/lab/sim/index.ts';
import { readText } from '../helpers/files.ts';

const unset = (names: readonly string[]) => Object.fromEntries(names.map((name) => [name, undefined]));

/** Every optional property of a type, as undefined. */
function all(file: string, type: string): object {
  const source = readText(`src/${file}.ts`);
  const body = new RegExp(`^export \\w+ ${type}\\b[^]*?^\\}`, 'm').exec(source)?.[0] ?? '';
  const names = [...body.matchAll(/^ {2}readonly (\w+)\?:/gm)].map(([, name]) => name);
  expect(names.length, type).toBeGreaterThan(0);
  return unset(names);
}

const tuning = unset(Object.keys(TUNING));

test('the options of a Cluster resolve as if they were absent', () => {
  const fixed = { name: 'a', rngSeed: 1 };
  const given = { ...all('cluster/options', 'ClusterOptions'), ...fixed };
  const { settings } = resolveOptions(fixed);
  expect(resolveOptions(given).settings).toEqual(settings);
  expect(resolveOptions({ ...given, tuning, bind: unset(['host', 'port']) }).settings).toEqual(
    resolveOptions({ ...fixed, bind: {} }).settings,
  );
});

test('a simulation, maps, services, shards and messages work with undefined options', async () => {
  const network = unset(Object.keys(NETWORK_DEFAULTS));
  const sim = new Simulation({ ...all('lab/sim/options', 'SimulationOptions'), tuning, network });
  for (const name of ['a', 'b']) sim.addNode(name, { ...all('lab/sim/options', 'NodeOptions'), tuning });
  sim.joinAll();
  const [a, b] = [sim.cluster('a'), sim.cluster('b')];

  const limits = unset(['keyBytes', 'valueBytes', 'records', 'ownRecords', 'totalBytes']);
  const map = a.map('m', { ...all('features/maps/map-options', 'MapOptions'), limits });
  map.setJson('k', 1, { ttlMs: undefined });
  map.subscribe(all('cluster/api/maps/map', 'SubscribeOptions'));
  expect([...map.keys({ prefix: undefined })]).toEqual(['k']);

  const registry = a.registry({ massLoss: all('features/registry/mass-loss', 'MassLossOptions') });
  await registry.register({
    name: 'web',
    port: 80,
    meta: undefined,
    ...all('features/registry/registration', 'ServiceOptions'),
  });
  expect(
    await registry.ready('web', { ...all('features/registry/port', 'InstanceFilter'), atLeast: undefined }),
  ).toHaveLength(1);
  registry.upstream('web', all('features/registry/upstream', 'UpstreamOptions'));

  const singleton = all('features/shards/types', 'SingletonOptions');
  const shards = a.shards('s', { ...singleton, count: undefined, gain: () => 0, answer: () => 'ok' });
  const reply = await shards.ask('k', '', all('cluster/api/calls/shards', 'ShardCallOptions'));
  expect(Buffer.from(reply).toString()).toBe('ok');
  b.shards('s', singleton);
  b.singleton('one', singleton);

  await a.send('b', 'x', unset(['reliable', 'topic']));
  const delivery = await a.broadcast('x', { topic: undefined, ...all('cluster/bridge/delivery', 'BroadcastOptions') });
  expect(delivery.delivered).toBe(1);
  await a.admin.agreement(all('cluster/api/operations/admin', 'AskOptions'));
  await a.admin.prune(all('cluster/api/operations/admin', 'PruneOptions'));
  await a.admin.drain('a', all('cluster/api/operations/admin', 'DrainOptions'));
  expect(a.oldest(all('cluster/api/operations/zones', 'OldestOptions'))).toEqual(a.oldest());
  expect(a.owners('k', all('cluster/api/calls/owners', 'OwnersOptions'))).toEqual(a.owners('k'));
  await b.leave(all('cluster/bridge/abort', 'LeaveOptions'));
  await a.shutdown(all('cluster/api/shutdown/shutdown-options', 'ShutdownOptions'));
});
