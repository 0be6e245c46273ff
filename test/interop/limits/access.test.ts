// Who reaches a member, a leaf or an agent. scripts/interop/main.mjs runs this in a network namespace that has only
// loopback. LAN is this machine's address there, and nobody has REMOTE.
import { execFileSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { Cluster, NetTransport } from 'hearsay';
import { afterEach, beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { Folder } from '../../../scripts/helpers/programs.mjs';
import { Machine } from '../../cli/machine.ts';
import { readText } from '../../helpers/files.ts';

const LAN = '10.9.0.1';
const REMOTE = '10.9.0.2';
const KEY = Buffer.alloc(32, 7).toString('base64');
const POLL = { timeout: 30_000, interval: 50 };
const BOTH_WAYS = /without a key hearsay uses only loopback.*HEARSAY_KEYS=<the key>.*HEARSAY_KEYS=none/;
const PRODUCTION = `${/```js\n(.*?)```/s.exec(readText('docs/production.md'))?.[1]}
cluster.map('flags').set('theme', 'dark');
console.log('started at', cluster.self.address);`;

let folder: Folder;
let machine: Machine;

beforeAll(async () => {
  if (Object.keys(networkInterfaces()).join() !== 'lo') throw new Error('run this with `make interop ARGS=access`');
  const commands = ['link add eth0 type veth peer name far', `address add ${LAN}/24 dev eth0`];
  for (const command of [...commands, 'link set far up', 'link set eth0 up']) execFileSync('ip', command.split(' '));
  await vi.waitUntil(() => 'eth0' in networkInterfaces(), POLL);
});
beforeEach(() => {
  [folder, machine] = [new Folder(), new Machine()];
  folder.write('production.mjs', PRODUCTION);
});
afterEach(() => Promise.all([folder.end(), machine.end()]));

/** The addresses at which the members of this machine listen. */
function listening(): string[] {
  const lines = execFileSync('ss', ['-Hlntu', 'sport >= :7946 and sport <= :7999'], { encoding: 'utf8' });
  return [...new Set(lines.match(/\S+:79\d\d\b/g))].sort();
}

async function production(env: Record<string, string>) {
  const program = folder.node(['production.mjs'], { PORT: '0', ...env });
  await program.until('started at');
  return program;
}

async function agent(env: Record<string, string>, ...flags: string[]) {
  const program = machine.start(['agent', '--log-format', 'text', ...flags], env);
  await program.until(/dashboard: .*\n.*\n/);
  return program;
}

const stranger = (keys) => Cluster.start({ role: 'leaf', seeds: [`${LAN}:7946`], keys, requireJoin: true });

test('the program for production, with no variable set, and a bare agent are out of reach of the network', async () => {
  await production({});
  await agent({}, '--join', '127.0.0.1');
  await using leaf = await Cluster.start({ role: 'leaf', seeds: ['localhost'], port: 7999, requireJoin: true });
  expect(Buffer.from(await leaf.map('flags').get('theme')).toString()).toBe('dark');
  expect(listening()).toEqual(['127.0.0.1:7946', '127.0.0.1:7947', '127.0.0.1:7999']);
  await expect(stranger('none')).rejects.toMatchObject({ code: 'ERR_JOIN_FAILED' });
  await expect(Cluster.start({ seeds: [LAN], keys: 'none', requireJoin: true })).rejects.toThrow(/ECONNREFUSED/);
});

test('with a seed on the network and no key, that program ends with one message', async () => {
  const program = folder.node(['production.mjs'], { SEEDS: LAN, HEARSAY_KEYS: '' });
  expect(await program.ended()).toBe(1);
  expect(program.output).toMatch(BOTH_WAYS);
  expect(program.output).toContain(`seeds: "${LAN}" is not a loopback address`);
});

test.each([KEY, 'none'])('with HEARSAY_KEYS=%s, that program, an agent and a leaf use the network', async (keys) => {
  const env = { SEEDS: LAN, HEARSAY_KEYS: keys };
  expect((await production(env)).output).toContain(`started at ${LAN}:7946`);
  const { output } = await agent(env, '--join', LAN);
  expect(output).toContain(`encrypted=${keys === KEY}`);
  expect(output).toContain('joined 1 other member');
  await using leaf = await stranger(keys);
  expect(Buffer.from(await leaf.map('flags').get('theme')).toString()).toBe('dark');
  if (keys === KEY) await expect(stranger('none')).rejects.toMatchObject({ code: 'ERR_JOIN_FAILED' });
});

test.each([
  [['--join', LAN], 'join: '],
  [['--join', 'exec=echo secret'], 'join: "exec=echo …"'],
  [['--join', 'k8s=web'], 'join: '],
  [['--bind', '0.0.0.0'], 'bind: '],
  [['--advertise', LAN], 'advertise: '],
  [['--serf-pool', '--verify-incoming', 'false', '--join', LAN], 'join: '],
])('an agent with %j and no key does not start, and `config check` says so too', async (flags, cause) => {
  for (const [command, code] of [
    [['agent'], 2],
    [['config', 'check'], 1],
  ]) {
    const outcome = await machine.run([...command, ...flags]);
    expect(outcome).toEqual({ code, output: expect.stringMatching(BOTH_WAYS) });
    expect(outcome.output).toContain(cause);
  }
});

test("Consul's files need `encrypt`, or HEARSAY_KEYS=none", async () => {
  const check = (encrypt: string, env = {}) =>
    machine.run(['config', 'check', machine.write('a.hcl', `retry_join = ["${LAN}"]\nencrypt = "${encrypt}"`)], env);
  expect((await check('')).output).toMatch(BOTH_WAYS);
  expect([(await check(KEY)).code, (await check('', { HEARSAY_KEYS: 'none' })).code]).toEqual([0, 0]);
});

test('an agent that remembers another machine does not start alone when its key is missing', async () => {
  const data = join(machine.runtime, 'data');
  mkdirSync(data);
  writeFileSync(
    join(data, 'members.json'),
    JSON.stringify({ format: 1, seeds: '', members: [['b', `${REMOTE}:7946`]] }),
  );
  const { code, output } = await machine.run(['agent', '--data-dir', data]);
  expect({ isFailure: code !== 0, output }).toEqual({ isFailure: true, output: expect.stringMatching(BOTH_WAYS) });
  expect((await agent({ HEARSAY_KEYS: KEY }, '--data-dir', data)).output).toContain(`address=${LAN}:7946`);
});

test('a member without a key does not join an open cluster through a seed on loopback', async () => {
  await agent({ HEARSAY_KEYS: 'none' });
  await expect(Cluster.start({ seeds: ['127.0.0.1'] })).rejects.toThrow(BOTH_WAYS);
  expect((await machine.run(['agent'])).output).toMatch(BOTH_WAYS);
  await using open = await Cluster.start({ seeds: ['127.0.0.1'], keys: 'none', requireJoin: true });
  expect(open.self.host).toBe(LAN);
});

test('a member without a key admits no open member that comes through loopback', async () => {
  await using closed = await Cluster.start({ name: 'closed' });
  await using open = await Cluster.start({ name: 'open', bind: '0.0.0.0:0', keys: 'none' });
  await open.join([closed.self.address]);
  await expect.poll(async () => (await closed.stats()).engine.refusedByCidr, POLL).toBeGreaterThan(0);
  expect(closed.member('open')).toBeUndefined();
});

test('a member without a key sends nothing to an address that it is given later', async () => {
  const arrived: string[] = [];
  const tcp = createServer((socket) => arrived.push(`stream from ${socket.remoteAddress}`)).listen(7990, LAN);
  const udp = createSocket('udp4', (bytes) => arrived.push(`${bytes}`)).bind(7990, LAN);
  onTestFinished(() => void [tcp.close(), udp.close()]);
  await Promise.all([once(tcp, 'listening'), once(udp, 'listening')]);
  await using cluster = await Cluster.start({});
  await expect(cluster.join([`${LAN}:7990`])).rejects.toThrow(BOTH_WAYS);
  await expect(cluster.send(`${LAN}:7990`, 'x', { reliable: true })).rejects.toThrow(BOTH_WAYS);
  await Promise.allSettled([cluster.send(`${LAN}:7990`, 'x'), cluster.admin.pingAt('b', `${LAN}:7990`)]);
  await expect(cluster.keys.add(KEY)).rejects.toMatchObject({ code: 'ERR_ENCRYPTION_OFF' });
  udp.send('last', 7990, LAN);
  await expect.poll(() => arrived, POLL).toEqual(['last']);
});

test("a transport of the program that listens on the network needs a key or 'none'", async () => {
  const start = (keys?: 'none') =>
    Cluster.start({
      keys,
      thread: 'inline',
      transport: new NetTransport({ bind: { ip: new Uint8Array(4), port: 7946 } }),
    });
  await expect(start()).rejects.toThrow(BOTH_WAYS);
  expect(listening()).toEqual([]);
  await using open = await start('none');
  expect(open.self.host).toBe(LAN);
});

test('members and leaves without a key meet on the loopback address of IPv6', async () => {
  await using first = await Cluster.start({ name: 'first', seeds: ['::1'] });
  await using second = await Cluster.start({ seeds: ['::1'], requireJoin: true });
  await using _leaf = await Cluster.start({ role: 'leaf', seeds: ['::1'], port: 7999, requireJoin: true });
  expect(second.member(first.name)?.address).toBe('[::1]:7946');
  expect(listening()).toEqual(['[::1]:7946', '[::1]:7947', '[::1]:7999']);
});

test("three rounds of restarts lead from 'none' to a key, and no member is ever alone", async () => {
  const start = (port: number, options) =>
    Cluster.start({ name: `m${port}`, bind: `${LAN}:${port}`, seeds: [LAN], requireJoin: true, ...options });
  const members = [await start(7946, { keys: 'none' }), await start(7947, { keys: 'none' })];
  onTestFinished(async () => void (await Promise.all(members.map((member) => member.stop()))));
  for (const round of [{ verifyIncoming: false, verifyOutgoing: false }, { verifyIncoming: false }, {}]) {
    for (const i of [0, 1]) {
      await members[i].leave();
      members[i] = await start(7946 + i, { keys: [KEY], ...round });
      await expect.poll(() => members.map((member) => member.members().length), POLL).toEqual([2, 2]);
    }
  }
  await expect(members[0].keys.remove(KEY)).rejects.toMatchObject({ code: 'ERR_KEY_IN_USE' });
  await expect(stranger('none')).rejects.toMatchObject({ code: 'ERR_JOIN_FAILED' });
});
