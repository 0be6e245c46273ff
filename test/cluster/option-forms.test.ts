import { Cluster, Leaf, MemberReader, NetTransport, parseAddress } from 'hearsay';
import { runChaosTrial, runMapTrial, runTrial, runZoneTrial, Simulation } from 'hearsay/sim';
import { expect, onTestFinished, test } from 'vitest';
import { resolveOptions } from '../../src/cluster/input/resolve-options.ts';
import { leafSettings } from '../../src/cluster/leaf/options.ts';
import { resolveMapOptions } from '../../src/features/maps/map-options.ts';
import { startNode } from '../helpers/clusters.ts';
import { LONG } from '../helpers/long.ts';

const KEYS = [Buffer.alloc(32, 0xfb), Buffer.alloc(16, 1)];
const KEYS_TEXT = `${KEYS[0].toString('base64url')}, ${KEYS[1].toString('base64')}\n`;

test('options of a cluster as text give the settings of their clean form', () => {
  const settingsOf = (options) => ({ ...resolveOptions({ name: 'a', ...options }), hooks: undefined });
  expect(
    settingsOf({
      bind: { host: '127.0.0.1', port: '7000' },
      advertise: '10.0.0.1:7001\r\n',
      seeds: 'a:1, [::1]:2,\n',
      requireJoin: 'True',
      profile: 'LAN',
      tuning: { probeIntervalMs: '1.5s', gossipNodes: '4', deltaSync: 'off', keepGoneMs: '60000' },
      tags: 'role=web,rack=7',
      keys: KEYS_TEXT,
      allowedCidrs: '10.0.0.0/8,fd00::/8',
      thread: 'Inline',
      rngSeed: '7',
      rejoinIntervalMs: '1m30s',
    }),
  ).toEqual(
    settingsOf({
      bind: '127.0.0.1:7000',
      advertise: '10.0.0.1:7001',
      seeds: ['a:1', '[::1]:2'],
      requireJoin: true,
      profile: 'lan',
      tuning: { probeIntervalMs: 1500, gossipNodes: 4, deltaSync: false, keepGoneMs: 60_000 },
      tags: { role: 'web', rack: '7' },
      keys: KEYS,
      allowedCidrs: ['10.0.0.0/8', 'fd00::/8'],
      thread: 'inline',
      rngSeed: 7,
      rejoinIntervalMs: 90_000,
    }),
  );
});

test('so do those of a leaf and of a map', () => {
  expect(leafSettings({ name: 'l', seeds: 'a,b', port: '9', keys: KEYS_TEXT, unref: 'yes' })).toEqual({
    ...leafSettings({ name: 'l', seeds: ['a', 'b'], port: 9, keys: KEYS, unref: true }),
    lookUp: expect.any(Function),
    keys: KEYS.map((key) => new Uint8Array(key)),
  });
  expect(resolveMapOptions({ strategy: ['range'] })).toEqual(resolveMapOptions({ strategy: 'range' }));
  expect(resolveMapOptions({ ownerTtlMs: '2m', gossipFanout: '5', strategy: 'MERKLE', isLocal: 'true' })).toEqual(
    resolveMapOptions({ ownerTtlMs: 120_000, gossipFanout: 5, strategy: 'merkle', isLocal: true }),
  );
});

test.each([
  [{ keys: '' }, 'keys: expected an array of keys'],
  [{ allowedCidrs: ' ' }, 'allowedCidrs: expected an array'],
  [{ unref: 'maybe' }, 'unref: expected true or false, got "maybe"'],
  [{ stallAfterMs: '5 parsecs' }, 'got "5 parsecs"'],
  [{ rngSeed: '0x10' }, 'got "0x10"'],
])('text that means nothing is refused: %j', async (options, message) => {
  await expect(Cluster.start(options)).rejects.toThrow(message);
});

test('methods take text too', LONG, async () => {
  const node = await startNode('a', { profile: 'fast' });
  const check = { run() {}, everyMs: '1s' };
  await node.registry().register({ name: 'web', port: '8080', weight: '3', tags: 'v2,blue', check });
  expect(await node.registry().ready('web', { atLeast: '1' })).toMatchObject([
    { port: 8080, weight: 3, tags: ['v2', 'blue'] },
  ]);
  const map = node.map('m', { limits: { valueBytes: '2' } });
  map.set('k', 'v', { ttlMs: '1h' });
  expect(() => map.set('k', 'long')).toThrow('at most 2 bytes');
  expect(await node.broadcast('x', { ack: 'true', order: 'Sender' })).toMatchObject({ silent: 0 });
  await node.leave({ timeoutMs: '2s' });
});

test('each method refuses an unknown option', LONG, async () => {
  const node = await startNode('a', { profile: 'fast' });
  const odd = { odd: 1 };
  for (const options of [odd, { massLoss: odd }]) expect(() => node.registry(options)).toThrow('odd: unknown option');
  const registry = node.registry();
  await registry.register({ name: 'web', port: 80 });
  const map = node.map('m');
  const leaf = await Leaf.start({ seeds: [node.self.address], requireJoin: true });
  onTestFinished(() => leaf.stop());
  const sim = new Simulation();
  sim.addNode('n0');
  const calls = {
    'members()': () => node.members(odd),
    'members() of a reader': () => new MemberReader(node.memberHandle).members(odd),
    'owners()': () => node.owners('k', odd),
    'estimate()': () => node.estimate({ ...odd, cycles: 1 }),
    'instances()': () => registry.instances('web', odd),
    'all()': () => registry.all('web', odd),
    'ready()': () => registry.ready('web', odd),
    'watch()': () => registry.watch('web', odd).next(),
    'upstream()': () => registry.upstream('web', odd),
    'url()': () => registry.upstream('web').url('/', odd),
    'pick()': () => registry.upstream('web').pick(odd),
    'map.set()': () => map.own.setJson('k', 1, odd),
    'map.entries()': () => [...map.entries(odd)],
    'map.keys()': () => [...map.keys(odd)],
    'map.subscribe()': () => map.subscribe(odd),
    'map.synced()': () => map.synced(odd),
    'instances() of a leaf': () => leaf.registry().instances('web', odd),
    'register() of a leaf': async () => (await leaf.registry().register({ name: 'app', port: 81, ...odd })).close(),
    NetTransport: () => new NetTransport({ bind: parseAddress('127.0.0.1:1'), ...odd }),
    'addNode()': () => sim.addNode(`n${sim.nodes.size}`, odd),
    tuning: () => new Simulation({ tuning: odd }),
    'map.snapshot()': () => sim.map('n0', 'm').snapshot(odd),
  };
  const refusal = { code: 'ERR_ARGUMENT_INVALID', message: expect.stringContaining('odd: unknown option') };
  for (const [method, call] of Object.entries(calls))
    await expect(Promise.resolve().then(call), method).rejects.toMatchObject(refusal);
});

test.each([runTrial, runChaosTrial, runMapTrial, runZoneTrial])('so does a trial: %#', async (run) => {
  await expect(Promise.resolve().then(() => run(1, { bakend: 'js' }))).rejects.toThrow('did you mean "backend"?');
});

test('a refusal suggests the option and changes nothing, and an option without a value passes', async () => {
  const node = await startNode('a');
  const map = node.map('m');
  expect(() => map.set('k', 'v', { ttl: 50 })).toThrow('ttl: unknown option, did you mean "ttlMs"?');
  expect(() => map.set('k', 'v', 5000)).toThrow('options: expected an object (map.set() has ttlMs)');
  expect(map.has('k')).toBe(false);
  expect(() => node.registry().instances('web', { tags: 'v2' })).toThrow('did you mean "tag"?');
  expect(node.owners('k', { tags: undefined })).toHaveLength(1);
});
