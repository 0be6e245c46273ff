// Which options need a key. test/interop/limits/access.test.ts has the processes on a network.
import { afterEach, expect, it, vi } from 'vitest';
import { resolveOptions } from '../../src/cluster/input/resolve-options.ts';
import { leafSettings } from '../../src/cluster/leaf/options.ts';
import { startNode } from '../helpers/clusters.ts';

const KEY = Buffer.alloc(32, 7);
const BOTH_WAYS = /without a key hearsay uses only loopback.*HEARSAY_KEYS=<the key>.*HEARSAY_KEYS=none.*keys: 'none'/;
const SEEDS = [
  ['127.0.0.1', '10.0.0.1'],
  ['[fd00::1]:7946'],
  ['[::ffff:10.0.0.1]:7946'],
  ['0.0.0.0'],
  ['web'],
  ['127.0.0.1.example.com'],
  ['dns+localhost'],
  ['dnssrv+_gossip._tcp.web'],
  ['k8s=web'],
  ['exec=echo 127.0.0.1'],
  () => ['127.0.0.1'],
].map((seeds) => ({ seeds }));

afterEach(() => void vi.unstubAllEnvs());

it.each([
  ...SEEDS,
  { bind: '0.0.0.0' },
  { bind: '[::]:7946' },
  { bind: { host: '10.0.0.1' } },
  { bind: 'web' },
  { advertise: '10.0.0.1' },
  { bind: '127.0.0.1', advertise: 'web' },
  { seeds: ['10.0.0.1'], verifyIncoming: false, verifyOutgoing: false },
  { seeds: ['10.0.0.1'], serfPool: true },
])("a member with %o needs a key or 'none'", (options) => {
  for (const keys of [undefined, []]) expect(() => resolveOptions({ ...options, keys })).toThrow(BOTH_WAYS);
  for (const keys of [[KEY], 'none']) expect(resolveOptions({ ...options, keys }).settings.isLoopbackOnly).toBe(false);
});

it.each(SEEDS)("a leaf with %o needs a key or 'none'", (options) => {
  expect(() => leafSettings(options)).toThrow(BOTH_WAYS);
  for (const keys of [[KEY], 'none']) expect(leafSettings({ ...options, keys }).isLoopbackOnly).toBe(false);
});

it.each([
  {},
  { seeds: ['127.0.0.1', '127.3.2.1:80', 'localhost:7950', '[::1]:7946', 'a/127.0.0.1:1'] },
  { bind: ':7950' },
  { bind: { port: 0 } },
  { bind: 'localhost', advertise: '127.0.0.2' },
])('a member with %o needs no key', (options) => {
  expect(resolveOptions(options).settings.isLoopbackOnly).toBe(true);
});

it.each([(options) => resolveOptions(options).settings, leafSettings])('keys default to HEARSAY_KEYS (%#)', (read) => {
  const seeds = ['10.0.0.1'];
  const other = Buffer.alloc(16, 1);
  const keysOf = (keys?: unknown) => read({ seeds, keys }).keys.map((key) => Buffer.from(key));
  vi.stubEnv('HEARSAY_KEYS', `${KEY.toString('base64')}, ${other.toString('base64')}\n`);
  expect([keysOf(), keysOf([]), keysOf([other]), keysOf('none')]).toEqual([[KEY, other], [KEY, other], [other], []]);
  vi.stubEnv('HEARSAY_KEYS', 'none');
  expect([keysOf(), keysOf([KEY])]).toEqual([[], [KEY]]);
  vi.stubEnv('HEARSAY_KEYS', ' ');
  expect(() => keysOf()).toThrow(BOTH_WAYS);
  vi.stubEnv('HEARSAY_KEYS', `none,${KEY.toString('base64')}`);
  expect(() => keysOf()).toThrow(/HEARSAY_KEYS\[0\]: expected/);
});

it('a member without a key that names only a port takes a loopback address', async () => {
  expect((await startNode('a', { bind: ':0' })).self.host).toBe('127.0.0.1');
});

it('two commands with one first word are both run, and neither is shown whole', async () => {
  const seeds = ['exec=echo 127.0.0.1:1', 'exec=echo 127.0.0.1:2', 'exec=TOKEN="a b" true'];
  const { settings, hooks } = resolveOptions({ seeds, keys: [KEY] });
  expect(settings.seeds).toEqual(['exec=echo …', 'exec=echo … (2)', 'exec=TOKEN …']);
  expect(await Promise.all(settings.seeds.map((seed) => hooks.lookUp(seed)))).toEqual([
    { seeds: ['127.0.0.1:1'], problems: [] },
    { seeds: ['127.0.0.1:2'], problems: [] },
    { seeds: [], problems: ['exec=TOKEN …: it lists no address'] },
  ]);
});
