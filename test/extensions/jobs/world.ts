import { onTestFinished } from 'vitest';
import { jobs } from '../../../src/extensions/jobs/index.ts';
import { Simulation } from '../../../src/lab/sim/simulation.ts';

/**
 * Simulated members for the jobs `q`. A job is `{ key, ms }`: the default handler takes `ms` and returns `key`.
 * The member `clock` has no program but the timers of the test.
 */
export function startWorld(names: string[], simulation = {}) {
  const sim = new Simulation({ history: 0, ...simulation });
  for (const name of ['clock', ...names]) sim.addNode(name, { seeds: ['clock'] });
  sim.joinAll();
  sim.cluster('clock');
  // An unsettled job keeps virtual time running.
  onTestFinished(() => {
    for (const { name, isUp } of sim.nodes.values()) if (isUp) sim.crash(name);
  });
  const runs = [];
  const queue = (name: string) => jobs(sim.cluster(name), 'q');
  /** Waits on the clock of a member's process, so it stands still in a pause and never ends after a crash. */
  const delay = (name: string, ms: number) => new Promise((resolve) => sim.node(name).link.clock.after(ms, resolve));
  const work = (name: string, concurrency?: number) => {
    let running = 0;
    const handler = async ({ key, ms }, { id, attempt, signal }) => {
      const run = { key, id, attempt, signal, worker: name, atMs: sim.nowMs, running: ++running, endMs: undefined };
      runs.push(run);
      if (ms > 0) await delay(name, ms);
      running--;
      run.endMs = sim.nowMs;
      return key;
    };
    return queue(name).work(handler, { concurrency });
  };
  const submit = (name: string, key, ms = 0, options?) => queue(name).submit({ key, ms }, options);
  /** Resolves with the result or the error of each call. */
  const outcomes = (calls: Promise<unknown>[], limitMs = 120_000) =>
    sim.untilAsync(Promise.all(calls.map((call) => call.catch((error) => error))), limitMs);
  const untilRuns = (count: number) => sim.untilAsync(() => runs.length >= count, 60_000);
  return { sim, runs, queue, delay, work, submit, outcomes, untilRuns };
}

export const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i);
