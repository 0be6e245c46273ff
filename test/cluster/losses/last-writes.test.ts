// A process that ends right after it has written to a map or sent a message.
import { expect, it } from 'vitest';
import { nextEvent, startNode, TIMEOUT_MS } from '../../helpers/clusters.ts';
import { LONG } from '../../helpers/long.ts';
import { runMember } from './member.ts';

const EXIT = 'process.exit();';
const STOP = 'await cluster.stop();';
const SMALL = `for (let i = 0; i < 5; i++) map.setJson('k' + i, { i });`;
const BURST = `for (let i = 0; i < 2000; i++) map.setJson('k' + i, { i });`;
const FLOOD = `for (let i = 0; i < 6000; i++) map.set('k' + i, 'x'.repeat(200));`;
const LARGE = `map.setJson('k', 'x'.repeat(30_000));`;

async function expectWrites(options, writes: string, count: number, end: string): Promise<void> {
  const reader = await startNode('reader', { profile: options.profile ?? 'fast' });
  const map = reader.map('m');
  const writer = runMember(
    { name: 'writer', seeds: [reader.self.address], ...options },
    `const map = cluster.map('m'); await map.synced(); ${writes} ${end}`,
  );
  expect([await writer.ended(), writer.output]).toEqual([0, '']);
  await expect.poll(() => [...map.keys()].length, { timeout: TIMEOUT_MS }).toBe(count);
}

it.each([EXIT, STOP])('the writes before %s arrive', (end) => expectWrites({}, SMALL, 5, end));

it.each([
  ['an inline engine', EXIT, { thread: 'inline' }, SMALL, 5],
  ['an inline engine without the addon', EXIT, { thread: 'inline', backend: 'js' }, SMALL, 5],
  ['an inline engine, in a burst', STOP, { thread: 'inline' }, BURST, 2000],
  ['a member without the addon', EXIT, { backend: 'js' }, SMALL, 5],
  ['a burst', EXIT, {}, BURST, 2000],
  ['a burst beyond the window', EXIT, {}, FLOOD, 6000],
  ['a burst beyond the window', STOP, {}, FLOOD, 6000],
  ['a burst that is under way', EXIT, {}, `${FLOOD} await new Promise(setImmediate);`, 6000],
  ['a large value', EXIT, {}, LARGE, 1],
  ['a large value', STOP, {}, LARGE, 1],
  ['a burst, with gossip', EXIT, { profile: 'lan' }, BURST, 2000],
  ['a large value, with gossip', STOP, { profile: 'lan' }, LARGE, 1],
  ['a map that was closed', EXIT, {}, `${SMALL} map.close();`, 5],
])('the writes of %s arrive after %s', LONG, (_, end, options, writes, count) =>
  expectWrites(options, writes, count, end),
);

it('an exit sends the unawaited messages of an open link, and a burst of broadcasts', LONG, async () => {
  const reader = await startNode('reader', { profile: 'fast' });
  let count = 0;
  reader.on('message', () => count++);
  runMember(
    { name: 'writer', seeds: [reader.self.address], requireJoin: true },
    `await cluster.send('reader', 'opens the link');
    await cluster.broadcast('first');
    for (let i = 0; i < 10; i++) cluster.send('reader', 'one'), cluster.broadcast('all');
    ${EXIT}`,
  );
  await expect.poll(() => count, { timeout: TIMEOUT_MS }).toBe(22);
});

it('a killed process sends nothing more, so a test imitates a crash with that', LONG, async () => {
  const reader = await startNode('reader', { profile: 'fast' });
  const map = reader.map('m');
  const dead = nextEvent(reader, 'dead');
  runMember(
    { name: 'writer', seeds: [reader.self.address] },
    `const map = cluster.map('m'); await map.synced(); ${SMALL} process.kill(process.pid, 'SIGKILL');`,
  );
  await dead;
  expect([...map.keys()]).toEqual([]);
});

it('a stopped member leaves no listener on the process', async () => {
  const before = process.listenerCount('exit');
  await (await startNode('a')).stop();
  expect(process.listenerCount('exit')).toBe(before);
});
