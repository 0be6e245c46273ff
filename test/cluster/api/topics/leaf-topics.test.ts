// @module-tag long
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { Cluster } from 'hearsay';
import { expect, onTestFinished, test } from 'vitest';
import { textOf } from '../../../../src/core/util/bytes.ts';
import { range } from '../../../features/topics/scene.ts';
import { startNode, startNodes, TIMEOUT_MS, untilMembers } from '../../../helpers/clusters.ts';
import { freeAddress } from '../../../helpers/servers.ts';

const POLL = { timeout: TIMEOUT_MS };
const OPTIONS = { profile: 'lan', logger: { debug() {}, info() {}, warn() {}, error() {} } };
const EVAL = 'Deno' in globalThis ? ['eval'] : ['--input-type=module', '-e'];

async function startLeaf(name, core) {
  const leaf = await Cluster.start({ role: 'leaf', name, seeds: [core.self.address] });
  onTestFinished(() => leaf.stop());
  return leaf;
}

function listen(node, topic, prefix = false) {
  const [heard, gaps] = [[], []];
  const onGap = ({ reason }) => gaps.push(reason);
  const end = node.subscribe(topic, ({ from, data }) => heard.push(`${from} ${textOf(data)}`), { prefix, onGap });
  return { heard, gaps, end };
}

test('leaves and members get what the others publish, once, in order and under the name of its publisher', async () => {
  const members = await startNodes(['a', 'b', 'c'], OPTIONS);
  const nodes = [...members, await startLeaf('phone', members[0]), await startLeaf('café'.repeat(60), members[0])];
  const lists = nodes.flatMap((node) => [listen(node, 'room.1'), listen(node, 'room.', true)]);
  await Promise.all(nodes.map((node) => node.subscribed()));
  for (const node of nodes) for (const i of range(1500)) void node.publish('room.1', `${i}`);
  for (const { heard } of lists) {
    await expect.poll(() => heard.length, POLL).toBe(7500);
    for (const { name } of nodes)
      expect(heard.filter((text) => text.startsWith(`${name} `))).toEqual(range(1500).map((i) => `${name} ${i}`));
  }
});

test('a leaf gets what its core member publishes for others, and nothing that is sent to that member', async () => {
  const [a, b] = await startNodes(['a', 'b'], OPTIONS);
  const phone = await startLeaf('phone', a);
  const [atLeaf, atA, atB] = [phone, a, b].map((node) => listen(node, 't'));
  await phone.subscribed();
  await a.send('b', 'private', { topic: 't', reliable: true });
  await b.send('a', 'private', { topic: 't', reliable: true });
  await expect.poll(() => [atA.heard, atB.heard], POLL).toEqual([['b private'], ['a private']]);
  for (const node of [phone, a, b]) await node.publish('t', 'public', { self: false });
  await expect.poll(() => atLeaf.heard.toSorted(), POLL).toEqual(['a public', 'b public']);
  void phone.publish('t', 'last');
  await phone.leave();
  await expect.poll(() => atB.heard, POLL).toContain('phone last');
});

test('a leaf gets a gap when its queue overflows or its core member crashes, and then messages again', async () => {
  const members = await startNodes(['a', 'b'], OPTIONS);
  const phone = await startLeaf('phone', members[0]);
  const { heard, gaps } = listen(phone, 't');
  await phone.subscribed();
  const [core, other] = (await members[0].stats()).topics?.[0].subscribers ? members : members.toReversed();
  await other.publish('t', new Uint8Array(2_000_000));
  await other.publish('t', 'next');
  await expect.poll(() => [heard, gaps], POLL).toEqual([[`${other.name} next`], ['overflow']]);
  await core.stop();
  await expect.poll(() => gaps.slice(0, 3), POLL).toEqual(['overflow', 'loss', 'loss']);
  await other.publish('t', 'again');
  await expect.poll(() => heard.at(-1), POLL).toBe(`${other.name} again`);
});

test('the limits of a leaf are refused clearly, and its subscriptions end at the core member', async () => {
  const [a] = await startNodes(['a'], OPTIONS);
  const phone = await startLeaf('phone', a);
  const subscribers = async () => (await a.stats()).topics?.[0].subscribers ?? 0;
  const all = range(1024).map((i) => listen(phone, `${'\u0001'.repeat(250)}${i}`));
  expect(() => listen(phone, 'more')).toThrow(expect.objectContaining({ code: 'ERR_TOPIC_LIMIT' }));
  await expect(phone.publish('', 'x')).rejects.toMatchObject({ code: 'ERR_ARGUMENT_INVALID' });
  await expect(phone.publish('t', new Uint8Array(70_000))).rejects.toMatchObject({ code: 'ERR_MESSAGE_TOO_LARGE' });
  await expect.poll(subscribers, POLL).toBe(1024);
  for (const { end } of all) end();
  await expect.poll(subscribers, POLL).toBe(0);
  listen(phone, 't');
  await phone.subscribed();
  expect(await subscribers()).toBe(1);
  await phone.leave();
  await expect.poll(subscribers, POLL).toBe(0);
  await expect(phone.publish('t', 'x')).rejects.toMatchObject({ code: 'ERR_CLUSTER_STOPPED' });
});

test('a leaf publishes through a deploy of all members without a rejection, a duplicate or a change of order', async () => {
  const members = await startNodes(['a', 'b', 'c'], OPTIONS);
  const phone = await startLeaf('phone', members[0]);
  await expect.poll(() => phone.cores.length, POLL).toBe(2);
  const watcher = await startNode('watcher', { ...OPTIONS, seeds: [members[0].self.address] });
  const { heard, gaps } = listen(watcher, 't');
  await watcher.subscribed();
  let [count, isDeploying] = [0, true];
  const load = (async () => {
    while (isDeploying) await phone.publish('t', `${count++}`, { confirm: count % 2 === 0 });
  })();
  for (const member of members) {
    await startNode(`${member.name}2`, { ...OPTIONS, seeds: [watcher.self.address] });
    await member.shutdown();
  }
  await expect.poll(() => count, POLL).toBeGreaterThan(count + 1);
  isDeploying = false;
  await load;
  await phone.flush();
  await expect.poll(() => heard, POLL).toEqual(range(count).map((i) => `phone ${i}`));
  expect(gaps).toEqual([]);
});

test("a leaf's flush() names a subscriber that has crashed, also after an abort and the leave of its core member", async () => {
  const [core] = await startNodes(['core'], OPTIONS);
  const phone = await startLeaf('phone', core);
  await phone.publish('t', 'for nobody');
  await phone.flush();
  const other = await startNode('other', { ...OPTIONS, seeds: [core.self.address] });
  listen(other, 't');
  await other.subscribed();
  await other.stop();
  await phone.publish('t', 'lost');
  await expect(phone.flush({ signal: AbortSignal.timeout(0) })).rejects.toMatchObject({ code: 'ERR_ABORTED' });
  await core.leave({ timeoutMs: 100 });
  await expect(phone.flush()).rejects.toMatchObject({ code: 'ERR_MESSAGES_LOST', members: ['other'] });
  await phone.flush();
});

// Guarantee topic-9
test("each of a leaf's messages has its own outcome, and none waits for the subscribers of another", async () => {
  const [core] = await startNodes(['core'], OPTIONS);
  const phone = await startLeaf('phone', core);
  const source = `const { Cluster } = await import('hearsay');
    const cluster = await Cluster.start({ name: 'paused', bind: '127.0.0.1:0', profile: 'lan', seeds: ['${core.self.address}'] });
    cluster.subscribe('slow', () => {});
    await cluster.subscribed();
    console.log('subscribed');`;
  const paused = spawn(process.execPath, [...EVAL, source]);
  onTestFinished(() => void paused.kill('SIGKILL'));
  await once(paused.stdout, 'data');
  const { heard } = listen(core, 'fast');
  const confirm = (topic, text) => phone.publish(topic, text, { confirm: true });
  await confirm('slow', 'first');
  // On Deno, only the first paused.kill() has an effect.
  process.kill(paused.pid, 'SIGSTOP');
  let error: unknown;
  const slow = confirm('slow', 'lost').catch((failure) => {
    error = failure;
  });
  const fast = range(4095).map((i) => confirm('fast', `${i}`));
  await expect(confirm('fast', 'too many')).rejects.toMatchObject({ code: 'ERR_TOPIC_LIMIT' });
  await Promise.all(fast);
  expect(error).toBeUndefined();
  paused.kill('SIGKILL');
  await slow;
  expect(error).toMatchObject({ code: 'ERR_MESSAGES_LOST', members: ['paused'] });
  await expect(phone.flush()).rejects.toMatchObject({ members: ['paused'] });
  // Until its death is known, the member counts as a subscriber of every topic.
  await untilMembers(core, (members) => members.length === 1);
  await Promise.all([confirm('fast', 'last'), phone.leave()]);
  await expect.poll(() => heard, POLL).toEqual([...range(4095), 'last'].map((text) => `phone ${text}`));
});

// Guarantee topic-1
test('a leaf that loses a paused core member learns which of its messages may be out of order', async () => {
  const source = `const { Cluster } = await import('hearsay');
    console.log((await Cluster.start({ name: 'paused', bind: '127.0.0.1:0', profile: 'lan' })).self.address);`;
  const paused = spawn(process.execPath, [...EVAL, source]);
  onTestFinished(() => void paused.kill('SIGKILL'));
  const [first, bind] = [`${await once(paused.stdout, 'data')}`.trim(), await freeAddress()];
  const phone = await Cluster.start({ role: 'leaf', name: 'phone', seeds: [first, bind] });
  onTestFinished(() => phone.stop());
  const atLeaf = listen(phone, 'news');
  await phone.subscribed();
  const other = await startNode('other', { ...OPTIONS, bind, seeds: [first] });
  const { heard } = listen(other, 't');
  await other.subscribed();
  await phone.publish('t', 'confirmed');
  await phone.flush();

  process.kill(paused.pid, 'SIGSTOP');
  await expect(phone.publish('t', 'in doubt')).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
  await phone.publish('t', 'next');
  await expect(phone.flush()).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
  process.kill(paused.pid, 'SIGCONT');
  await phone.publish('t', 'last');
  await expect.poll(() => heard, POLL).toContain('phone last');
  expect(heard.filter((text) => text !== 'phone in doubt')).toEqual(['phone confirmed', 'phone next', 'phone last']);
  expect(new Set(heard).size).toBe(heard.length);
  expect(atLeaf.gaps).toContain('loss');
});
