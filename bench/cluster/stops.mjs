// How often live members are declared dead because their process gets little processor time: the table of
// docs/internals/fast-detection.md.
//
//   node bench/cluster/stops.mjs [--profile fast] [--members 50] [--minutes 60] [--slow 10] [--stopped 2]
//
// Needs dist/ (`make build`), Linux and root.
//
// The members are real processes on loopback, with one cluster per profile at the same time. `slow` of them
// may use at most a tenth of a processor each (a control group, as for containers). `stopped` others are
// stopped for a second per minute. One more member in this process counts the verdicts. For each one it
// prints how long that process had stood still, because a busy machine also stops members.
import { fork } from 'node:child_process';
import { existsSync, mkdirSync, rmdirSync, writeFileSync } from 'node:fs';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Cluster } from 'hearsay';
import { methodLine } from '../../scripts/markers.mjs';

const { values } = parseArgs({
  options: {
    profile: { type: 'string', default: 'fast,lan' },
    members: { type: 'string', default: '50' },
    minutes: { type: 'string', default: '60' },
    slow: { type: 'string', default: '10' },
    stopped: { type: 'string', default: '2' },
    member: { type: 'string' },
    seed: { type: 'string' },
  },
});
const PERIOD_US = 100_000;
const SHARE = 0.1;
const STOP_MS = 1000;
const MINUTE_MS = 60_000;
/** A member reports the longest stop of the last one to two periods of this length. */
const STOPS_WINDOW_MS = 10_000;

if (values.member) {
  const { member: name, profile, seed } = values;
  const cluster = await Cluster.start({ name, profile, bind: '127.0.0.1:0', seeds: [seed] });
  process.on('disconnect', () => process.exit());
  const longestStop = watchStops();
  // Its own timers run first, so that a stop which has just ended is included.
  process.on('message', () => setTimeout(() => process.send({ longestStopMs: longestStop() }), 100));
  process.send({ isUp: true, name: cluster.name });
} else await main();

/** Returns a function that tells the longest recent stop of this process, in ms. */
function watchStops() {
  const now = monitorEventLoopDelay({ resolution: 50 });
  now.enable();
  let before = 0;
  setInterval(() => {
    before = now.max;
    now.reset();
  }, STOPS_WINDOW_MS).unref();
  return () => Math.round(Math.max(before, now.max) / 1e6);
}

/**
 * Limits a process to a tenth of a processor with a control group. Returns a function that removes the group
 * after the process has ended.
 */
function limit(pid) {
  const isV2 = existsSync('/sys/fs/cgroup/cgroup.controllers');
  const folder = isV2 ? `/sys/fs/cgroup/hearsay-${pid}` : `/sys/fs/cgroup/cpu/hearsay-${pid}`;
  mkdirSync(folder, { recursive: true });
  // The group gets its tenth of a processor at once, whatever else the machine does.
  if (isV2) {
    writeFileSync(`${folder}/cpu.max`, `${SHARE * PERIOD_US} ${PERIOD_US}`);
    writeFileSync(`${folder}/cpu.weight`, '10000');
  } else {
    writeFileSync(`${folder}/cpu.shares`, '100000');
    writeFileSync(`${folder}/cpu.cfs_period_us`, String(PERIOD_US));
    writeFileSync(`${folder}/cpu.cfs_quota_us`, String(SHARE * PERIOD_US));
  }
  writeFileSync(`${folder}/cgroup.procs`, String(pid));
  return () => rmdirSync(folder);
}

async function run(profile) {
  const [count, slow, stopped, minutes] = [values.members, values.slow, values.stopped, values.minutes].map(Number);
  const observer = await Cluster.start({ name: 'observer', profile, bind: '127.0.0.1:0' });
  const children = [];
  for (let i = 1; i < count; i++) {
    const child = fork(import.meta.filename, ['--member', `m${i}`, '--profile', profile, '--seed', observer.self.address]);
    await new Promise((resolve, reject) => child.once('message', resolve).once('exit', () => reject(new Error(`m${i} ended`))));
    children.push(child);
  }
  while (observer.members().length < count) await delay(100);
  const undo = children.slice(0, slow).map(({ pid }) => limit(pid));
  // The joins are over. From here on measure the running cluster.
  await delay(5000);
  const deaths = new Map();
  const beganAll = performance.now();
  const longestStop = watchStops();
  observer.on('dead', ({ name }) => {
    deaths.set(name, (deaths.get(name) ?? 0) + 1);
    const minute = ((performance.now() - beganAll) / MINUTE_MS).toFixed(2);
    const child = children[Number(name.slice(1)) - 1];
    child.once('message', ({ longestStopMs }) => {
      console.error(`${profile}: minute ${minute}: ${name} declared dead; it had stood still for ${longestStopMs} ms, the observer for ${longestStop()} ms`);
    });
    child.send('stops?');
  });
  for (let minute = 0; minute < minutes; minute++) {
    const began = performance.now();
    for (const child of children.slice(slow, slow + stopped)) {
      child.kill('SIGSTOP');
      await delay(STOP_MS);
      child.kill('SIGCONT');
      await delay(STOP_MS);
    }
    await delay(MINUTE_MS - (performance.now() - began));
  }
  const isWhole = observer.members().length === count;
  await observer.leave();
  await Promise.all(children.map((child) => new Promise((resolve) => child.once('exit', resolve).disconnect())));
  for (const remove of undo) remove();
  const of = (from, to) => Math.max(0, ...[...deaths].filter(([name]) => Number(name.slice(1)) > from && Number(name.slice(1)) <= to).map(([, times]) => times));
  return { slowest: of(0, slow), stopped: of(slow, slow + stopped), others: of(slow + stopped, count), isWhole };
}

async function main() {
  const rows = await Promise.all(
    values.profile.split(',').map(async (profile) => {
      const { slowest, stopped, others, isWhole } = await run(profile);
      return `| \`${profile}\` | ${stopped} | ${slowest} | ${others} | ${isWhole ? 'yes' : 'no'} |`;
    }),
  );
  const command = `node bench/cluster/stops.mjs --members ${values.members} --minutes ${values.minutes}`;
  const table = [
    '| declared dead, most times for one member | stopped for 1 s each minute | a tenth of a processor | all others | all there at the end |',
    '| --- | ---: | ---: | ---: | --- |',
    ...rows,
    '',
    `Each profile: ${values.members} members for ${values.minutes} minutes, ${values.slow} with a tenth of a processor, ${values.stopped} that are stopped. ${methodLine(command)}`,
  ];
  console.log(table.join('\n'));
}
