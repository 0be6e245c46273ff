// A process whose name is taken, or whose keys differ, must not run beside the cluster.
import { hostname } from 'node:os';
import { expect, it } from 'vitest';
import { freePort } from '../../../scripts/helpers/programs.mjs';
import { nextEvent, startNode, untilMembers } from '../../helpers/clusters.ts';
import { LONG } from '../../helpers/long.ts';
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

it.each([false, true])('the older process of a name starts, with requireJoin %s', LONG, async (requireJoin) => {
  const seed = await startNode('seed', { profile: 'lan' });
  const options = { profile: 'lan', seeds: [seed.self.address] } as const;
  const younger = await startNode('web', { ...options, requireJoin: true });
  const failure = new Promise((resolve) => younger.on('error', resolve));
  const older = runOlder({ ...options, name: 'web', requireJoin });
  await older.until(/^ready .*\n/m);
  expect(await failure).toMatchObject({ code: 'ERR_NAME_CONFLICT' });
  await untilMembers(seed, () => older.output.includes(`ready ${seed.member('web')?.address} web`));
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

it.each([
  ['the older', 'worker'],
  ['the younger', 'inline'],
])('when two processes of one name meet through %s, the younger ends', LONG, async (joiner, thread) => {
  const seed = await startNode('seed', FAST);
  const seeds = [seed.self.address];
  const older = await startNode('web', { ...FAST, seeds: joiner === 'the older' ? [] : seeds });
  const younger = runMember(
    { name: 'web', thread, seeds: joiner === 'the older' ? seeds : [] },
    `cluster.on('error', ({ code }) => log('ended with', code, cluster.isStopped));
    if (${joiner === 'the younger'}) await cluster.join(${JSON.stringify(seeds)});
    ${READY}`,
  );
  await younger.until(/^ready/m);
  if (joiner === 'the older') {
    await untilMembers(seed, (members) => members.length === 2);
    const conflict = nextEvent(older, 'conflict');
    await older.join(seeds);
    expect((await conflict).other).toBe(seed.member('web')?.address);
  }
  expect(await younger.ended()).toBe(0);
  expect(younger.output).toContain('ended with ERR_NAME_CONFLICT true');
  await untilMembers(seed, (members) => members.some(({ address }) => address === older.self.address));
  expect(older.isStopped).toBe(false);
});
