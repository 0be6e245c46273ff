/**
 * How fast the failure of a member is detected while members invent others that do not exist.
 *
 *   node bench/sim/made-up.mjs [--nodes 12] [--made-up 0,6000,39000] [--profile lan] [--runs 5]
 *
 * Needs `make build`.
 *
 * For ten seconds the members hear of invented ones. Then a real member fails. Everything happens
 * in virtual time.
 */
import { parseArgs } from 'node:util';
import { methodLine } from '../../scripts/markers.mjs';
import type { ProfileName } from '../../src/protocol/base/config.ts';
import { Simulation } from '../../src/sim/index.ts';
import { madeUpMembers } from '../../src/sim/trial/lies.ts';
import { STATUS } from '../../src/wire/constants.ts';
import { quantile } from '../harness.ts';

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '12' },
    'made-up': { type: 'string', default: '0,6000,39000' },
    profile: { type: 'string', default: 'lan' },
    runs: { type: 'string', default: '5' },
  },
});
const nodes = Number(values.nodes);
const runs = Number(values.runs);
const PER_DATAGRAM = 100;
const FLOOD_MS = 10_000;
const LIMIT_MS = 300_000;

/**
 * Time from the failure until the first and the last of the others had declared the member dead, s; Infinity
 * when this exceeds LIMIT_MS.
 */
function measure(seed: number, madeUp: number): { first: number; last: number } {
  const simulation = new Simulation({ seed, profile: values.profile as ProfileName, history: 0 });
  simulation.addNodes(nodes);
  simulation.joinAll();
  simulation.run(60_000);
  for (let told = 0; told < madeUp; told += PER_DATAGRAM) {
    const name = `n${(told / PER_DATAGRAM) % nodes}`;
    const liar = simulation.node(`n${(told / PER_DATAGRAM + 1) % nodes}`).address;
    const bytes = madeUpMembers(told, PER_DATAGRAM, values.profile === 'fast');
    simulation.act(name, (engine, now) => engine.handlePacket(now, liar, bytes));
    simulation.run((FLOOD_MS * PER_DATAGRAM) / madeUp);
  }
  simulation.crash('n5');
  const fromMs = simulation.nowMs;
  const knowing = (): number => simulation.up.filter((node) => node.member('n5')?.status === STATUS.dead).length;
  const times = { first: Number.POSITIVE_INFINITY, last: Number.POSITIVE_INFINITY };
  while (simulation.nowMs < fromMs + LIMIT_MS && times.last === Number.POSITIVE_INFINITY) {
    simulation.run(50);
    const count = knowing();
    const seconds = (simulation.nowMs - fromMs) / 1000;
    if (count > 0) times.first = Math.min(times.first, seconds);
    if (count === nodes - 1) times.last = seconds;
  }
  return times;
}

const shown = (seconds: number): string =>
  seconds === Number.POSITIVE_INFINITY ? `not in ${LIMIT_MS / 1000} s` : `${seconds.toFixed(1)} s`;
const median = (list: readonly number[]): number => quantile(list, 0.5);
const rows = values['made-up'].split(',').map((madeUp) => {
  const times = Array.from({ length: runs }, (_, i) => measure(i + 1, Number(madeUp)));
  const cells = [
    median(times.map(({ first }) => first)),
    median(times.map(({ last }) => last)),
    Math.max(...times.map(({ last }) => last)),
  ].map(shown);
  console.log(
    `${madeUp} made-up members: first knew after ${cells[0]}, last after ${cells[1]}, in the worst run ${cells[2]}`,
  );
  return `| ${Number(madeUp).toLocaleString('en-US')} | ${cells.join(' | ')} |`;
});
console.log(
  [
    '| made-up members | the first member knew after | the last one after | the last one in the worst run |',
    '|---:|---:|---:|---:|',
    ...rows,
    '',
    `${nodes} members, profile ${values.profile}, medians of ${runs} runs in virtual time. ${methodLine('node bench/sim/made-up.mjs')}`,
  ].join('\n'),
);
