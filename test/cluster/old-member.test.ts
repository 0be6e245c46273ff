// A member whose release is not supported. The simulator imitates it with a node that has maps, but none of our layers.
import { expect, it, vi } from 'vitest';
import { PeerLinks } from '../../src/core/driver/links/peer-links.ts';
import { GossipEngine } from '../../src/core/protocol/engine.ts';
import { MESSAGING_BIT } from '../../src/core/wire/constants.ts';
import { LINK } from '../../src/core/wire/link.ts';
import { OWN_LAYERS } from '../../src/features/layers/index.ts';
import { Simulation } from '../../src/lab/sim/index.ts';

async function withOldMembers() {
  const sim = new Simulation({ seed: 1 });
  const warnings: string[] = [];
  const warn = ({ code }, message) => warnings.push(`${code} ${message}`);
  sim.addNode('a').logger = { debug() {}, info() {}, warn, error: warn };
  sim.addNode('b');
  sim.addNode('plain', { tuning: { extensions: false } });
  for (const { name } of sim.addNodes(2, 'old', { lacks: OWN_LAYERS.map(({ kind }) => kind.name) }))
    sim.act(name, (engine, now) => engine.setReplicates(now, true));
  const [a, b] = [sim.cluster('a'), sim.cluster('b')];
  sim.joinAll();
  await sim.runAsync(2000);
  return { sim, a, b, warnings };
}

// Guarantee release-4
it('old members stay members, and cause one warning', async () => {
  const { sim, a, warnings } = await withOldMembers();
  for (const name of ['x', 'y']) a.map(name).set('k', 'v');
  await sim.runAsync(35_000);
  expect(warnings).toEqual([expect.stringMatching(/^HEARSAY_OLD_MEMBER "old\d" runs a release/)]);
  expect(a.members()).toHaveLength(5);
});

// Guarantee release-4
it('maps do not wait for old members', async () => {
  const { sim, a, b } = await withOldMembers();
  const alone = b.map('m');
  expect(await sim.untilAsync(alone.synced(), 2000)).toBe(0);
  await sim.runAsync(1000);
  const map = a.map('m');
  expect(await sim.untilAsync(map.synced(), 2000)).toBe(1);
  expect(map.peers).toEqual(['b']);
  await expect(a.requestMap({ do: 'get', map: 'theirs', key: 'k' })).rejects.toThrow('no member has a map');
});

it('messages to an old member arrive or fail, and do not delay a leave', async () => {
  const { sim, a } = await withOldMembers();
  expect(await a.broadcast('x'.repeat(1384))).toMatchObject({ delivered: 1, unconfirmed: 3 });
  await a.send('old0', 'direct');
  await sim.runAsync(1000);
  expect(sim.node('old0').messages()).toEqual(['x'.repeat(1384), 'direct']);
  await expect(a.send('old0', 'x', { topic: 't' })).rejects.toMatchObject({ code: 'ERR_TOPIC_UNSUPPORTED' });
  expect((await a.ask(['old0'], 'x', { timeoutMs: 1000 })).answers.size).toBe(0);
  await a.publish('t', 'x');
  await sim.untilAsync(a.leave(), 2000);
});

it('shards beside a host that knows only the first kind of link become ready', async () => {
  const { sharedLayers } = GossipEngine.prototype;
  vi.spyOn(GossipEngine.prototype, 'sharedLayers').mockImplementation(function (name) {
    return sharedLayers.call(this, name) & ~MESSAGING_BIT;
  });
  const accepted = vi.spyOn(PeerLinks.prototype, 'accept');
  const { sim, a, b } = await withOldMembers();
  const hosts = [a, b].map((host) => host.shards('s', { count: 4, gain() {}, answer: () => 'x' }));
  await sim.untilAsync(Promise.all(hosts.map((shards) => shards.ready())), 10_000);
  expect(new Set(accepted.mock.calls.map(([, hello]) => hello.kind))).toEqual(new Set([LINK.program]));
});
