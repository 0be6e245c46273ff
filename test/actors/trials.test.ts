// @module-tag slow
// `make sim-swarm SEEDS=2000 ARGS=--actors` runs the long sweep.
import { expect, test } from 'vitest';
import { checkActorLedger } from '../../src/sim/chaos/actors/check-ledger.ts';
import { OPENING_CENTS } from '../../src/sim/chaos/actors/ledger.ts';
import { runActorTrial } from '../../src/sim/trial/actor-trial.ts';
import { SWEEP, seedsTo, sweep } from '../helpers/sweep.ts';

test.each([...seedsTo(sweep(2, 16)), 384])(
  'money is kept, and calls work again after faults (seed %i)',
  SWEEP,
  async (seed) => {
    expect((await runActorTrial(seed)).problem).toBeUndefined();
  },
);

const FAULTS = { type: 'faults', pairs: [1], hosts: [] };
const [OVER, SETTLED, HEALED] = ['over', 'settled', 'healed'].map((type) => ({ type }));
const BEGAN = { type: 'began', id: 'x' };
const ended = (pair, code) => ({ type: 'ended', id: 'x', host: 'a', pair, isReservation: true, code });
const audit = (spent, transfers) => ({
  type: 'audit',
  wallets: [{ cents: OPENING_CENTS - spent, transfers: [] }],
  shops: [{ cents: OPENING_CENTS + transfers.length, transfers }],
});

test.each([
  ['a failure after the shards have settled', 'unhealed', [OVER, SETTLED, BEGAN, ended(1, 'ERR_STORE_FAILED')]],
  ['a failure 5 s after the faults', 'unhealed', [OVER, BEGAN, HEALED, ended(1, 'ERR_STORE_FAILED')]],
  ['a failure of other keys', 'untouched', [BEGAN, ended(0, 'ERR_STORE_FAILED')]],
  ['a credit without a debit', 'grown', [audit(0, ['x'])]],
  ['a debit without a credit', 'shrunk', [audit(1, [])]],
  ['an acknowledged payment that is missing', 'lost', [BEGAN, ended(0, undefined), audit(0, [])]],
  ['a failed payment that was made', 'refused', [BEGAN, ended(1, 'ERR_STORE_FAILED'), audit(1, ['x'])]],
])('the checker finds %s', (_, invariant, entries) => {
  expect(() => checkActorLedger([FAULTS, ...entries])).toThrow(`${invariant}:`);
});
