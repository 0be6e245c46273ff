// A process whose name is taken, or whose keys differ, must not run beside the cluster.
import { hostname } from 'node:os';
import { actors } from 'hearsay/actors';
import { expect, it, onTestFinished } from 'vitest';
import { freePort } from '../../../scripts/helpers/programs.mjs';
import { nextEvent, startNode, untilMembers } from '../../helpers/clusters.ts';
import { LONG } from '../../helpers/long.ts';
import { holdDefaultPorts } from '../../helpers/servers.ts';
import { programFolder, runMember } from './member.ts';

const [OURS, OTHERS] = [1, 2].map((byte) => [Buffer.alloc(16, byte).toString('base64')]);
const FAST = { profile: 'fast' } as const;
const READY = `log('ready');`;

it('a process whose name is taken does not start, and starts without a name', async () => {
  const seed = await startNode('seed', FAST);
  const seeds = [seed.self.address];
  const old = await startNode('web', { ...FAST, seeds, requireJoin: true });
  const second = runMember({ name: 'web', seeds }, READY);
  expect(await second.ended()).toBe(1);
  expect(second.output).toContain(`the running node at ${old.self.address} already has the name "web"`);
  expect(second.output).not.toMatch(/^ready/m);
  await runMember({ seeds }, READY).until(/^ready/m);
  expect(seed.member('web')).toMatchObject({ address: old.self.address, status: 'alive' });
});

/** Starts a process that began before all others, by its clock, but is the last to reach its seeds. */
function runOlder(options: object) {
  const folder = programFolder();
  folder.write(
    'older.mjs',
    `import { Cluster } from 'hearsay';
    const { now } = Date;
    Date.now = () => now() - 600_000;
    const cluster = await Cluster.start(${JSON.stringify({ bind: '127.0.0.1:0', thread: 'inline', ...options })});
    console.log('ready', cluster.self.address, cluster.name);`,
  );
  return folder.node(['older.mjs']);
}

it('an older process does not start under the name that the cluster lists', LONG, async () => {
  const seed = await startNode('seed', { profile: 'lan' });
  const options = { profile: 'lan', seeds: [seed.self.address] } as const;
  const younger = await startNode('web', { ...options, requireJoin: true });
  const older = runOlder({ ...options, name: 'web' });
  expect([await older.ended(), older.output]).toEqual([1, expect.stringContaining('ERR_NAME_CONFLICT')]);
  expect([younger.isStopped, seed.member('web')?.address]).toEqual([false, younger.self.address]);
});

it('the older process of a name starts when the younger is its only seed', LONG, async () => {
  const younger = await startNode('web', FAST);
  const failure = new Promise((resolve) => younger.on('error', resolve));
  await runOlder({ ...FAST, name: 'web', seeds: [younger.self.address], requireJoin: true }).until(/^ready/m);
  expect(await failure).toMatchObject({ code: 'ERR_NAME_CONFLICT' });
});

it('an older process with the default name takes a longer one, and ends nobody', LONG, async () => {
  const younger = await startNode(hostname(), FAST);
  const older = runOlder({ ...FAST, bind: `127.0.0.1:${await freePort()}`, seeds: [younger.self.address] });
  await older.until(/^ready/m);
  await untilMembers(younger, (members) => members.length === 2);
  expect(younger.isStopped).toBe(false);
});

it('a killed process restarts under its name at once', LONG, async () => {
  const seed = await startNode('seed', { profile: 'lan' });
  const options = { name: 'web', profile: 'lan', seeds: [seed.self.address] };
  await runMember({ ...options, requireJoin: true }, `process.kill(process.pid, 'SIGKILL');`).ended();
  const next = runMember(options, 'log(cluster.self.address);');
  await next.until('\n');
  await untilMembers(seed, () => seed.member('web')?.address === next.output.trim());
  expect(seed.member('web')?.status).toBe('alive');
});

it.each([
  ['other keys', { keys: OURS }, { keys: OTHERS }, "{ keys: ['<the key of the cluster>'] }"],
  ['no keys', { keys: OURS }, {}, "{ keys: ['<the key of the cluster>'] }"],
  ['keys that the cluster lacks', {}, { keys: OURS, thread: 'inline' }, "{ keys: 'none' }"],
])('a process with %s does not start', async (_, ofSeed, options, fix) => {
  const seed = await startNode('seed', { ...FAST, ...ofSeed });
  const program = runMember({ seeds: [seed.self.address], ...options }, READY);
  expect(await program.ended()).toBe(1);
  expect(program.output).toContain('ERR_JOIN_FAILED');
  expect(program.output).toContain(`start it with ${fix}`);
});

it('a stray seed of another cluster stops no start, also while the good seed is down', async () => {
  const stray = await startNode('stray', { ...FAST, keys: OTHERS });
  const bind = `127.0.0.1:${await freePort()}`;
  const options = { ...FAST, keys: OURS, seeds: [stray.self.address, bind] };
  const first = await startNode('first', options);
  expect(first.members()).toHaveLength(1);
  await startNode('good', { ...FAST, keys: OURS, bind });
  expect((await startNode('second', options)).member('good')?.status).toBe('alive');
});

it('a loopback seed without a port lets a second project start beside the first', LONG, async () => {
  await holdDefaultPorts();
  const start = (name, keys) => startNode(name, { ...FAST, bind: undefined, keys, seeds: ['127.0.0.1'] });
  expect((await start('first', OTHERS)).self.address).toBe('127.0.0.1:7946');
  await start('second', OURS);
  const names = (await start('third', OURS)).members().map(({ name }) => name);
  expect(names.sort()).toEqual(['second', 'third']);
  const named = startNode('fourth', { ...FAST, keys: OURS, seeds: ['127.0.0.1:7946'] });
  await expect(named).rejects.toMatchObject({ code: 'ERR_JOIN_FAILED' });
});

const ON_ERROR = "cluster.on('error', ({ code }) => log('ended with', code, cluster.isStopped));";

it.each([
  ['older', 'the cluster', 'worker'],
  ['younger', 'the cluster', 'inline'],
  ['older', 'the listed one', 'worker'],
])('the %s process of a name ends when it meets %s, which lists the other', LONG, async (age, target, thread) => {
  const seed = await startNode('seed', FAST);
  const startListed = () => startNode('web', { ...FAST, seeds: [seed.self.address], requireJoin: true });
  const first = age === 'younger' && (await startListed());
  const unlisted = runMember(
    { name: 'web', thread },
    `${ON_ERROR} cluster.on('message', ({ data }) => cluster.join([String(Buffer.from(data))]).catch(() => {}));
    log(cluster.self.address);`,
  );
  await unlisted.until('\n');
  const listed = first || (await startListed());
  await seed.send(unlisted.output.trim(), (target === 'the cluster' ? seed : listed).self.address, { reliable: true });
  expect(await unlisted.ended()).toBe(0);
  expect(unlisted.output).toContain('ended with ERR_NAME_CONFLICT true');
  expect([listed.isStopped, seed.member('web')?.address]).toEqual([false, listed.self.address]);
  const left = nextEvent(seed, 'leave');
  await listed.leave();
  await left;
});

it('after a tie between two groups, the older process of a name stays, and all list it', LONG, async () => {
  const [left, right] = [await startNode('left', FAST), await startNode('right', FAST)];
  const older = await startNode('web', { ...FAST, seeds: [left.self.address], requireJoin: true });
  const younger = runMember({ name: 'web', seeds: [right.self.address], requireJoin: true }, ON_ERROR + READY);
  await younger.until(/^ready/m);
  await left.join([right.self.address]);
  await older.join([right.self.address]);
  expect([await younger.ended(), older.isStopped]).toEqual([0, false]);
  await untilMembers(right, (members) => members.some(({ address }) => address === older.self.address));
});

it('a frozen host that returns ends, and its successor keeps the name and the actors', {
  ...LONG,
  timeout: 200_000,
}, async () => {
  const seed = await startNode('seed', FAST);
  const definition = { init: () => ({ count: 0 }), methods: { add: (one) => ++one.count } };
  const counters = actors(seed, 'counters', definition);
  const startHost = async () => {
    const host = runMember(
      { name: 'web-0', seeds: [seed.self.address] },
      `const { actors } = await import('hearsay/actors');
      await actors(cluster, 'counters', { init: ${definition.init}, methods: { add: ${definition.methods.add} } }).shards.ready();
      cluster.on('message', () => cluster.join(['${seed.self.address}']).catch(() => {}));
      ${READY}`,
    );
    onTestFinished(() => host.signal('SIGKILL'));
    await host.until(/^ready/m, 100_000);
    await counters.shards.settled();
    return host;
  };
  const addAll = () => Promise.all(Array.from({ length: 100 }, (_, i) => counters.get(`${i}`).add()));
  const old = await startHost();
  const oldAddress = seed.member('web-0').address;
  old.signal('SIGSTOP');
  await nextEvent(seed, 'dead');
  await startHost();
  const { address } = seed.member('web-0');
  await addAll();
  old.signal('SIGCONT');
  // Otherwise it learns of its successor only in its next regular exchange.
  await seed.send(oldAddress, '', { reliable: true });
  expect([await old.ended(), old.output]).toEqual([1, expect.stringContaining('ERR_NAME_CONFLICT')]);
  await counters.shards.settled();
  expect((await counters.shards.status()).hosts).toHaveLength(2);
  expect([seed.member('web-0')?.address, new Set(await addAll())]).toEqual([address, new Set([2])]);
});
