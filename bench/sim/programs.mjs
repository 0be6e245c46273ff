// The cost of a test with programs on simulated nodes: a virtual minute of 50 nodes, each with a program that
// uses a Cluster.
//
//   node bench/sim/programs.mjs [--nodes 50] [--seconds 60]     needs `make build`
//
// It measures processor time, because a simulation never waits. The result is the median of three runs.
import { mock } from 'node:test';
import { parseArgs } from 'node:util';
import { Simulation } from 'hearsay/sim';
import { methodLine } from '../../scripts/markers.mjs';

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '50' },
    seconds: { type: 'string', default: '60' },
  },
});
const nodes = Number(values.nodes);
const seconds = Number(values.seconds);
const RUNS = 3;

/** The programs, by their names in the table. `every` calls a function in each second of virtual time. */
const PROGRAMS = {
  'hears of members and messages': () => {},
  'sends a message to its neighbour each second': (cluster, i, every) =>
    every(() => cluster.send(`n${(i + 1) % nodes}`, 'how are you?')),
  'broadcasts to all once in the minute': (cluster, i, every) =>
    every((second) => (second === i % seconds ? cluster.broadcast(`${i} is here`) : undefined)),
  'writes to a map of all every ten seconds': (cluster, i, every) => {
    const map = cluster.map('load');
    every((second) => (second % 10 === i % 10 ? map.own.set('second', String(second)) : undefined));
  },
};

const cpuMs = () => {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
};

async function measure(program) {
  mock.timers.enable({ apis: ['setInterval'] });
  const sim = new Simulation({ seed: 1, tick: (ms) => mock.timers.tick(ms) });
  const clusters = sim.addNodes(nodes).map(({ name }) => sim.cluster(name));
  let heard = 0;
  const timers = clusters.map((cluster, i) => {
    for (const event of ['join', 'dead', 'message']) cluster.on(event, () => heard++);
    const own = [];
    program(cluster, i, (run) => {
      let second = 0;
      own.push(setInterval(() => run(second++), 1000));
    });
    return own;
  });
  sim.joinAll();
  const steps = sim.steps;
  const began = cpuMs();
  await sim.runAsync(seconds * 1000);
  const result = { ms: cpuMs() - began, steps: sim.steps - steps, heard };
  for (const timer of timers.flat()) clearInterval(timer);
  mock.timers.reset();
  return result;
}

const rows = [];
for (const [name, program] of Object.entries(PROGRAMS)) {
  const runs = [];
  for (let i = 0; i < RUNS; i++) runs.push(await measure(program));
  const { ms, steps, heard } = runs.sort((a, b) => a.ms - b.ms)[RUNS >> 1];
  const row = [name, `${(ms / 1000).toFixed(2)} s`, steps.toLocaleString('en-US'), heard.toLocaleString('en-US')];
  console.log(row.join(', '));
  rows.push(`| ${row.join(' | ')} |`);
}
console.log([
  `| each of ${nodes} programs, for ${seconds} s of virtual time | processor time | steps | events heard |`,
  '|---|---:|---:|---:|',
  ...rows,
  '',
  `One thread, seed 1, fake timers driven by the simulation, median of ${RUNS}. ${methodLine('node bench/sim/programs.mjs')}`,
].join('\n'));
