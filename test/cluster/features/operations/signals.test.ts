// @module-tag long
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { actors } from 'hearsay/actors';
import { expect, onTestFinished, test } from 'vitest';
import { Folder } from '../../../../scripts/programs.mjs';
import { nextEvent, startNode } from '../../../helpers/clusters.ts';
import { ROOT } from '../../../helpers/files.ts';

/** Runs `body` beside a member of the test. With `primary`, it runs in a node:cluster worker. */
async function run(body: string, primary?: string) {
  const witness = await startNode('witness', { profile: 'lan' });
  const folder = new Folder();
  onTestFinished(() => folder.end());
  folder.write(
    'app.mjs',
    `import { Cluster } from 'hearsay';
    const seeds = ['${witness.self.address}'];
    const start = (name, more) => Cluster.start({ name, bind: '127.0.0.1:0', seeds, profile: 'lan', ...more });
    const server = setInterval(() => {}, 1000);
    ${body}
    console.log('ready');`,
  );
  folder.write(
    'primary.mjs',
    `import cluster from 'node:cluster';
    cluster.setupPrimary({ exec: 'app.mjs' });
    const worker = cluster.fork().on('exit', (code) => console.log('worker', code));
    process.on('SIGTERM', () => ${primary});`,
  );
  const program = folder.node([primary ? 'primary.mjs' : 'app.mjs']);
  await program.until('ready');
  const left = (name: string) => nextEvent(witness, 'leave', (member) => member.name === name);
  return { program, left, witness };
}

const CLOSES = "(await start('a')).shutdownOnSignals({ close: () => console.log('closed') });";

test.each(['SIGTERM', 'SIGINT'] as const)('%s closes, leaves and exits with 0', async (signal) => {
  const { program, left } = await run(CLOSES);
  program.signal(signal);
  await left('a');
  expect([await program.ended(), program.output]).toEqual([0, 'ready\nclosed\n']);
});

test.each([
  ['worker.disconnect()', 'ready\nclosed\nworker 0\n'],
  ['process.exit()', 'ready\nclosed\n'],
])('a node:cluster worker leaves and exits when its primary calls %s', async (call, output) => {
  const { program, left } = await run(CLOSES, call);
  program.signal('SIGTERM');
  await left('a');
  expect([await program.ended(), program.output]).toEqual([0, output]);
});

test('a second signal exits at once', async () => {
  const close = "() => new Promise(() => console.log('closing'))";
  const { program } = await run(`(await start('a')).shutdownOnSignals({ close: ${close}, timeoutMs: 0 });`);
  program.signal('SIGTERM');
  await program.until('closing');
  program.signal('SIGINT');
  expect(await program.ended()).toBe(130);
});

test('a server that does not close in time is reported, and the exit code is 0', async () => {
  const { program } = await run("(await start('a')).shutdownOnSignals({ close: { close(done) {} }, timeoutMs: 1 });");
  program.signal('SIGTERM');
  expect([await program.ended(), program.output]).toEqual([0, expect.stringContaining('has not finished')]);
});

test('the process waits for all its members, also with `unref`, and exits with 1 if one could not close', async () => {
  const { program, left } = await run(`
    const [a, b] = [await start('a', { unref: true }), await start('b', { unref: true })];
    a.shutdownOnSignals({ close: [() => clearInterval(server), () => Promise.reject(new Error('stuck'))] });
    b.shutdownOnSignals({ close: () => a.shutdown().catch(() => {}) });`);
  program.signal('SIGTERM');
  await Promise.all([left('a'), left('b')]);
  expect([await program.ended(), program.output]).toEqual([1, expect.stringContaining('\nhearsay: stuck\n')]);
  expect(program.output).toMatch(/close\[1\] has failed: Error: stuck\n +at .*app\.mjs/);
});

test('no handler exists before the call, after wrong options, or after it was undone', async () => {
  const { program } = await run(`
    const count = () => process.listenerCount('SIGTERM') + process.listenerCount('SIGINT');
    const a = await start('a');
    try { a.shutdownOnSignals({ close: 5 }); } catch ({ code }) { console.log(code, count()); }
    a.shutdownOnSignals();
    const undo = a.shutdownOnSignals();
    console.log(count(), (undo(), count()));`);
  expect(program.output).toBe('ERR_ARGUMENT_INVALID 0\n2 0\nready\n');
});

test('the copy of a signal that a wrapper forwards is ignored, also after a block of the event loop', async () => {
  const { program, left } = await run(`
    const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400);
    (await start('a')).shutdownOnSignals({ close: () => process.kill(process.pid, 'SIGINT') && block() });`);
  program.signal('SIGINT');
  await left('a');
  expect(await program.ended()).toBe(0);
});

test("a person's second Ctrl-C exits at once", async () => {
  const close = "() => new Promise(() => setInterval(() => process.kill(process.pid, 'SIGINT'), 400))";
  const { program } = await run(`(await start('a')).shutdownOnSignals({ close: ${close}, timeoutMs: 0 });`);
  program.signal('SIGINT');
  expect(await program.ended()).toBe(130);
});

test("nodemon's signal is a leave, unless the program listens for it", async () => {
  const { program, left } = await run(`process.once('SIGUSR2', () => setImmediate(console.log, 'own', a.isReady));
    const a = await start('a');
    a.shutdownOnSignals();`);
  program.signal('SIGUSR2');
  await program.until('own true');
  program.signal('SIGUSR2');
  await left('a');
  expect(await program.ended()).not.toBe(0);
});

test('all that was logged reaches a reader that is behind', async () => {
  const code = `import { Cluster } from 'hearsay';
    const logger = { debug() {}, warn() {}, error() {}, info: (_, line) => line === 'cluster stopped' && setTimeout(console.error, 100) };
    const close = () => { for (let i = 0; i < 2000; i++) console.log('x'.repeat(199)); };
    (await Cluster.start({ bind: '127.0.0.1:0', logger })).shutdownOnSignals({ close });
    process.kill(process.pid);`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', code], { cwd: ROOT });
  onTestFinished(() => child.kill('SIGKILL'));
  await once(child.stderr, 'readable');
  expect(await text(child.stdout)).toHaveLength(400_000);
});

test('a signal during ready() loses no actor', async () => {
  const { program, witness } = await run(`
    const { actors } = await import('hearsay/actors');
    const a = await start('a');
    a.shutdownOnSignals();
    console.log('ready');
    await new Promise((resolve) => a.once('message', resolve));
    const { shards } = actors(a, 'counters', { init: () => ({ count: 0 }), methods: { add: (one) => ++one.count } });
    const watch = async () => (await a.stats()).shards[0].open > 0 ? process.kill(process.pid) : setImmediate(watch);
    watch();
    await shards.ready();`);
  const counters = actors(witness, 'counters', { init: () => ({ count: 0 }), methods: { add: (one) => ++one.count } });
  const addAll = async () =>
    new Set(await Promise.all(Array.from({ length: 500 }, (_, i) => counters.get(`${i}`).add())));
  await addAll();
  await witness.send('a', 'go', { reliable: true });
  expect([await program.ended(), await addAll()]).toEqual([0, new Set([2])]);
});

test('an awaited message leaves before synchronous work, and before process.exit()', async () => {
  const { program, witness } = await run(`
    const a = await start('a');
    a.once('message', async () => {
      await a.publish('t', 'first');
      await a.flush();
      for (const text of ['second', 'third']) {
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100);
        await a.publish('t', text);
      }
      process.exit();
    });`);
  const heard = [];
  witness.subscribe('t', ({ data }) => heard.push(`${Buffer.from(data)}`));
  await witness.send('a', 'go', { reliable: true });
  await program.ended();
  await expect.poll(() => heard, { timeout: 20_000 }).toEqual(['first', 'second', 'third']);
});
