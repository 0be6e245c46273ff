// `make sim-swarm SEEDS=2000 ARGS=--shards` runs the long sweep.
import { expect, test } from 'vitest';
import { SWEEP, seedsTo, sweep } from '../../helpers/sweep.ts';
import { runShardTrial } from '../../trials/shard-trial.ts';
import { checkLedger } from '../../trials/shards/check-ledger.ts';
import type { LedgerEntry } from '../../trials/shards/ledger.ts';

// Guarantee shard-6
test.each(seedsTo(sweep(2, 16)))('no acknowledged write is lost without cause (seed %i)', SWEEP, async (seed) => {
  expect((await runShardTrial(seed)).problem).toBeUndefined();
});

const wrote = (host: string, write: string): LedgerEntry[] => [
  { type: 'gain', host, id: 0, writes: [] },
  { type: 'ran', host, id: 0, write },
  { type: 'acknowledged', write },
];
const lossOf = (write: string): LedgerEntry => ({ type: 'loss', id: 0, reason: 'conflict', writes: [write] });
const SPLIT: LedgerEntry = { type: 'split' };

test.each<[string, string, LedgerEntry[], string[]]>([
  ['a loss when another host was killed', 'lost', [{ type: 'killed', host: 'b' }], []],
  ['a conflict that is not reported', 'lost', [SPLIT, ...wrote('b', 'new')], ['old']],
  ['a loss to a copy that has answered nothing', 'discarded', [SPLIT, lossOf('old')], []],
  ['a conflict that the empty copy wins', 'lineage', [SPLIT, ...wrote('b', 'new'), lossOf('old')], ['new']],
  ['an answer of a former owner', 'stale', [...wrote('b', 'new'), { type: 'ran', host: 'a', id: 0, write: 'x' }], []],
])('the checker finds %s', (_, invariant, events, writes) => {
  const ledger: LedgerEntry[] = [
    ...wrote('a', 'old'),
    { type: 'settled', writes: ['old'] },
    ...events,
    { type: 'settled', writes },
  ];
  expect(() => checkLedger(ledger, { options: {}, hasMerge: false, callbackMs: 0, writeMs: 1 })).toThrow(
    `${invariant}:`,
  );
});
