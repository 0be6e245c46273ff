// What a user's program gets: each contender is a fresh process on real sockets, with listeners on.
import { execFileSync } from 'node:child_process';
import { resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { buildSync } from 'esbuild';
import { median } from '../statistics.ts';
import { Contender } from './contender.ts';
import { Feeder } from './feeder.ts';

const MEMBERS = 10_000;
const UPDATES = 30_000;
const MESSAGES = 10_000;
const LOOKUPS = 300;
/** Background work of a phase, such as compiling, has this long to end before the phase is charged, ms. */
const SETTLE_MS = 300;
const EMPTY_THREAD = `import { Worker } from 'node:worker_threads';
  new Worker('', { eval: true, execArgv: [] }).on('online', () => console.log(0));`;

const FIGURES = {
  joinMs: ['join 10,000 members, with all events and `members()`', 'ms'],
  joinCpuMs: ['the same, CPU of all threads', 'ms'],
  plainJoinMs: ['the same with an uncompressed list, time', 'ms'],
  memoryMb: ['memory for these members', 'MB'],
  updateUs: ['a membership update that the program hears, CPU', 'µs'],
  messageUs: ['a message of 100 bytes that the program gets, CPU', 'µs'],
} as const;

type Round = Record<keyof typeof FIGURES, number>;

/** Runs the contenders in turns and returns the medians as Markdown. */
export async function measurePrograms(rounds: number): Promise<string> {
  const hearsay = [process.execPath, buildProgram('member')];
  const memberlist = buildPeer();
  const [ours, theirs]: [Round[], Round[]] = [[], []];
  const alone: Record<'start' | 'empty' | 'thread', number[]> = { start: [], empty: [], thread: [] };
  for (let i = 0; i < rounds; i++) {
    ours.push({ ...(await round(hearsay)), plainJoinMs: await plainJoinMs(hearsay) });
    if (memberlist) theirs.push({ ...(await round([memberlist])), plainJoinMs: await plainJoinMs([memberlist]) });
    alone.start.push(await startMs(hearsay));
    alone.empty.push(await startMs([process.execPath, '--input-type=module', '-e', 'console.log(0)']));
    alone.thread.push(await startMs([process.execPath, '--input-type=module', '-e', EMPTY_THREAD]));
  }
  const rows = (Object.keys(FIGURES) as (keyof Round)[]).map((key) => {
    const [name, unit] = FIGURES[key];
    const [a, b] = [ours, theirs].map((all) => median(all.map((one) => one[key]))) as [number, number];
    return `| ${name} | ${show(a, unit)} | ${show(b, unit)} | ${show(a / b, 'x')} |`;
  });
  return [
    '| a program, through the public API | hearsay | memberlist | ratio |',
    '|---|---:|---:|---:|',
    ...rows,
    '',
    `Import and \`Cluster.start()\` take ${show(median(alone.start) - median(alone.empty), 'ms')} on top of the ${show(median(alone.empty), 'ms')} of an empty Node process; an empty worker thread takes ${show(median(alone.thread) - median(alone.empty), 'ms')}.`,
  ].join('\n');
}

export function round(
  command: readonly string[],
  members = MEMBERS,
  updates = UPDATES,
  messages = MESSAGES,
): Promise<Omit<Round, 'plainJoinMs'>> {
  return withCluster(command, members, async (contender, feeder, port, seed) => {
    await pause(SETTLE_MS);
    const [cpuMs, residentMb] = [contender.cpuMs, contender.residentMb];
    const joinMs = await contender.ask(`join ${seed} ${members}`);
    await pause(SETTLE_MS);
    const join = { joinMs, joinCpuMs: contender.cpuMs - cpuMs, memoryMb: contender.residentMb - residentMb };
    const usEach = async (counter: string, packets: readonly Uint8Array[], atOnce?: number): Promise<number> => {
      const beforeMs = contender.cpuMs;
      await feeder.send(port, packets, atOnce);
      await pause(SETTLE_MS);
      return ((contender.cpuMs - beforeMs) * 1000) / (await contender.ask(counter));
    };
    const updateUs = await usEach('updates', feeder.updates(updates, 10));
    return { ...join, updateUs, messageUs: await usEach('messages', feeder.messages(messages, 100), 20) };
  });
}

function plainJoinMs(command: readonly string[]): Promise<number> {
  const join = (contender: Contender, _: Feeder, __: number, seed: string): Promise<number> =>
    pause(SETTLE_MS).then(() => contender.ask(`join ${seed} ${MEMBERS}`));
  return withCluster(command, MEMBERS, join, false);
}

export function lookupUs(command: readonly string[], members: number): Promise<number> {
  return withCluster(command, members, async (contender, feeder, port, seed) => {
    await contender.ask(`join ${seed} ${members}`);
    await contender.ask('lookups');
    await feeder.send(port, feeder.updates(LOOKUPS, 1), 1);
    return contender.ask('lookups');
  });
}

async function withCluster<T>(
  command: readonly string[],
  members: number,
  run: (contender: Contender, feeder: Feeder, port: number, seed: string) => Promise<T>,
  isCompressed = true,
): Promise<T> {
  const feeder = new Feeder(members);
  const seed = await feeder.listen(isCompressed);
  const contender = new Contender(command);
  try {
    return await run(contender, feeder, await contender.ask(), seed);
  } finally {
    feeder.close();
    await contender.end();
  }
}

/** From the spawn to the first line. */
async function startMs(command: readonly string[]): Promise<number> {
  const began = performance.now();
  const contender = new Contender(command);
  await contender.ask();
  const ms = performance.now() - began;
  await contender.end();
  return ms;
}

/** Removes the types. The file stays inside the package, so it imports dist/ by the package's name. */
export function buildProgram(name: string): string {
  const outfile = `out/bench/program-${name}.mjs`;
  buildSync({ entryPoints: [`bench/program/${name}.ts`], outfile, format: 'esm' });
  return outfile;
}

/** '' when it cannot be built. */
export function buildPeer(): string {
  const binary = resolve('out/bench/program-memberlist');
  try {
    execFileSync('go', ['build', '-o', binary, './program'], { cwd: 'bench/drivers/memberlist-pool', stdio: 'pipe' });
    return binary;
  } catch (error) {
    process.stderr.write(`SKIPPED the memberlist column: ${(error as Error).message}\n`);
    return '';
  }
}

export function show(value: number, unit: string): string {
  if (Number.isNaN(value)) return 'not run';
  return `${value >= 10 ? Math.round(value) : value.toPrecision(2)}${unit === 'x' ? '' : ' '}${unit}`;
}
