// `make services`: processes of three services on this machine, and callers that know only the names of the
// services. Instances crash, drain, are replaced and come back. At the end it compares what happened with the
// predictions; the exit code is 0 when they were right.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Cluster } from 'hearsay';

const SERVICES = ['web', 'api', 'db'];
const INSTANCES = 3;
const CALLS_PER_SECOND = 100;
/** Starting processes takes longer on a busy machine. */
const START_MS = 60_000;

const cluster = await Cluster.start({ name: 'caller', bind: '127.0.0.1:0' });
const registry = cluster.registry();
const processes = new Map();
const began = performance.now();
const say = (text) => console.log(`${((performance.now() - began) / 1000).toFixed(1).padStart(5)} s  ${text}`);

function start(service, name) {
  const file = fileURLToPath(new URL('instance.mjs', import.meta.url));
  const child = spawn(process.execPath, [file, service, name, cluster.self.address], { stdio: 'inherit' });
  processes.set(name, child);
  return child;
}

/**
 * Resolves when the callers see an instance of this member, or no longer see one. Returns how many ms it
 * took.
 */
async function until(service, member, isThere) {
  const from = performance.now();
  const signal = AbortSignal.timeout(START_MS);
  for await (const { all } of registry.watch(service, { signal }))
    if (all.some((instance) => instance.member === member) === isThere) return Math.round(performance.now() - from);
  throw new Error(`${member} was ${isThere ? 'out of rotation' : 'in rotation'} for ${START_MS / 1000} s`);
}

// The callers. They call each service again and again, and try a second instance when the first does not
// answer.

const count = { calls: 0, retried: 0, failed: 0 };
const upstreams = SERVICES.map((service) => registry.upstream(service));
const stopCalls = new AbortController();

async function call(api, tries) {
  const one = api.pick();
  try {
    const response = await fetch(one.url('/'), { signal: AbortSignal.timeout(5000) });
    await response.text();
    one.ok();
  } catch {
    one.failed();
    if (tries === 1) count.failed++;
    else {
      count.retried++;
      await call(api, tries - 1);
    }
  }
}

async function callForEver() {
  const calls = new Set();
  while (!stopCalls.signal.aborted) {
    const one = call(upstreams[count.calls++ % upstreams.length], 2).finally(() => calls.delete(one));
    calls.add(one);
    await sleep(1000 / CALLS_PER_SECOND);
  }
  await Promise.all(calls);
}

// The events, and the prediction for each.

const results = [];
const expectAtMost = (what, limit, unit, measured) => results.push({ what, limit, unit, measured });

try {
  // One after the other: members that starve each other at their start get more time to answer afterwards.
  for (const service of SERVICES) {
    for (let i = 1; i <= INSTANCES; i++) {
      start(service, `${service}-${i}`);
      await until(service, `${service}-${i}`, true);
    }
  }
  say(`${SERVICES.length * INSTANCES} processes run ${SERVICES.join(', ')}; ${CALLS_PER_SECOND} calls a second begin`);
  const calling = callForEver();
  await sleep(1000);

  processes.get('web-1').kill('SIGKILL');
  const offeredMs = await until('web', 'web-1', false);
  say(`web-1 was killed, and left the rotation after ${offeredMs} ms`);
  expectAtMost('a crashed instance stays in rotation', 1000, ' ms', offeredMs);

  const before = count.retried;
  processes.get('api-1').kill('SIGTERM');
  await once(processes.get('api-1'), 'exit');
  say('api-1 drained, and has ended');
  for (let i = 1; i <= INSTANCES; i++) {
    start('db', `db-${i}-new`);
    await until('db', `db-${i}-new`, true);
    processes.get(`db-${i}`).kill('SIGTERM');
    await once(processes.get(`db-${i}`), 'exit');
    say(`db-${i} was replaced`);
  }
  expectAtMost('calls that met a draining or replaced instance', 0, '', count.retried - before);

  start('web', 'web-1');
  await until('web', 'web-1', true);
  say('web-1 is back, at another port');
  await sleep(1000);
  stopCalls.abort();
  await calling;
  expectAtMost('calls that failed after the second try', 0, '', count.failed);
} finally {
  for (const child of processes.values()) child.kill('SIGKILL');
  await cluster.leave();
}

console.log(`\n${count.calls} calls, ${count.retried} of them with a second try\n`);
for (const { what, limit, unit, measured } of results) {
  const isRight = measured <= limit;
  if (!isRight) process.exitCode = 1;
  const verdict = isRight ? 'as predicted' : 'WRONG       ';
  console.log(`${verdict}  ${what}: at most ${limit}${unit}, was ${measured}${unit}`);
}
