// `make sim-swarm SEEDS=2000 ARGS=--actors` runs the long sweep.
import { expect, onTestFinished, test, vi } from 'vitest';
import { Prng } from '../../../src/core/util/prng.ts';
import { actors, CallRefused } from '../../../src/extensions/actors/index.ts';
import { Simulation } from '../../../src/lab/sim/simulation.ts';
import { LONG, LONG_SWEEP } from '../../helpers/long.ts';
import { seedsTo, sweep } from '../../helpers/sweep.ts';
import { runActorTrial } from '../../trials/actor-trial.ts';
import { checkAlarms } from '../../trials/actors/check-alarms.ts';
import { checkActorLedger } from '../../trials/actors/check-ledger.ts';
import { OPENING_CENTS } from '../../trials/actors/ledger.ts';
import { ActorProgram } from '../../trials/actors/program.ts';
import { ActorRun } from '../../trials/actors/run.ts';
import { SimulatedDatabase } from '../../trials/actors/simulated-database.ts';
import { SimulatedHostTestbed } from '../../trials/shards/simulated-testbed.ts';

// Guarantees actor-8 and actor-9
test.each([...seedsTo(sweep(2, 16)), 384])(
  'money and alarms are kept, and calls work again after faults (seed %i)',
  LONG_SWEEP,
  async (seed) => {
    expect((await runActorTrial(seed)).problem).toBeUndefined();
  },
);

test.each([
  ['silent death after a long pause ends as a fault with its pause allowance', 8000, false, 6000],
  ['crash after a long pause ends as a fault when all have seen it', 8000, true, 100],
  ['silent death without a pause ends as a fault at once', 0, false, 0],
])("a host's %s", LONG, async (_, pauseMs, closeSockets, faultMs) => {
  const simulation = new Simulation({ seed: 1, history: 0, shareKernels: false });
  const crash = simulation.crash.bind(simulation);
  vi.spyOn(simulation, 'crash').mockImplementation((name) => crash(name, { closeSockets }));
  onTestFinished(() => {
    for (const { name } of simulation.up) crash(name);
  });
  const database = new SimulatedDatabase(new Prng(1), 20);
  const testbed = new SimulatedHostTestbed(simulation, (cluster, port) => {
    const store = database.storeOf(cluster.name, port.sleep);
    return new ActorProgram(cluster, { options: { count: 24 }, payMs: 100 }, { ...port, store, actors, CallRefused });
  });
  const lastMs = {};
  const record = testbed.record.bind(testbed);
  vi.spyOn(testbed, 'record').mockImplementation((entry) => {
    lastMs[entry.type] = simulation.nowMs;
    record(entry);
  });
  const episodes = [[{ kind: 'pause', hosts: ['c'], ms: pauseMs }], [{ kind: 'kill', hosts: ['c'] }]];
  await new ActorRun(testbed, database).play(['a', 'b', 'c'], episodes);
  expect(lastMs.over - lastMs.killed).toBeCloseTo(faultMs);
});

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

const alarmAudit = (...changes) => ({
  type: 'alarmAudit',
  now: 9000,
  reminders: changes.map((change) => ({ id: 'x', setAt: 2000, at: 3000, failures: 0, runs: [3000], ...change })),
});

test.each([
  ['is not stored', 'lost', [{ type: 'alarmSet', id: 'x' }, alarmAudit()]],
  ['a failed call has set', 'refused', [{ type: 'alarmSet', id: 'x', code: 'ERR_STORE_FAILED' }, alarmAudit({})]],
  ['changes the state twice', 'twice', [alarmAudit({ runs: [3000, 3001] })]],
  ['runs although it was deleted', 'cancelled', [alarmAudit({ isCancelled: true })]],
  ['runs early', 'early', [alarmAudit({ runs: [2999] })]],
  ['is retried without a pause', 'early', [alarmAudit({ failures: 1 })]],
  ['is delayed without a fault', 'late', [alarmAudit({ runs: [4001] })]],
  ['never runs', 'missed', [alarmAudit({ runs: [] })]],
])('the checker finds an alarm that %s', (_, invariant, entries) => {
  expect(() => checkAlarms([{ type: 'healed', at: 1000 }, ...entries])).toThrow(`${invariant}:`);
});
