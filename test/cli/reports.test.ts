// @module-tag long
// The exit codes and reports of the commands, in a shell, when their output cannot be written.
import { execFile } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { describe, expect, onTestFinished, test } from 'vitest';
import { benchBackends } from '../../src/lab/bench/harness.ts';
import { CLI } from '../helpers/files.ts';
import { testFolder } from '../helpers/folders.ts';
import { Machine } from './machine.ts';

const LOAD_TEST = 'hearsay loadtest --nodes 10 --kill 1 --settle 1 --simulate';
const BENCH = "HEARSAY_BACKEND=auto hearsay bench 'one ping' --round-ms 0";
const hasNative = benchBackends().length > 1;

/** Runs a line in a new folder. With `| gone`, the reader has closed the pipe before the command writes. */
async function shell(line: string, env = {}) {
  const cwd = testFolder();
  const script = `set -o pipefail; hearsay() { "$NODE" "$CLI" "$@"; }; gone() { exec <&-; }; ${line}`;
  const options = { cwd, env: { ...process.env, NO_COLOR: '1', NODE: process.execPath, CLI, ...env } };
  const [code, stdout, stderr] = await new Promise<[unknown, string, string]>((resolve) =>
    execFile('bash', ['-c', script], options, (error, ...output) => resolve([error?.code ?? 0, ...output])),
  );
  return { code, stdout, stderr, files: readdirSync(cwd), read: (name: string) => readFileSync(join(cwd, name)) };
}

describe('behind a closed pipe', () => {
  test.each(['| gone', '2>&1 | gone'])('a failed load test exits with 1 and writes its reports: %s', async (pipe) => {
    const { code, stderr, files, read } = await shell(`${LOAD_TEST} --max-p99 1 --json r.json --html r.html ${pipe}`);
    expect([code, files]).toEqual([1, ['r.html', 'r.json']]);
    expect(JSON.parse(`${read('r.json')}`).problem).toMatch(/above the limit of 1 ms/);
    expect(stderr).toMatch(pipe.startsWith('2') ? /^$/ : /^hearsay: p99 is \d+ ms, above the limit of 1 ms\n$/);
  });

  test.each([LOAD_TEST, 'hearsay sim --trace -', 'hearsay --help'])('%s ends quietly with 0', async (line) => {
    expect(await shell(`${line} | gone`)).toMatchObject({ code: 0, stderr: '' });
  });

  test('hearsay bench ends quietly with 0', async () => {
    const stderr = hasNative ? '' : expect.stringMatching(/^Only TypeScript is measured: .*\n$/);
    const ended = await shell('HEARSAY_BACKEND=auto hearsay bench --round-ms 1000 | gone');
    expect(ended).toMatchObject({ code: 0, stderr });
  });
});

describe.runIf(existsSync('/dev/full'))('on a full disk', () => {
  test.each(['hearsay keygen', 'hearsay --version', 'hearsay completion bash', LOAD_TEST])(
    '%s says once that its output is lost, and exits with 1',
    async (line) => {
      const stderr = expect.stringMatching(/^hearsay: cannot write to standard output: ENOSPC.*\n$/);
      expect(await shell(`${line} > /dev/full`)).toMatchObject({ code: 1, stderr });
    },
  );

  test('output of which only a part fits is lost too', async () => {
    const stderr = expect.stringContaining('cannot write to standard output: EFBIG');
    expect(await shell('ulimit -f 1; hearsay agent --help > help.txt')).toMatchObject({ code: 1, stderr });
  });

  test.each([
    [`${LOAD_TEST} --html /dev/full --json r.json`, ['r.json']],
    ['hearsay sim --trace /dev/full', []],
    ['hearsay sim-swarm --seeds 1 --json /dev/full', []],
  ])('%s names the file, and writes the others', async (line, files) => {
    const stderr = expect.stringMatching(/^hearsay: cannot write \/dev\/full: ENOSPC.*\n$/);
    expect(await shell(line)).toMatchObject({ code: 1, stderr, files });
  });
});

test('a command that follows an agent ends with its reader, and `debug -` writes a file of that name', async () => {
  const machine = new Machine();
  onTestFinished(() => machine.end());
  await machine.agent('a');
  const env = { XDG_RUNTIME_DIR: machine.runtime };
  for (const line of ['hearsay monitor', 'hearsay members --watch'])
    expect(await shell(`${line} | gone`, env)).toMatchObject({ code: 0, stderr: '' });
  const { code, files, read } = await shell('hearsay debug --for 100ms -', env);
  expect([code, files]).toEqual([0, ['-']]);
  expect(`${gunzipSync(read('-'))}`).toContain('-/machine.json');
});

test.each(hasNative ? [LOAD_TEST, BENCH] : [LOAD_TEST])('%s --html - prints only the page', async (line) => {
  const stdout = expect.stringMatching(/^<!doctype html>.*<\/html>\n$/s);
  expect(await shell(`${line} --html -`)).toMatchObject({ code: 0, stdout, files: [] });
  const both = await shell(`${line} --html - --json${line === BENCH ? '' : ' -'}`);
  expect(both).toMatchObject({ code: 2, stdout: '', stderr: expect.stringContaining('--html') });
});

test('the reports of a load test name its settings, and their command repeats it', async () => {
  const flags = '-n 12 --keys --zones 2 --loss 0.00001% --duration 1s --settle 1 --no-rehearsal --threads 1 -s 7';
  const tuning = '--tuning fastSuspicionMs=30000 --tuning ringIntervalMs=500';
  const first = await shell(`hearsay loadtest ${flags} ${tuning} --json - --html r.html`);
  const report = JSON.parse(first.stdout);
  const settings = { keys: true, zones: 2, settleMs: 1000, rehearsal: false, durationMs: 1000, shards: 1, seed: 7 };
  expect(report).toMatchObject({
    command: 'loadtest',
    tuning: { fastSuspicionMs: 30_000, ringIntervalMs: 500 },
    ...settings,
  });
  const page = `${first.read('r.html')}`;
  expect(page).toMatch(/<h1>12 nodes in 2 zones, .*, encrypted, .*ringIntervalMs=500/s);
  expect(page).toContain(`<pre>${report.commandLine}</pre>`);
  const { commandLine, tuning: values, scenario, packets, backend } = report;
  const again = JSON.parse((await shell(`${commandLine} --json -`)).stdout);
  expect(again).toMatchObject({ ...settings, commandLine, tuning: values, scenario, packets, backend });
});

test.each([
  ["HEARSAY_BACKEND=js hearsay bench --round-ms 0 'one ping'", '--json'],
  ['HEARSAY_BACKEND=js hearsay sim-swarm --seeds 1 --from 3 --backend js', '--json -'],
])('the report of %s has that command', async (commandLine, json) => {
  const { stdout } = await shell(`${commandLine} ${json}`);
  expect(JSON.parse(stdout)).toMatchObject({ commandLine, backend: 'js', where: expect.stringContaining('cores') });
});

test.runIf(hasNative)('the load tests of both commands are refused in a container that is too small', async () => {
  const preload = join(testFolder(), 'container.cjs');
  writeFileSync(preload, 'process.constrainedMemory = () => 256 * 2 ** 20;');
  const env = { NODE_OPTIONS: `--require ${preload}`, HEARSAY_BACKEND: 'auto' };
  const stderr = expect.stringContaining('are free in this container');
  expect(await shell('hearsay loadtest --nodes 2000', env)).toMatchObject({ code: 2, stderr });
  expect(await shell('hearsay bench loadtest --nodes 2000', env)).toMatchObject({ code: 0, stderr });
  const stdout = expect.stringContaining('container of 256 MiB');
  expect(await shell(`${LOAD_TEST} --json -`, env)).toMatchObject({ code: 0, stdout });
});
