// `make sim-diff BASE=<commit>`: runs the same seeds of each kind of trial on that commit and on the working tree, and
// lists those whose events or packets differ. A refactoring leaves none. Exits with 1 when there are any.
import { ROOT } from '../release/build.ts';
import { kindsOf, loadTrials, readSweep } from './trials.ts';

const sweep = readSweep();
const [theirs, ours] = [await loadTrials(sweep.base), await loadTrials(ROOT)];
for (const kind of kindsOf(theirs, sweep)) {
  const different: number[] = [];
  for (const seed of sweep.seeds) {
    const [before, after] = [await theirs[kind](seed), await ours[kind](seed)];
    if (before.digest !== after.digest || before.packetDigest !== after.packetDigest) different.push(seed);
  }
  console.log(`${kind}: ${different.length} of ${sweep.seeds.length} seeds differ ${different.join(' ')}`.trim());
  if (different.length > 0) process.exitCode = 1;
}
