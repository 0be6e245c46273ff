// @module-tag long
import { expect, onTestFinished, test } from 'vitest';
import { Folder } from '../../../../scripts/programs.mjs';
import { nextEvent, startNode } from '../../../helpers/clusters.ts';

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
  return { program, left };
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
  const { program } = await run("(await start('a')).shutdownOnSignals({ close: { close() {} }, timeoutMs: 1 });");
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
  expect([await program.ended(), program.output]).toEqual([1, 'ready\nhearsay: stuck\n']);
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
