// Join and leave intents with real Serf agents, through the option `serfPool`.
import { Cluster } from 'hearsay';
import { describe, expect, test } from 'vitest';
import { BASELINE, bench, SERF_BINARY, unique, until } from './harness.ts';
import { message, RawSocket, TYPE } from './raw-packets.ts';
import { SerfAgent } from './serf-agent.ts';

const { cleanup } = bench();
const WITHIN_MS = 20_000;

async function agent(...join) {
  const started = await SerfAgent.start({ name: unique('serf'), join });
  cleanup.add(() => started.kill());
  return started;
}

async function ours(seed, name = unique('ours')) {
  const node = await Cluster.start({ name, bind: '127.0.0.1:0', serfPool: true, seeds: [seed], requireJoin: true });
  cleanup.add(() => node.stop());
  return node;
}

const lists = (serf, name, status) =>
  until(`serf lists ${name} as ${status}`, WITHIN_MS, async () => (await serf.member(name))?.status === status);
const sees = (node, name, status) =>
  until(`${node.name} lists ${name} as ${status}`, WITHIN_MS, async () => node.member(name)?.status === status);

/** The lines are in the message because a report shows the difference of two arrays only as their lengths. */
function expectNoFailureOrError(serf) {
  const lines = serf.log.filter((line) => /EventMemberFailed|\[ERR/.test(line));
  expect(lines, `${serf.name} logged:\n${lines.join('\n')}\n`).toEqual([]);
}

describe.runIf(SERF_BINARY !== '' && !BASELINE)('serf: intents', () => {
  test('each life of a node ends as left and never as failed, also when it joins through one of ours', async () => {
    const first = await agent();
    const agents = [first, await agent(first.address)];
    const neighbour = await ours(first.address);
    const name = unique('ours');
    for (const seed of [first.address, neighbour.self.address, first.address]) {
      const node = await ours(seed, name);
      for (const serf of agents) await Promise.all([lists(serf, name, 'alive'), sees(node, serf.name, 'alive')]);
      await node.leave();
      for (const serf of agents) await lists(serf, name, 'left');
    }
    for (const serf of agents) expectNoFailureOrError(serf);
  });

  test('late gossip about the leave of one life does not fail the next', async () => {
    const serf = await agent();
    const earlier = await ours(serf.address);
    const { name, incarnation } = earlier.self;
    await earlier.leave();
    await lists(serf, name, 'left');
    const gossiper = await RawSocket.open();
    cleanup.add(() => gossiper.close());
    const leave = message(TYPE.dead, { Incarnation: incarnation, Node: name, From: name });
    const gossip = setInterval(() => gossiper.send(serf.address, leave), 1);
    cleanup.add(() => clearInterval(gossip));
    await ours(serf.address, name);
    await lists(serf, name, 'alive');
    expectNoFailureOrError(serf);
  });

  test('force-leave of a living node is refuted, so that its crash is a failure', async () => {
    const serf = await agent();
    const node = await ours(serf.address);
    await serf.logs('join intent', new RegExp(`messageJoinType: ${node.name}`), WITHIN_MS);
    await serf.done('force-leave', node.name);
    await lists(serf, node.name, 'alive');
    await node.stop();
    await lists(serf, node.name, 'failed');
  });

  test('force-leave and prune() of a failed member are each seen by the other', async () => {
    const serf = await agent();
    const [node, forced, pruned] = [await ours(serf.address), await ours(serf.address), await ours(serf.address)];
    for (const { name } of [forced, pruned]) await sees(node, name, 'alive');
    await Promise.all([forced.stop(), pruned.stop()]);
    for (const { name } of [forced, pruned]) await Promise.all([sees(node, name, 'dead'), lists(serf, name, 'failed')]);
    // Serf gossips an intent four times, also to the two failed members, so a single one can miss the node.
    await until(`${node.name} lists ${forced.name} as left`, WITHIN_MS, async () => {
      await serf.done('force-leave', forced.name);
      return node.member(forced.name)?.status === 'left';
    });
    expect(await node.admin.prune()).toBe(1);
    await lists(serf, pruned.name, 'left');
  });
});
