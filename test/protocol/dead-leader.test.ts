import { expect, it } from 'vitest';
import { ringPosition } from '../../src/protocol/ring.ts';
import { sliceRank } from '../../src/protocol/slices.ts';
import { Simulation } from '../../src/sim/index.ts';
import { bytesOf } from '../../src/util/bytes.ts';
import { STATUS } from '../../src/wire/constants.ts';

it('a slice whose leader was dead hears of an earlier death from its new leader, without gossip', () => {
  const tuning = { gossipIntervalMs: 0, probeIntervalMs: 60_000 };
  const sim = new Simulation({ seed: 1, profile: 'fast', history: 0, rejoinIntervalMs: 0, tuning });
  const names = sim.addNodes(200).map(({ name }) => name);
  sim.acquaint();
  sim.run(3000);
  const rank = (name: string): number => sliceRank(ringPosition(bytesOf(name)));
  const [leader] = names.sort((a, b) => rank(a) - rank(b));
  const knowing = (): number => sim.up.filter(({ engine }) => engine.member('n7')?.status === STATUS.dead).length;
  sim.crash('n7');
  sim.run(450);
  sim.crash(leader as string);
  sim.run(450);
  expect(knowing()).toBeLessThan(195);
  sim.run(500);
  expect(knowing()).toBe(198);
});
