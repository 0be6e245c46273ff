// @module-tag long
// One Cluster that a program reaches through both `import` and `require`, against the built package.
import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { ROOT } from '../helpers/files.ts';

const HEAD = `
  import { createRequire } from 'node:module';
  const require = createRequire(process.cwd() + '/');
  const both = async (entry) => [await import(entry), require(entry)];
  const { Simulation } = await import('hearsay/sim');
  const sim = new Simulation();
  sim.addNode('a');
  const cluster = sim.cluster('a');
`;

function run(program: string): string {
  const args = ['--no-warnings', '--input-type=module', '-e', HEAD + program];
  const { stdout, stderr } = spawnSync(process.execPath, args, { cwd: ROOT, encoding: 'utf8', timeout: 30_000 });
  return (stdout + stderr).trim();
}

test('instanceof accepts the errors of the other format, and nothing else', () => {
  const output = run(`
    const [{ HearsayError }, main] = await both('hearsay');
    const [esm, cjs] = await both('hearsay/actors');
    const methods = { refuse: () => Promise.reject(new esm.CallRefused('no')) };
    const refusal = await cjs.actors(cluster, 'x', { init: () => ({}), methods }).get('k').refuse().catch((e) => e);
    const error = await cluster.join(['nowhere']).catch((e) => e);
    class Own extends esm.CallRefused {}
    console.log(refusal instanceof esm.CallRefused, refusal instanceof HearsayError, error instanceof main.HearsayError);
    console.log(error instanceof esm.CallRefused, refusal instanceof Own, new Error() instanceof HearsayError);
    console.log(null instanceof HearsayError, new Own('') instanceof Own);`);
  expect(output).toBe('true true true\nfalse false false\nfalse true');
});

test.each(['async ', ''])('a cycle of actors is detected, with %smethods', (kind) => {
  const output = run(`
    const [esm, cjs] = await both('hearsay/actors');
    const methods = { loop: ${kind}() => cjs.actors(cluster, 'x').get('k').loop().catch(({ code }) => code) };
    console.log(await esm.actors(cluster, 'x', { init: () => ({}), methods }).get('k').loop().catch(String));`);
  expect(output).toBe('ERR_CALL_CYCLE');
});

test("a method's call does not run when the state that it has read cannot be committed", () => {
  const output = run(`
    const [esm, cjs] = await both('hearsay/actors');
    let mails = 0;
    const mailer = cjs.actors(cluster, 'mail', { init: () => ({}), methods: { send: () => ++mails } }).get('k');
    const store = esm.memoryStore({ around: (what, run) => (what === 'commit' ? Promise.reject(new Error()) : run()) });
    const methods = { pay: (order) => (order.isPaid = true), confirm: async (order) => order.isPaid && mailer.send() };
    const order = esm.actors(cluster, 'orders', { store, init: () => ({ isPaid: false }), methods }).get('k');
    await sim.runAsync(3000);
    await Promise.allSettled([order.pay(), order.confirm()]);
    await sim.runAsync(3000);
    console.log(mails);`);
  expect(output).toBe('0');
});

test('a second Socket.IO server on one topic is refused', () => {
  const output = run(`
    for (const { createAdapter } of await both('hearsay/socket.io')) {
      try {
        createAdapter(cluster)({ name: '/', server: { opts: {} } });
      } catch ({ code }) {
        console.log(code);
      }
    }
    process.exit();`);
  expect(output).toBe('ERR_ARGUMENT_INVALID');
});

test('the metrics are the same', () => {
  const output = run(`
    const texts = await Promise.all((await both('hearsay/prometheus')).map((one) => one.metricsText(cluster)));
    console.log(texts[0] === texts[1], texts[0].includes('hearsay_members'));`);
  expect(output).toBe('true true');
});

test('the members of both formats share the listener that sends their last writes', () => {
  const output = run(`
    const before = process.listenerCount('exit');
    const members = [];
    for (const [i, { Cluster }] of (await both('hearsay')).entries()) {
      members.push(await Cluster.start({ name: 'm' + i, bind: '127.0.0.1:0' }));
      members[i].map('x').set('k', 'v');
    }
    console.log(process.listenerCount('exit') - before);
    for (const member of members) await member.stop();
    console.log(process.listenerCount('exit') - before);`);
  expect(output).toBe('1\n0');
});
