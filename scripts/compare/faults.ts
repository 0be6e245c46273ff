import type { World } from './world.ts';

const FAULTS: Readonly<Record<string, (world: World, name: string, seconds: number) => unknown>> = {
  none() {},
  kill: (world, name) => world.crash(name, true),
  die: (world, name) => world.crash(name, false),
  leave: (world, name) => end(world, name, 'leave'),
  shutdown: (world, name) => end(world, name, 'shutdown'),
  cut: (world, name, seconds) => world.after(1000 * seconds, world.sim.partition([name])),
  pause: (world, name) => world.sim.pause(name, 3000),
  block: (world, name) => world.sim.block(name, 3000),
  loss: (world, name) => world.after(10_000, world.sim.rule(world.library.lossAt([name], 0.1))),
  slow: (world, name) => world.after(10_000, world.sim.rule(world.library.slow([name], 100))),
};

/** Each fault alone, and the end of the same or of another process during or after a first fault. */
export const SCRIPTS: readonly string[] = [
  ...'none kill die leave shutdown cut3 cut15 pause block loss slow'.split(' ').map((fault) => `${fault}:b`),
  ...['cut3', 'pause'].flatMap((first) => ['kill', 'leave'].map((second) => `${first}:b ${second}:b+2500`)),
  ...['cut3', 'kill', 'die'].flatMap((first) => ['kill', 'leave'].map((second) => `${first}:b ${second}:c+2500`)),
];

function end(world: World, name: string, how: 'leave' | 'shutdown'): void {
  const cluster = world.sim.cluster(name);
  world.ended.add(name);
  void world.timed(`${how}()`, cluster, cluster[how]());
}

/** Plans a script of steps `fault:member`, each `+ms` later than `inMs` from now. A cut has its length in s: `cut3`. */
export function plan(world: World, script: string, inMs: number): void {
  for (const step of script.split(' ')) {
    const [, fault = '', seconds, name = '', ms = 0] = /^([a-z]+)([\d.]*):(\w+)(\+\d+)?$/.exec(step) ?? [];
    const run = FAULTS[fault];
    if (!run) throw new Error(`no such fault: ${step}`);
    world.after(inMs + Number(ms) + 50 * world.random.unit(), () => run(world, name, Number(seconds)));
  }
}
