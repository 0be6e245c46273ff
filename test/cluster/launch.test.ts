// @module-tag long
import { copyFileSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Worker } from 'node:worker_threads';
import { expect, it, onTestFinished } from 'vitest';
import { Folder } from '../../scripts/helpers/programs.mjs';
import { runNode } from '../../scripts/helpers/run.mjs';
import { resolveOptions } from '../../src/cluster/input/resolve-options.ts';
import { noteStart } from '../../src/cluster/start/repeated-start.ts';
import { loadNative } from '../../src/core/kernels/native.ts';
import { workerOptions } from '../../src/core/util/node-options.ts';
import { ANY_PORT, Machine } from '../cli/machine.ts';
import { startNode } from '../helpers/clusters.ts';
import { ROOT, readText } from '../helpers/files.ts';
import { suiteFolder } from '../helpers/folders.ts';

const scratch = suiteFolder();

const BODY = `
  const cluster = await Cluster.start({ name: 'a', bind: '127.0.0.1:0' });
  console.log(cluster.members().length, cluster.backend.name);
  await cluster.leave();
`;
const MODULE = `import { Cluster } from 'hearsay'; ${BODY}`;
const COMMONJS = `const { Cluster } = require('hearsay'); (async () => { ${BODY} })();`;

/** Runs node and returns its output. `stdin`: the program's text, if it comes from standard input. */
async function run(args: readonly string[], env: NodeJS.ProcessEnv = {}, stdin = ''): Promise<string> {
  return (await runNode(args, { env: { HEARSAY_BACKEND: 'js', ...env }, stdin })).output.trim();
}

it.each<[how: string, args: readonly string[], env: NodeJS.ProcessEnv, stdin: string]>([
  ['node --input-type=module -e', ['--input-type=module', '-e', MODULE], {}, ''],
  ['node -e', ['-e', COMMONJS], {}, ''],
  ['node --input-type=module and stdin', ['--input-type=module', '-'], {}, MODULE],
  ['NODE_OPTIONS=--input-type=module', ['-e', MODULE], { NODE_OPTIONS: '--input-type=module' }, ''],
  [
    'NODE_OPTIONS with more',
    ['-e', MODULE],
    { NODE_OPTIONS: '--no-warnings --input-type module --no-deprecation' },
    '',
  ],
])('a cluster starts in a program run by %s, and its thread sees the environment', async (_, args, env, stdin) => {
  expect(await run(args, env, stdin)).toBe('1 js');
});

it("modules that the application loads with --import do not run in the engine's thread", async () => {
  const hook = join(scratch, 'hook.mjs');
  writeFileSync(hook, "process.stderr.write('loaded\\n');");
  const output = await run(['--import', pathToFileURL(hook).href, '--input-type=module', '-e', MODULE]);
  expect(output.split('\n')).toEqual(['loaded', '1 js']);
});

it.each(['--require "FILE"', '-r "FILE" --no-warnings', '--require="FILE"', '"--import=URL"'])(
  'a preload that cannot run in a thread does not break the start: NODE_OPTIONS=%s',
  async (options) => {
    const file = join(scratch, 'a preload.cjs');
    writeFileSync(file, "process.chdir('.'); console.log('loaded');");
    const NODE_OPTIONS = options.replace('FILE', file).replace('URL', pathToFileURL(file).href);
    expect(await run(['--input-type=module', '-e', MODULE], { NODE_OPTIONS })).toBe('loaded\n1 js');
  },
);

it('a cluster starts beside a preload with options that hold for the whole process', async () => {
  const file = join(scratch, 'trace.cjs');
  writeFileSync(file, '');
  const NODE_OPTIONS = `--require ${file}  --use-openssl-ca --title shop --v8-pool-size=2 --zero-fill-buffers`;
  expect(await run(['-e', COMMONJS], { NODE_OPTIONS })).toBe('1 js');
});

it.each(['--preserve-symlinks', '--preserve-symlinks-main'])(
  'a linked package sends a large message under %s',
  async (NODE_OPTIONS) => {
    const folder = new Folder();
    onTestFinished(() => folder.end());
    folder.write('app.mjs', readText('test/interop/package/tools/app.mjs'));
    const program = folder.node(['app.mjs'], { NODE_OPTIONS });
    expect([await program.ended(), program.output]).toEqual([0, expect.stringContaining('500000 bytes from b')]);
  },
);

it('a thread starts with what remains of all options that Node allows', async () => {
  const kept = [...process.allowedNodeEnvironmentFlags]
    .map((flag) => workerOptions({ NODE_OPTIONS: `${flag} x` }))
    .filter(({ env }) => env.NODE_OPTIONS !== '');
  expect(kept.length).toBeGreaterThan(10);
  const refusals = [];
  for (const options of kept) {
    try {
      await new Worker('', { ...options, eval: true, stderr: true }).on('error', () => {}).terminate();
    } catch ({ message }) {
      refusals.push(message);
    }
  }
  expect(refusals.filter((message) => message.includes('not allowed'))).toEqual([]);
});

const permission = process.allowedNodeEnvironmentFlags.has('--permission')
  ? '--permission'
  : '--experimental-permission';

it("a snapshot and an agent's files are saved under the permission model", async () => {
  const grants = ['fs-read=*', 'fs-write=*', 'worker', 'addons', 'net', 'child-process'].map((one) => `--allow-${one}`);
  const flags = [
    permission,
    '--no-warnings',
    ...grants.filter((flag) => process.allowedNodeEnvironmentFlags.has(flag)),
  ];
  const program = `import { Cluster } from 'hearsay';
    const cluster = await Cluster.start({ bind: '127.0.0.1:0' });
    cluster.map('a').set('key', 'value');
    await cluster.map('a').snapshot(process.argv[1]);
    await cluster.leave();`;
  const file = join(scratch, 'permitted.snapshot');
  expect(await run([...flags, '--input-type=module', '-e', program, file])).toBe('');
  expect(readFileSync(file, 'utf8')).toContain('value');

  const machine = new Machine();
  onTestFinished(() => machine.end());
  const args = ['agent', '--name', 'a', ...ANY_PORT, '--http', '0', '--log-format', 'text'];
  const agent = machine.start(args, { NODE_OPTIONS: flags.join(' ') });
  await agent.until(/dashboard: .*\n.*\n/);
  await machine.run(['kv', 'put', 'key', 'value']);
  await agent.stop();
  expect(agent.output).not.toMatch(/^(warn|error) /m);
  expect(readFileSync(join(machine.runtime, 'hearsay/agent-a/kv.snapshot'), 'utf8')).toContain('value');
});

it('an inline cluster that may start no thread sends a large message and leaves', async () => {
  const program = `
    import { randomBytes } from 'node:crypto';
    import { Cluster } from 'hearsay';
    const a = await Cluster.start({ name: 'a', bind: '127.0.0.1:0', thread: 'inline' });
    const b = await Cluster.start({ name: 'b', bind: '127.0.0.1:0', thread: 'inline', seeds: [a.self.address] });
    await b.send('a', randomBytes(250_000).toString('hex'), { reliable: true });
    await b.leave();
    await a.leave();
    console.log('left');`;
  expect(await run([permission, '--allow-fs-read=*', '--no-warnings', '--input-type=module', '-e', program])).toBe(
    'left',
  );
  const refused = `import { Cluster } from 'hearsay';
    await Cluster.start({ bind: '127.0.0.1:0' }).catch(({ code, message }) => console.log(code, message));`;
  expect(await run([permission, '--allow-fs-read=*', '--no-warnings', '--input-type=module', '-e', refused])).toMatch(
    /^ERR_ACCESS_DENIED .*--allow-worker.*thread: 'inline'/,
  );
});

it('a cluster starts where the system does not list its interfaces', async () => {
  const hide = `require('node:os').networkInterfaces = () => { throw new Error('Unknown system error 97'); };`;
  const program = COMMONJS.replace("bind: '127.0.0.1:0'", "bind: ':0', advertise: '127.0.0.1', thread: 'inline'");
  expect(await run(['-e', hide + program])).toBe('1 js');
});

it("the hook of Yarn Plug'n'Play also runs in the engine's thread", async () => {
  const file = join(scratch, '.pnp.cjs');
  writeFileSync(file, "require('node:fs').writeSync(1, 'loaded ');");
  expect(await run(['-e', COMMONJS], { NODE_OPTIONS: `--require ${file}` })).toBe('loaded loaded 1 js');
});

it("a cluster ignores what others post from the engine's thread, as node --watch does", async () => {
  const file = join(scratch, 'posts.pnp.cjs');
  writeFileSync(file, "require('node:worker_threads').parentPort?.postMessage({ 'watch:require': ['a.js'] });");
  expect(await run(['-e', COMMONJS], { NODE_OPTIONS: `--require ${file}` })).toBe('1 js');
});

it('a start that a hot reload repeats causes a warning, unless the earlier member has left', () => {
  const codes: unknown[] = [];
  const start = (options = {}) => {
    const cluster = { name: 'a', isStopped: false };
    noteStart(cluster, resolveOptions({ seeds: ['127.0.0.1'], ...options }).settings, (code) => codes.push(code));
    return cluster;
  };
  start().isStopped = true;
  start();
  start({ name: 'other' });
  expect(codes).toEqual([]);
  start();
  expect(codes).toEqual(['HEARSAY_REPEATED_START']);
});

it('a copied worker file starts a node and loads the native code that was copied beside it', async () => {
  const workerFile = join(scratch, 'hearsay-worker.cjs');
  copyFileSync(join(ROOT, 'dist', 'cjs', 'worker.cjs'), workerFile);
  const { backend } = await startNode('a', { workerFile, backend: 'auto' });
  const advice = /^no native code lies beside this bundle \(prebuilds\/(\S+\.node) of hearsay would be found there\)/;
  const [, name = ''] = advice.exec(backend.reason) ?? [];
  expect([backend.name, name]).toEqual(['js', expect.stringContaining(process.platform)]);

  const { path } = loadNative();
  if (path === undefined) return;
  copyFileSync(path, join(scratch, name));
  expect((await startNode('b', { workerFile, backend: 'auto' })).backend.name).toBe('native');
});

it.each([
  ['auto', 1],
  ['js', 0],
])('two members without an addon and with the backend %s give %i warning', async (HEARSAY_BACKEND, count) => {
  const workerFile = join(mkdtempSync(join(scratch, 'bundle-')), 'worker.cjs');
  copyFileSync(join(ROOT, 'dist', 'cjs', 'worker.cjs'), workerFile);
  const body = BODY.replace("name: 'a'", `workerFile: ${JSON.stringify(workerFile)}`);
  const program = `import { Cluster } from 'hearsay'; {${body}} {${body}}`;
  const output = await run(['--input-type=module', '-e', program], { HEARSAY_BACKEND });
  expect([output.split('[HEARSAY_NATIVE_MISSING]').length - 1, output.match(/^1 js$/gm)?.length]).toEqual([count, 2]);
});

it('a missing worker file causes an error that says what to do in a bundled application', async () => {
  const workerFile = join(scratch, 'nowhere.cjs');
  await expect(startNode('a', { workerFile })).rejects.toMatchObject({
    code: 'ERR_WORKER_FILE_MISSING',
    message: expect.stringMatching(/nowhere\.cjs\. .*mark hearsay as external, or copy the file/),
  });
  const lines: string[] = [];
  const log = (_fields: object, message = ''): number => lines.push(message);
  await startNode('b', { workerFile, thread: 'inline', logger: { debug: log, info: log, warn: log, error: log } });
  expect(lines.filter((line) => line.includes('nowhere.cjs'))).toHaveLength(1);
});
