// @module-tag long
// hearsay/jobs with workers in real processes. They end a job when this process says so, so nothing depends on time.
import { createRequire } from 'node:module';
import { Cluster } from 'hearsay';
import { jobs } from 'hearsay/jobs';
import { expect, onTestFinished, test } from 'vitest';
import { Folder } from '../../scripts/helpers/programs.mjs';

const WORKER = `
import { Cluster } from 'hearsay';
import { jobs } from 'hearsay/jobs';

const cluster = await Cluster.start({ name: process.argv[2], bind: '127.0.0.1:0', seeds: [process.argv[3]], profile: 'lan' });
const held = [];
cluster.answer(() => held.splice(0).map((release) => release()).length, { topic: 'release' });
jobs(cluster, 'q').work(async ({ key, isHeld }, { id, attempt }) => {
  console.log('ran', key, attempt, id);
  await new Promise((resolve) => (isHeld ? held.push(resolve) : setImmediate(resolve)));
  return { key, attempt, id, worker: cluster.name };
}, { concurrency: 2 });
cluster.shutdownOnSignals();
process.on('SIGTERM', () => setImmediate(console.log, 'closing'));
console.log('ready');
`;

async function start() {
  const folder = new Folder();
  onTestFinished(() => folder.end());
  folder.write('worker.mjs', WORKER);
  // Slow failure detection keeps a busy machine from looking like a fault.
  const cluster = await Cluster.start({ name: 'sender', bind: '127.0.0.1:0', profile: 'lan' });
  onTestFinished(() => cluster.stop());
  const startWorker = async (name: string) => {
    const program = folder.node(['worker.mjs', name, cluster.self.address]);
    await program.until('ready');
    return program;
  };
  const release = (name: string) => cluster.ask([name], '', { topic: 'release', timeoutMs: 60_000 });
  return { cluster, queue: jobs(cluster, 'q'), startWorker, release };
}

// Guarantee job-8
test('a rolling restart under load runs each job once', async () => {
  const { queue, startWorker, release } = await start();
  const programs = [await startWorker('w0')];
  const results = [];
  let [count, isSending] = [0, true];
  const submit = async (isHeld: boolean) => {
    const key = count++;
    results[key] = await queue.submit({ key, isHeld }, { attempts: 1 });
    return results[key];
  };
  for (const i of [0, 1, 2]) {
    const held = submit(true);
    await programs[i].until(`ran ${count - 1} 1`);
    isSending = true;
    const loops = Array.from({ length: 8 }, async () => {
      while (isSending) await submit(false);
    });
    programs.push(await startWorker(`w${i + 1}`));
    programs[i].signal('SIGTERM');
    await programs[i].until('closing');
    expect(await submit(false)).toMatchObject({ worker: `w${i + 1}` });
    await release(`w${i}`);
    expect(await held).toMatchObject({ worker: `w${i}` });
    expect(await programs[i].ended()).toBe(0);
    expect(programs[i].output).not.toContain('HEARSAY_SHUTDOWN');
    isSending = false;
    await Promise.all(loops);
  }
  programs[3].signal('SIGTERM');
  await programs[3].ended();
  const ran = programs.flatMap(({ output }) => output.match(/(?<=^ran )\d+/gm).map(Number));
  expect(ran.sort((a, b) => a - b)).toEqual(results.map(({ key }) => key));
  expect(ran).toHaveLength(count);
});

// Guarantee job-4
test('after kill -9, the running jobs start again on another worker, with their ids', async () => {
  const { queue, startWorker, release } = await start();
  const victim = await startWorker('victim');
  const calls = [0, 1, 2, 3].map((key) => queue.submit({ key, isHeld: key < 2 }));
  await victim.until('ran 1 1');
  const heir = await startWorker('heir');
  await Promise.all(calls.slice(2));
  victim.signal('SIGKILL');
  await heir.until('ran 1 2');
  await release('heir');
  const results = await Promise.all(calls);
  expect(results.map(({ worker, attempt }) => `${worker} ${attempt}`)).toEqual([
    'heir 2',
    'heir 2',
    'heir 1',
    'heir 1',
  ]);
  for (const { key, id } of results.slice(0, 2)) expect(victim.output).toContain(`ran ${key} 1 ${id}\n`);
});

test('jobs through `import` and through `require` share one queue', async () => {
  const { cluster, queue, startWorker } = await start();
  await startWorker('worker');
  const required = createRequire(import.meta.url)('hearsay/jobs').jobs;
  expect(required).not.toBe(jobs);
  const results = await Promise.all([queue, required(cluster, 'q')].map((one, key) => one.submit({ key })));
  expect(results.map(({ key }) => key)).toEqual([0, 1]);
  expect(results[0].id).not.toBe(results[1].id);
});
