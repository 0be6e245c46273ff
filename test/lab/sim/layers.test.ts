// In the end all hearsay members know which layers a member runs. This also works when memberlist members are
// between them, which pass on neither the capability flags nor the layers.
import { describe, expect, it } from 'vitest';
import { DIGEST } from '../../../src/core/kernels/layout.ts';
import type { LayerSetup } from '../../../src/core/protocol/layer.ts';
import { TableView } from '../../../src/core/protocol/table/table-view.ts';
import { UnverifiedMembers } from '../../../src/core/protocol/table/unverified-members.ts';
import { bytesOf } from '../../../src/core/util/bytes.ts';
import { OFFERS_BIT, REPAIR_BIT, START_BIT, STATUS, WATCH_BIT } from '../../../src/core/wire/constants.ts';
import { coordinates } from '../../../src/features/layers/coordinates/coordinates.ts';
import { OWN_LAYERS } from '../../../src/features/layers/index.ts';
import { type SimNode, Simulation } from '../../../src/lab/sim/index.ts';
import { LONG } from '../../helpers/long.ts';

const MEMBERLIST = { tuning: { extensions: false } };

/** A layer that does nothing. */
function layer(id: number): LayerSetup {
  const limits = { bodyBytes: 0, perSecond: 0, answers: 0 };
  return { kind: { id, name: `layer ${id}`, limits, create: () => ({ receive: () => {} }) } };
}

/** The bits of hearsay's own layers, which simulated nodes have, and of this layer. */
const withOwn = (id: number): number =>
  OWN_LAYERS.filter(({ kind }) => kind !== coordinates).reduce(
    (bits, { kind }) => (bits | (1 << kind.id) | (kind.abilities ?? 0)) >>> 0,
    ((1 << id) | START_BIT | OFFERS_BIT) >>> 0,
  );

/** The layers of a member as a node knows them. */
function layersOf(node: SimNode, name: string): number {
  const roster = new TableView(node.kernels, new UnverifiedMembers(node.kernels));
  return roster.layers(roster.find(bytesOf(name)));
}

/** The sum over all rows of a node's table that delta push-pull compares. */
function digestOf({ kernels }: SimNode): string {
  const { digest } = kernels.sync;
  digest.u32.fill(7, DIGEST.key >>> 2, (DIGEST.key >>> 2) + 5);
  digest.hashTable(kernels.table);
  return digest.u32.subarray(DIGEST.sum >>> 2, (DIGEST.sum >>> 2) + 2).join();
}

describe('layers in a mixed cluster', () => {
  it("a member's layers are learned from the first hearsay member that tells them", () => {
    const sim = new Simulation({
      seed: 1,
      tuning: { gossipIntervalMs: 0, probeIntervalMs: 0, pushPullIntervalMs: 0 },
    });
    const plain = sim.addNode('plain', MEMBERLIST);
    const a = sim.addNode('a', { tuning: { layers: [layer(16)] } });
    const b = sim.addNode('b', { tuning: { layers: [layer(31)] } });
    const exchange = (from: SimNode, to: SimNode): void => {
      sim.act(from.name, (engine, now) => engine.join(now, [to.address]));
      sim.run(1000);
    };
    exchange(a, plain);
    exchange(b, plain);
    exchange(a, plain);
    expect([layersOf(b, 'a'), layersOf(a, 'b')]).toEqual([0, 0]);

    exchange(a, b);
    expect([layersOf(b, 'a'), layersOf(a, 'b')]).toEqual([withOwn(16), withOwn(31)]);
    expect(digestOf(a)).toBe(digestOf(b));
  });

  it.each([1, 2, 3, 4, 5, 6])(
    'members that met through memberlist share a map after their first probe (seed %d)',
    LONG,
    (seed) => {
      const sim = new Simulation({ seed });
      sim.addNodes(20, 'plain', MEMBERLIST);
      sim.joinAll();
      const a = sim.addNode('a', { seeds: ['plain0'] });
      sim.map('a', 'm').set('of a', '');
      sim.run(5000);
      const b = sim.addNode('b', { seeds: ['plain0'] });
      sim.map('b', 'm').set('of b', '');
      const isHalfKnown = (node: SimNode, name: string) => node.member(name)?.extended && layersOf(node, name) === 0;
      // A member probes every other within two rounds.
      sim.until(() => {
        if (isHalfKnown(a, 'b') || isHalfKnown(b, 'a'))
          throw new Error('an extension word is known without the layers');
        return sim.map('a', 'm').has('of b') && sim.map('b', 'm').has('of a');
      }, 44_000);
      expect([a, b].map(({ engine }) => engine.stats.refutations)).toEqual([0, 0]);
    },
  );

  it("all members know each other's layers after changes that came through memberlist members", () => {
    const sim = new Simulation({ seed: 2, tuning: { pushPullIntervalMs: 3000 } });
    sim.addNodes(8, 'plain', MEMBERLIST);
    const nodes = sim.addNodes(8, 'n', { tuning: { layers: [layer(16)] } });
    sim.joinAll();
    sim.run(3000);
    for (const { name } of nodes) {
      sim.act(name, (engine, now) => engine.setMeta(now, bytesOf(`of ${name}`)));
      sim.run(200);
    }
    const knowAll = (): boolean =>
      nodes.every((node) => nodes.every(({ name }) => layersOf(node, name) === (withOwn(16) | WATCH_BIT | REPAIR_BIT)));
    sim.until(() => new Set(nodes.map(digestOf)).size === 1, 60_000);
    expect(knowAll()).toBe(true);
    expect(nodes.every((node) => node.member('plain0')?.status === STATUS.alive)).toBe(true);
  });
});
