// @module-tag long
// Thousands of spoofed members in a cluster of twelve, told by members that lie. Failure detection must stay
// as fast as before, and new members can still join.
import { describe, expect, it, vi } from 'vitest';
import { UnverifiedMembers } from '../../../src/core/protocol/table/unverified-members.ts';
import { STATUS } from '../../../src/core/wire/constants.ts';
import type { SimNode, Simulation, SimulationOptions } from '../../../src/lab/sim/index.ts';
import { madeUpMembers } from '../../../src/lab/sim/trial/faults.ts';
import { joined } from '../../helpers/simulations.ts';

const MEMBERS = 12;
const MADE_UP = 6000;
const PER_DATAGRAM = 100;

/**
 * A cluster in which all members know each other. Then it is told about MADE_UP members within ten seconds.
 */
function flooded(options: SimulationOptions = {}): { sim: Simulation; nodes: SimNode[] } {
  const sim = joined(MEMBERS, { seed: 3, profile: 'lan', ...options }, 60_000);
  const nodes = sim.up;
  for (let i = 0; i < MADE_UP / PER_DATAGRAM; i++) {
    const bytes = madeUpMembers(i * PER_DATAGRAM, PER_DATAGRAM);
    const liar = nodes[(i + 1) % MEMBERS] as SimNode;
    sim.act((nodes[i % MEMBERS] as SimNode).name, (engine, now) => engine.handlePacket(now, liar.address, bytes));
    sim.run((10_000 * PER_DATAGRAM) / MADE_UP);
  }
  return { sim, nodes };
}

/** The liar tells n0 about `count` made-up members at once. */
function tell(sim: Simulation, liar: SimNode, first: number, count: number): void {
  for (let i = first; i < first + count; i += PER_DATAGRAM) {
    const bytes = madeUpMembers(i, PER_DATAGRAM);
    sim.act('n0', (engine, now) => engine.handlePacket(now, liar.address, bytes));
  }
}

const sees = (node: SimNode, name: string): number | undefined => node.member(name)?.status;

describe('thousands of spoofed members', () => {
  it('thousands of spoofed members do not hide a real failure', () => {
    const { sim } = flooded();
    sim.crash('n5');
    const foundMs = sim.until(() => sim.up.every((node) => sees(node, 'n5') === STATUS.dead), 20_000);
    expect(foundMs).toBeGreaterThan(1000);
    expect(sim.up.every((node) => sim.up.every(({ name }) => sees(node, name) === STATUS.alive))).toBe(true);
  });

  it('thousands of spoofed members do not prevent a join, and are not passed on', () => {
    const { sim, nodes } = flooded();
    const late = sim.addNode('late');
    sim.act('late', (engine, now) => engine.join(now, [(nodes[0] as SimNode).address]));
    sim.until(() => sim.up.every((node) => sim.up.every(({ name }) => sees(node, name) === STATUS.alive)), 15_000);
    expect(late.engine.memberCount).toBeLessThan(MEMBERS + MADE_UP / 20);
    sim.run(20_000);
    sim.crash('late');
    sim.until(() => sim.up.every((node) => sees(node, 'late') === STATUS.dead), 20_000);
  });

  it('a member that finds nobody real to probe looks at each spoofed one at most once in a period', () => {
    const sim = joined(MEMBERS, { seed: 3 }, 30_000);
    const nodes = sim.up;
    tell(sim, nodes[1] as SimNode, 0, MADE_UP);
    sim.run(10_000);
    for (const { name } of nodes.slice(1)) sim.crash(name);
    const [{ engine }] = nodes as [SimNode];
    sim.until(() => nodes.slice(1).every(({ name }) => sees(nodes[0] as SimNode, name) !== STATUS.alive), 300_000);
    const periods = engine.stats.waryPeriods;
    const looks = vi.spyOn(UnverifiedMembers.prototype, 'isUnverified');
    sim.run(60_000);
    const looksPerPeriod = looks.mock.calls.length / (engine.stats.waryPeriods - periods);
    expect(looksPerPeriod).toBeGreaterThan(MADE_UP / 2);
    expect(looksPerPeriod).toBeLessThan(2 * MADE_UP);
  });

  it('spoofed members fill at most a quarter of the table once they are known not to answer', () => {
    const sim = joined(MEMBERS, { seed: 3, tuning: { membersMax: 8192 } }, 30_000);
    const nodes = sim.up;
    tell(sim, nodes[1] as SimNode, 0, 500);
    sim.run(10_000);
    tell(sim, nodes[1] as SimNode, 500, 9000);
    const [{ engine }] = nodes as [SimNode];
    expect(engine.memberCount).toBeLessThanOrEqual(8192 / 4 + MEMBERS);
    expect(engine.stats.refusedByMembersMax).toBeGreaterThan(6000);
  });

  it('a node can join through a member whose table is full of spoofed members', () => {
    const sim = joined(4, { seed: 3, tuning: { membersMax: 2048 } }, 5000);
    const nodes = sim.up;
    tell(sim, nodes[1] as SimNode, 0, 20_000);
    sim.run(10_000);
    // What became free in the meantime is full again.
    tell(sim, nodes[1] as SimNode, 20_000, 20_000);
    sim.addNode('late');
    sim.act('late', (engine, now) => engine.join(now, [(nodes[0] as SimNode).address]));
    sim.until(() => nodes.every((node) => sees(node, 'late') === STATUS.alive), 3000);
  });

  it('spoofed members are forgotten after some minutes', () => {
    const { sim } = flooded();
    sim.until(() => sim.isConverged(), 600_000);
    expect(sim.up).toHaveLength(MEMBERS);
  });
});

describe('a new cluster', () => {
  it('members of a new cluster trust each other, also when some of them fail', () => {
    const sim = joined(100, { seed: 5 });
    for (let i = 90; i < 100; i++) sim.crash(`n${i}`);
    sim.until(() => sim.isConverged(), 60_000);
    expect(Math.max(...sim.up.map(({ engine }) => engine.stats.waryPeriods))).toBe(0);
  });
});
