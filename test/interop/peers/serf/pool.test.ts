// Join and leave intents with real Serf agents, through the option `serfPool`.
import { Cluster } from 'hearsay';
import { describe, expect, test } from 'vitest';
import { BASELINE, bench, SERF_BINARY, unique, until } from '../../helpers/harness.ts';
import { SerfAgent } from './agent.ts';

const { cleanup } = bench();
/** A suspicion that no other member confirms lasts 24 s. */
const WITHIN_MS = 60_000;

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

describe.runIf(SERF_BINARY !== '' && !BASELINE)('serf: intents', { timeout: 3 * WITHIN_MS }, () => {
  test('each life of a node ends as left and never as failed, also when it joins through one of ours', async () => {
    const first = await agent();
    const agents = [first, await agent(first.address)];
    const neighbour = await ours(first.address);
    const name = unique('ours');
    const logged = (serf, pattern, since) => serf.log.filter((line) => pattern.test(line), since).join('\n');
    for (const [life, seed] of [first.address, neighbour.self.address, first.address].entries()) {
      const node = await ours(seed, name);
      for (const serf of agents) await Promise.all([lists(serf, name, 'alive'), sees(node, serf.name, 'alive')]);
      // memberlist applies late gossip about the last leave until it has a higher incarnation, which these tags bring.
      await node.setTags({ life: `${life}` });
      for (const serf of agents)
        await until('serf has the tags', WITHIN_MS, async () => (await serf.member(name))?.tags.life === `${life}`);
      const marks = agents.map((serf) => serf.log.mark());
      await node.leave();
      for (const serf of agents) await lists(serf, name, 'left');
      expect(agents.map((serf, i) => logged(serf, /EventMemberFailed/, marks[i])).join('')).toBe('');
    }
    for (const serf of agents) expect(logged(serf, /\[ERR/, 0)).toBe('');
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
