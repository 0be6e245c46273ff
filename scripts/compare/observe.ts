// The process in which one build runs its cases. It gets a Job from main.ts, and answers with the Runs.
import { once } from 'node:events';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { CASES } from './cases.ts';
import type { Costs, Runs } from './costs.ts';
import { type Case, type Library, World } from './world.ts';

export interface Job {
  readonly build: string;
  readonly names: readonly string[];
  readonly seeds: readonly number[];
}

async function usedMB(): Promise<number> {
  await nextTurn();
  // The second collection waits until the first has freed its buffers.
  for (const _ of [1, 2]) (gc as NodeJS.GCFunction)();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return (heapUsed + arrayBuffers) / 1e6;
}

async function observe(library: Library, { run }: Case, seed: number): Promise<Costs> {
  const beforeMB = await usedMB();
  const world = new World(library, seed);
  const onError = (error: unknown): void => {
    if (world.nowMs < 0) throw error;
    world.count(`unhandled: ${(error as { readonly code?: string } | undefined)?.code ?? error}`);
  };
  process.on('unhandledRejection', onError);
  await run(world).catch(onError);
  world.finish();
  world.worst('MB: memory', (await usedMB()) - beforeMB);
  const costs = { ...world.costs };
  // A call that never settles would keep this simulation running beside the next.
  for (const { name } of world.sim.up) world.crash(name, false);
  await nextTurn();
  process.off('unhandledRejection', onError);
  return costs;
}

const [{ build, names, seeds }] = (await once(process, 'message')) as [Job];
const load = (file: string): Promise<object> => import(pathToFileURL(join(build, 'dist/esm', file)).href);
const library = { ...(await load('sim.js')), ...(await load('actors.js')) } as Library;
const runs: Runs = {};
for (const one of CASES.filter(({ name }) => names.includes(name))) {
  const costs: Costs[] = [];
  for (const seed of seeds) costs.push(await observe(library, one, seed));
  runs[one.name] = costs;
}
process.send?.(runs, () => process.exit());
