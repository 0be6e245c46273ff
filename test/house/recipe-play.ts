// The four faults of docs/recipes.md, in the simulator.
import { Simulation } from 'hearsay/sim';

export const FAULTS = ['a deploy', 'kill -9', 'a pause', 'a dead machine'];
export const PAUSE_MS = 8000;
const STEP_MS = 100;

/** Three members that know each other. */
export function simulate() {
  const sim = new Simulation({ seed: 1 });
  const names = sim.addNodes(3).map(({ name }) => name);
  sim.joinAll();
  return { sim, clusters: names.map((name) => sim.cluster(name)) };
}

/**
 * Three processes run `open()`. Then the fault hits `victim()`, or a deploy replaces all three. From shortly before the
 * fault until well after it, `step(running, ms)` gets what `open()` returned for each process that runs, by name,
 * and the time since the fault.
 */
export async function play(fault: string, options: object, open, step, victim = () => 'n0') {
  const sim = new Simulation({ history: 0, ...options });
  const running = new Map();
  const start = async (name: string) => running.set(name, await open(sim.cluster(name), sim));
  const names = sim.addNodes(3).map(({ name }) => name);
  sim.joinAll();
  for (const name of names) await start(name);
  await sim.runAsync(5000);
  const faultMs = sim.nowMs + 1000;
  const runUntil = async (isDone: () => boolean) => {
    while (!isDone()) {
      step(running, Math.round(sim.nowMs - faultMs));
      await sim.runAsync(STEP_MS);
    }
  };
  const runFor = (ms: number, endMs = sim.nowMs + ms) => runUntil(() => sim.nowMs >= endMs);
  const during = async (promise: Promise<unknown>) => {
    let isDone = false;
    await Promise.all([promise.finally(() => (isDone = true)), runUntil(() => isDone)]);
  };
  await runFor(1000);
  const failed = victim();
  const opened = running.get(failed);
  if (fault === 'a deploy') {
    for (const name of names) {
      sim.addNode(`new-${name}`);
      await during(sim.cluster(`new-${name}`).join([name]));
      await during(start(`new-${name}`));
      const close = [() => running.get(name)?.close?.(), () => running.delete(name), sim.cluster(name)];
      await during(sim.cluster(name).shutdown({ close }));
    }
  } else if (fault === 'a pause') {
    running.delete(failed);
    sim.pause(failed, PAUSE_MS);
    await runFor(PAUSE_MS);
    running.set(failed, opened);
  } else {
    running.delete(failed);
    sim.crash(failed, { closeSockets: fault === 'kill -9' });
  }
  await runFor(6000);
  await sim.runAsync(2000);
  return running;
}
