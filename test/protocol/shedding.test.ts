// When timers are late, a node postpones work that can wait (protocol §24.6).
import { describe, expect, it } from 'vitest';
import type { Context } from '../../src/protocol/context.ts';
import { Overload } from '../../src/protocol/overload.ts';
import { ringPosition } from '../../src/protocol/ring.ts';
import { Shedding } from '../../src/protocol/shedding.ts';
import { sliceRank } from '../../src/protocol/slices.ts';
import { Simulation } from '../../src/sim/index.ts';
import { bytesOf } from '../../src/util/bytes.ts';
import { STATUS } from '../../src/wire/constants.ts';

/** `sheds` is a tick that comes this late, a second after the last one. */
function shedding(isFast: boolean) {
  const stats = { ticksShed: 0 };
  const overload = new Overload();
  const work = new Shedding({ self: { isFast }, stats, overload } as unknown as Context, 3);
  let nowMs = 0;
  const sheds = (lateMs: number): boolean => {
    nowMs += 1000;
    overload.note(nowMs, lateMs);
    return work.sheds(nowMs);
  };
  return { shedding: { sheds }, stats };
}

/** 200 calm members on a thread that is overloaded from now on. */
function overloaded() {
  const overload = new Overload();
  const sim = new Simulation({ seed: 1, profile: 'fast', history: 0, rejoinIntervalMs: 0, tuning: { overload } });
  sim.addNodes(200);
  sim.acquaint();
  sim.run(12_000);
  overload.note(sim.nowMs + 60_000, 100);
  const gossiped = (): number => sim.up.reduce((sum, { engine }) => sum + engine.stats.gossipPackets, 0);
  const knowing = (name: string): number =>
    sim.up.filter(({ engine }) => engine.member(name)?.status === STATUS.dead).length;
  return { sim, gossiped, knowing };
}

describe('load shedding', () => {
  it('optional work is skipped while timers are more than 50 ms late, but only a few times in a row', () => {
    const { shedding: some, stats } = shedding(true);
    expect([0, 50, 51, 60, 200, 70, 51, 50, 300].map((lateMs) => some.sheds(lateMs))).toEqual([
      false,
      false,
      true,
      true,
      true,
      false,
      true,
      false,
      true,
    ]);
    expect(stats.ticksShed).toBe(5);
  });

  it('work is skipped under load only in the fast profile', () => {
    const { shedding: some, stats } = shedding(false);
    expect(some.sheds(10_000)).toBe(false);
    expect(stats.ticksShed).toBe(0);
  });

  it('gossip of a death that leaders have told waits during an overload, but not for ever', () => {
    const { sim, gossiped, knowing } = overloaded();
    const before = gossiped();
    sim.crash('n7');
    sim.run(2000);
    expect(knowing('n7')).toBe(199);
    expect(gossiped()).toBe(before);
    sim.run(5000);
    expect(gossiped() - before).toBeGreaterThanOrEqual(199);
  });

  it('other news does not wait with it', () => {
    const { sim } = overloaded();
    sim.crash('n7');
    sim.run(1000);
    sim.act('n1', (engine, now) => engine.setMeta(now, bytesOf('new')));
    sim.run(1600);
    expect(sim.up.filter(({ engine }) => engine.member('n1')?.meta.length === 3)).toHaveLength(199);
  });

  it('a slice whose leader was dead hears of an earlier death from its new leader, without gossip', () => {
    const { sim, knowing } = overloaded();
    const rank = (name: string): number => sliceRank(ringPosition(bytesOf(name)));
    const [leader] = sim.up.map(({ name }) => name).sort((a, b) => rank(a) - rank(b));
    sim.crash('n7');
    sim.run(400);
    sim.crash(leader as string);
    sim.run(1200);
    expect(knowing('n7')).toBe(198);
  });

  it.each(['fast', 'lan'] as const)(
    'all members learn of a crash even when all are late all the time (%s profile)',
    (profile) => {
      const sim = new Simulation({ seed: 4, profile, history: 0, rejoinIntervalMs: 0 });
      sim.addNodes(40);
      sim.acquaint();
      sim.run(3000);
      sim.crash('n7');
      const isKnownToAll = (): boolean => sim.up.every(({ engine }) => (engine.member('n7')?.status ?? 0) >= 2);
      for (let round = 0; round < 200 && !isKnownToAll(); round++) {
        for (const { name } of sim.up) sim.pause(name, 150);
        sim.run(200);
      }
      expect(isKnownToAll()).toBe(true);
      const shed = sim.up.reduce((sum, { engine }) => sum + engine.stats.ticksShed, 0);
      if (profile === 'fast') expect(shed).toBeGreaterThan(20);
      else expect(shed).toBe(0);
      expect(sim.up.every(({ engine }) => engine.aliveCount === 39)).toBe(true);
    },
  );
});
