// Neither side of an even split has a majority, so neither may confirm a death (protocol §12.5).
import { expect, it } from 'vitest';
import { JournalEntry, journalEnd } from '../../../src/core/protocol/table/journal.ts';
import { EVIDENCE } from '../../../src/core/wire/constants.ts';
import { LONG_SWEEP } from '../../helpers/long.ts';
import { acquainted } from '../../helpers/simulations.ts';
import { seedsTo, sweep } from '../../helpers/sweep.ts';

it.each(seedsTo(sweep(2, 20)))('polls that outlast many deaths confirm none (seed %i)', LONG_SWEEP, (seed) => {
  const side = 62;
  const sim = acquainted(2 * side, { seed, profile: 'fast', history: 0 }, 3000);
  const confirmed = new Set();
  sim.check({
    name: 'confirmed',
    event({ kernels }, event) {
      if (event.type !== 'dead') return;
      const { evidence } = new JournalEntry().of(kernels.table, journalEnd(kernels.table) - 1);
      if (evidence & EVIDENCE.confirmed) confirmed.add(event.member.name);
    },
  });
  sim.partition(sim.up.slice(0, side).map(({ name }) => name));
  const hasSplit = () => sim.up.every(({ engine }) => engine.memberCount === side);
  expect(sim.until(hasSplit, 300_000)).toBeLessThan(300_000);
  expect([...confirmed]).toEqual([]);
});
