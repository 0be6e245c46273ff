// Seeded trials: three senders and four workers, one of which also sends, under random faults.
import { expect, test } from 'vitest';
import { Prng } from '../../../src/core/util/prng.ts';
import { LONG, LONG_SWEEP } from '../../helpers/long.ts';
import { seedsTo, sweep } from '../../helpers/sweep.ts';
import { startWorld, upTo } from './world.ts';

const SLOTS = { w0: 1, w1: 2, w2: 4, both: 3 };
const SENDERS = ['s0', 's1', 'both'];
const NAMES = [...new Set([...SENDERS, ...Object.keys(SLOTS)])];
/** Neither of these may repeat or fail a job. */
const HARMLESS = ['deploy', 'block'];
/** A `cut` is a deploy whose deadline ends jobs. It may repeat them, but not fail them. */
const ORDERLY = [...HARMLESS, 'cut'];
const ALL = [...ORDERLY, 'kill', 'crash', 'pause', 'partition'];
const ENDING = ['kill', 'crash', 'deploy', 'cut'];
/** How long after a fault its members may still take each other for dead, ms. */
const HEALING_MS = 5000;

async function trial(seed: number, kinds: string[], longMs = 2500) {
  const { sim, runs, work, submit, delay } = startWorld(NAMES, { seed, network: { loss: 0.01 } });
  const prng = new Prng(seed);
  const below = (limit: number): number => Math.floor(prng.unit() * limit);
  const pick = (list) => list[below(list.length)];
  const workers = new Map(Object.entries(SLOTS).map(([name, slots]) => [name, work(name, slots)]));
  const [calls, faults, down] = [[], [], new Set()];

  const send = (sender: string): void => {
    const controller = below(10) === 0 ? new AbortController() : undefined;
    const call = { sender, life: sim.node(sender).life, atMs: sim.nowMs, controller, outcome: undefined };
    const key = calls.push(call) - 1;
    submit(sender, key, pick([0, 0, 5, 50, 300, 300, below(8) ? 2500 : longMs]), { signal: controller?.signal }).then(
      (result) => (call.outcome = result === key ? 'done' : 'a wrong result'),
      (error) => (call.outcome = error.code),
    );
    if (controller) void delay('clock', below(500)).then(() => controller.abort());
  };
  const strike = async (kind: string, name: string): Promise<void> => {
    const ms = 100 + below(6000);
    const fault = { kind, name, fromMs: sim.nowMs, toMs: Number.POSITIVE_INFINITY };
    faults.push(fault);
    down.add(name);
    const heal = kind === 'partition' ? sim.partition([name]) : undefined;
    if (kind === 'pause' || kind === 'block') sim[kind](name, ms);
    if (kind === 'kill' || kind === 'crash') sim.crash(name, { closeSockets: kind === 'kill' });
    if (kind === 'deploy') await sim.cluster(name).shutdown({ close: workers.get(name) ?? [] });
    if (kind === 'cut') await sim.cluster(name).shutdown({ timeoutMs: 100 });
    await delay('clock', ms);
    heal?.();
    if (ENDING.includes(kind)) {
      sim.restart(name);
      if (name in SLOTS) workers.set(name, work(name, SLOTS[name]));
    }
    fault.toMs = sim.nowMs;
    down.delete(name);
  };

  const strikes = [];
  for (const step of upTo(120)) {
    const sender = pick(SENDERS);
    if (!down.has(sender)) for (const _ of upTo(pick([1, 1, 1, 2, 15]))) send(sender);
    const name = pick(NAMES);
    if (step % 6 === 3 && !down.has(name) && down.size < 3) strikes.push(strike(pick(kinds), name));
    await sim.runAsync(below(500));
  }
  await sim.untilAsync(Promise.all(strikes), 60_000);
  const isOpen = ({ sender, life, outcome }) => outcome === undefined && sim.node(sender).life === life;
  await sim.untilAsync(() => !calls.some(isOpen), 300_000);

  // Without further faults, each sender can fill every slot.
  sim.network.options.loss = 0;
  await sim.untilAsync(() => sim.isConverged(), 60_000);
  await sim.runAsync(6000 + longMs);
  const faulty = runs.splice(0);
  for (const sender of SENDERS) await sim.untilAsync(Promise.all(upTo(10).map((i) => submit(sender, i, 1000))), 1900);
  await sim.untilAsync(Promise.all([...workers.values()].map((worker) => worker.close())), 1000);
  return { runs: faulty, calls, faults };
}

function check({ runs, calls, faults }): void {
  const hasFault = (names, fromMs, toMs, kinds) =>
    faults.some(
      (one) => kinds(one.kind) && names.includes(one.name) && one.fromMs <= toMs && one.toMs + HEALING_MS >= fromMs,
    );
  const isHarmful = (kind: string): boolean => !HARMLESS.includes(kind);
  expect(runs.filter(({ worker, running }) => running > SLOTS[worker])).toEqual([]);
  for (const [key, { sender, atMs, controller, outcome }] of calls.entries()) {
    const own = runs.filter((run) => run.key === key).sort((a, b) => a.attempt - b.attempt);
    const about = JSON.stringify({ key, sender, outcome, own, faults });
    if (outcome === 'done') expect(own.filter(({ endMs }) => endMs !== undefined).length, about).toBeGreaterThan(0);
    else if (outcome === 'ERR_ABORTED') expect(controller.signal.aborted, about).toBe(true);
    else if (outcome === 'ERR_CLUSTER_STOPPED')
      expect(
        hasFault([sender], atMs, Infinity, (kind) => kind === 'deploy' || kind === 'cut'),
        about,
      ).toBe(true);
    else {
      expect([undefined, 'ERR_NO_WORKER', 'ERR_OUTCOME_UNKNOWN'], about).toContain(outcome);
      const isDisorderly = (kind: string): boolean => !ORDERLY.includes(kind);
      expect(hasFault(outcome ? NAMES : [sender], atMs, Infinity, isDisorderly), about).toBe(true);
    }
    for (const [i, run] of own.entries()) {
      const shutdowns = faults.filter(({ kind }) => kind === 'cut' || kind === 'deploy').length;
      expect(run.attempt, about).toBeLessThanOrEqual(3 + shutdowns);
      if (i === 0) continue;
      const before = own[i - 1];
      expect([run.id, run.attempt > before.attempt], about).toEqual([before.id, true]);
      expect(hasFault([sender, before.worker], Math.min(before.atMs, run.atMs), run.atMs, isHarmful), about).toBe(true);
      // The obsolete attempt is aborted, unless it has ended before its sender could reach it.
      const wasReachable =
        before.endMs !== undefined && !hasFault([sender, before.worker], before.endMs, before.endMs, Boolean);
      const hasSenderEnded = hasFault([sender], run.atMs, before.endMs, (kind) => ENDING.includes(kind));
      if (before.endMs === undefined || (wasReachable && before.endMs > run.atMs && !hasSenderEnded))
        expect(before.signal.aborted, about).toBe(true);
    }
  }
}

test.each(seedsTo(sweep(6, 300)))(
  'under faults, every job settles, keeps to the slots and repeats only for a reason (seed %i)',
  LONG_SWEEP,
  async (seed) => check(await trial(seed, ALL, seed % 2 ? 2500 : 20_000)),
);

test.each(seedsTo(sweep(3, 100)))('deploys and blocked threads repeat no job (seed %i)', LONG_SWEEP, async (seed) => {
  const history = await trial(seed, HARMLESS);
  check(history);
  expect(history.runs.filter(({ attempt }) => attempt > 1)).toEqual([]);
});

test.each(seedsTo(sweep(2, 100)))('deploys that cut jobs off reject none (seed %i)', LONG_SWEEP, async (seed) => {
  const history = await trial(seed, ORDERLY, 20_000);
  check(history);
  expect(history.calls.filter(({ outcome }) => outcome === 'ERR_OUTCOME_UNKNOWN')).toEqual([]);
});

test('a seed replays its trial, which has repeated jobs', LONG, async () => {
  const [first, second] = [await trial(1, ALL), await trial(1, ALL)].map(({ runs }) => JSON.stringify(runs));
  expect(second).toBe(first);
  expect(first).toContain('"attempt":2');
});
