// @module-tag long
// The agents here are plain memberlist nodes with a Serf state. Real agents: test/interop/peers/serf/pool.test.ts.
import { Cluster } from 'hearsay';
import { expect, test, vi } from 'vitest';
import { encodeIntent, parseIntent, SERF_VERSIONS } from '../../src/core/wire/serf.ts';
import { nextEvent, startNode, TIMEOUT_MS, untilMembers } from '../helpers/clusters.ts';
import { encode } from '../interop/peers/msgpack.ts';

const WAIT = { timeout: TIMEOUT_MS };

async function startAgent(name, options = {}) {
  const heard = [];
  let agent: Cluster | undefined;
  const localState = () => {
    const times = Object.fromEntries((agent?.members() ?? []).map((member) => [member.name, 0]));
    return Buffer.concat([Buffer.of(2), encode({ LTime: 40, LeftMembers: [], StatusLTimes: times })]);
  };
  const plain = { thread: 'inline', tuning: { extensions: false }, delegateVersions: SERF_VERSIONS, localState };
  agent = await startNode(name, { ...plain, ...options });
  agent.on('message', ({ data }) => heard.push(parseIntent(data)));
  agent.on('leave', (member) => heard.push(`${member.name} left`));
  return { agent, heard, seeds: [agent.self.address] };
}

test('a join and a leave are announced with times after the clock of the pool, the leave intent first', async () => {
  const { heard, seeds } = await startAgent('agent');
  const node = await startNode('a', { serfPool: true, seeds, requireJoin: true });
  await vi.waitFor(() => expect(heard).toEqual([{ name: 'a', time: 40, isLeave: false }]), WAIT);
  await node.leave();
  await vi.waitFor(() => expect(heard.at(-1)).toBe('a left'), WAIT);
  expect(heard[1]).toEqual({ name: 'a', time: 41, isLeave: true });
});

test('a leave intent about a living node is refuted, and is no message for its program', async () => {
  const { agent, heard, seeds } = await startAgent('agent');
  const node = await startNode('a', { serfPool: true, seeds, requireJoin: true });
  const message = nextEvent(node, 'message');
  await agent.send('a', encodeIntent({ name: 'a', time: 70, isLeave: true }), { reliable: true });
  await vi.waitFor(() => expect(heard).toContainEqual({ name: 'a', time: 71, isLeave: false }), WAIT);
  await agent.send('a', '\0for the program');
  expect(Buffer.from((await message).data).toString()).toBe('\0for the program');
});

test('a leave intent is passed on once, and turns a failure into a leave', async () => {
  const { agent, heard, seeds } = await startAgent('agent');
  const node = await startNode('a', { serfPool: true, seeds, requireJoin: true });
  const other = await startNode('b', { delegateVersions: SERF_VERSIONS, seeds: [node.self.address] });
  await untilMembers(node, (members) => members.length === 3);
  const intent = { name: 'b', time: 50, isLeave: true };
  for (const _ of [1, 2]) await agent.send('a', encodeIntent(intent), { reliable: true });
  const left = nextEvent(node, 'leave');
  await other.stop();
  expect((await left).name).toBe('b');
  expect(heard.filter((one) => one.name === 'b')).toEqual([intent]);
});

test('a pool that answers without admitting the node is reported as refusing', async () => {
  const { seeds } = await startAgent('agent', { aliveFilter: ({ name }) => name === 'agent' });
  const refusal = { code: 'ERR_JOIN_FAILED', message: expect.stringContaining('refuses this node') };
  const logger = { debug() {}, info() {}, error() {}, warn: vi.fn() };
  await Promise.all([
    expect(startNode('a', { serfPool: true, seeds, requireJoin: true })).rejects.toMatchObject(refusal),
    expect(
      (await startNode('b', { serfPool: true, logger: { ...logger, warn() {} } })).join(seeds),
    ).rejects.toMatchObject(refusal),
    startNode('c', { serfPool: true, seeds, logger }),
  ]);
  expect(logger.warn.mock.calls.map(([{ code }]) => code)).toEqual(['HEARSAY_JOIN_REFUSED']);
});

test('without the option, the refusal names it', async () => {
  const { seeds } = await startAgent('agent');
  await expect(startNode('a', { seeds, requireJoin: true })).rejects.toThrow(/`serfPool` \(agent: --serf-pool\)/);
});

test('the user state cannot be both that of Serf and that of the program', async () => {
  const options = { serfPool: true, thread: 'inline', localState: () => new Uint8Array(1) };
  await expect(Cluster.start(options)).rejects.toThrow(/serfPool: expected no localState/);
});
