// Agents whose seeds come from a lookup with a prefix.
import { existsSync } from 'node:fs';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { startNode, TIMEOUT_MS, untilMembers } from '../helpers/clusters.ts';
import { LONG } from '../helpers/long.ts';
import { freeAddress } from '../helpers/servers.ts';
import { ANY_PORT, Machine } from './machine.ts';

const POLL = { timeout: TIMEOUT_MS, interval: 20 };
const OPEN = { HEARSAY_KEYS: 'none' };
let machine: Machine;
beforeEach(() => {
  machine = new Machine();
});
afterEach(() => machine.end());

const start = (args: string[], env = {}) => machine.start(['agent', '--name', 'a', ...ANY_PORT, ...args], env);

test('an agent that missed a key rotation finds the one live member among 40 addresses', LONG, async () => {
  const [retired, current] = [1, 2].map((byte) => Buffer.alloc(32, byte).toString('base64'));
  const args = ['--http', '0', '--keys-file', `${machine.runtime}/keys.json`];
  const before = start([...args, '--alone'], { HEARSAY_KEYS: retired });
  await before.until(/a is ready/);
  await machine.run(['leave']);
  await before.ended();
  const seed = await startNode('seed', { keys: [current] });
  const dead = await Promise.all(Array.from({ length: 39 }, () => freeAddress()));
  const list = machine.write('list', [...dead, seed.self.address].join('\n'));
  const agent = start([...args, '--join', `exec=cat ${list}`], { HEARSAY_KEYS: current });
  await agent.until(/a is ready/);
  expect(agent.output).not.toContain('no seed accepts');
  await untilMembers(seed, (members) => members.length === 2);
});

test('the HTTP API and /healthz answer during the first lookup', LONG, async () => {
  const [http, metrics] = [await freeAddress(), await freeAddress()];
  const began = `${machine.runtime}/began`;
  const lookup = `exec=touch ${began}; while [ -e ${began} ]; do sleep 0.05; done`;
  const agent = start(['--http', http, '--metrics', metrics, '--join', lookup], OPEN);
  await expect.poll(() => existsSync(began), POLL).toBe(true);
  for (const url of [`${http}/v1/agent/self`, `${metrics}/healthz`])
    expect((await fetch(`http://${url}`)).status, agent.output).toBe(200);
});

/** Replaces getaddrinfo() with a lookup that never ends, and that says so. */
const SILENT_RESOLVER = `const dns = require('node:dns');
  const silent = () => new Promise(() => console.error('looking up', setInterval(() => {}, 1000) && ''));
  const { lookup } = dns;
  dns.promises.lookup = silent;
  dns.lookup = (host, ...rest) => (host.endsWith('.test') ? void silent() : lookup(host, ...rest));
  require('node:module').syncBuiltinESMExports();`;

test.each([
  ['--join', 'dns+silent.test'],
  ['--join', 'exec=echo silent.test'],
  ['--http', 'silent.test:8500'],
  ['--metrics', 'silent.test:9101'],
])('SIGTERM ends an agent that waits for a name server because of %s %s', LONG, async (flag, value) => {
  const NODE_OPTIONS = `--require ${machine.write('silent.cjs', SILENT_RESOLVER)}`;
  const agent = start(['--http', '0', '--behind-proxy', flag, value], { ...OPEN, NODE_OPTIONS });
  await agent.until('looking up');
  agent.signal('SIGTERM');
  expect(await agent.ended()).toBe(0);
});

test('an empty lookup is repeated with --rejoin-interval 0', LONG, async () => {
  const seed = await startNode('seed');
  const lookup = `exec=cat ${machine.write('list', '')}`;
  await start(['--http', '0', '--rejoin-interval', '0', '--join', lookup], OPEN).until(/a is ready/);
  machine.write('list', seed.self.address);
  await untilMembers(seed, (members) => members.length === 2);
});
