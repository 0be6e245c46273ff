// The packed package with its prebuilt addons, on Windows under Wine and on arm64 under qemu-user. scripts/interop/main.mjs
// runs this in a network namespace that has only loopback, so the programs take their usual ports.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, copyFileSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeAll, describe, expect, test } from 'vitest';
import { pack } from '../../../scripts/package/pack.ts';
import { programsOf } from '../../helpers/documents.ts';
import { ROOT } from '../../helpers/files.ts';
import { suiteFolder } from '../../helpers/folders.ts';
import { stopChild } from '../helpers/children.ts';

const { INTEROP_WINDOWS_NODE = '', INTEROP_ARM_NODE = '', INTEROP_NEWEST_NODE = '', INTEROP_TOOLS = '' } = process.env;
/** The command that stands for `node`, and the addon that it must load. */
const TARGETS = {
  'Windows under Wine': { command: ['wine', INTEROP_WINDOWS_NODE], addon: 'win32-x64', forFetch: ['-r', './wine.cjs'] },
  'arm64 under qemu-user': { command: JSON.parse(INTEROP_ARM_NODE), addon: 'linux-arm64-glibc' },
  'Node with a shared OpenSSL': { command: [INTEROP_NEWEST_NODE], addon: 'linux-x64-glibc' },
};
const DENO = [join(INTEROP_TOOLS, 'node_modules/.bin/deno'), 'run', '--allow-all'];
const CLI = 'node_modules/hearsay/dist/cli/main.js';
const POLL = { timeout: 240_000, interval: 100 };
const SLOW = { timeout: 900_000 };

const folder = suiteFolder();
const env = {
  ...process.env,
  NO_COLOR: '1',
  NODE_EXTRA_CA_CERTS: '',
  DENO_NO_UPDATE_CHECK: '1',
  WINEPREFIX: join(ROOT, 'out/interop/wine'),
  WINEDEBUG: '-all',
  // Wine would offer to download .NET and a browser.
  WINEDLLOVERRIDES: 'mscoree,mshtml=',
};
const running: ChildProcess[] = [];

/** Its output goes to a file, because Node under Wine cannot write to a pipe of Linux. */
function start([program, ...args]: readonly string[]) {
  const file = join(folder, `${running.length}.log`);
  const descriptor = openSync(file, 'a');
  const child = spawn(program, args, { cwd: folder, env, stdio: ['ignore', descriptor, descriptor] });
  closeSync(descriptor);
  running.push(child);
  const output = () => readFileSync(file, 'utf8');
  const ended = once(child, 'close').then(([code]) => ({ code, output: output() }));
  return { child, output, ended, until: (text: string | RegExp) => expect.poll(output, POLL).toMatch(text) };
}

beforeAll(async () => {
  const { tarball } = pack(folder);
  const installed = join(folder, 'node_modules', 'hearsay');
  mkdirSync(installed, { recursive: true });
  execFileSync('tar', ['xzf', tarball, '--strip-components=1', '-C', installed]);
  writeFileSync(join(folder, 'package.json'), '{ "dependencies": { "hearsay": "*" } }');
  for (const [file, text] of Object.entries(programsOf('README.md'))) writeFileSync(join(folder, file), text);
  for (const file of ['keys.mjs', 'publish.mjs'])
    copyFileSync(join(ROOT, 'test/interop/package/tools', file), join(folder, file));
  // Wine 8 lacks the socket option TCP_KEEPALIVE, without which Node's own fetch() cannot connect.
  writeFileSync(join(folder, 'wine.cjs'), "require('node:net').Socket.prototype.setKeepAlive = () => {};");
  // The server would otherwise end and start again between programs. Node refuses Windows 7, which is the default.
  mkdirSync(env.WINEPREFIX, { recursive: true });
  await start(['wineserver', '--persistent']).ended;
  expect(await start(['wine', 'winecfg', '-v', 'win10']).ended).toMatchObject({ code: 0 });
}, SLOW.timeout);
afterEach(() => Promise.all(running.map((child) => stopChild(child))));

describe.each(Object.entries(TARGETS))('%s', (_, { command, addon, forFetch = [] }) => {
  const node = (...args: string[]) => start([...command, ...args]);
  const hearsay = (...args: string[]) => node(CLI, ...args).ended;

  test('loads the prebuilt addon, and rotates through keys of all lengths', SLOW, async () => {
    const { code, output } = await node('keys.mjs').ended;
    expect([code, output.split('\n')]).toEqual([
      0,
      [expect.stringMatching(`^native: .*${addon}\\.node`), '24: works', '32: works', '16: works', ''],
    ]);
  });

  test('publishes to a member and a leaf', SLOW, async () => {
    expect(await node('publish.mjs').ended).toEqual({ code: 0, output: 'whole whole\n' });
  });

  test("the README's members find each other, and see a crash", SLOW, async () => {
    const a = node('node.mjs', 'a');
    await a.until('a is here');
    const b = node('node.mjs', 'b');
    await Promise.all([a.until('b is here'), b.until('a is here')]);
    await stopChild(a.child);
    await b.until('a failed');
  });

  test("the README's caller fails over when the instance that answers crashes", SLOW, async () => {
    const instances = [];
    for (const port of ['8081', '8082']) {
      instances.push(node(...forFetch, 'web.mjs', port));
      await instances.at(-1).until('offers web');
    }
    const answers = instances.map(({ output }) => `hello from ${/^(.*) offers web$/m.exec(output())[1]}\n`);
    expect(answers[0]).not.toBe(answers[1]);
    const caller = node(...forFetch, 'call.mjs');
    await caller.until(/hello from .*\n/);
    const chosen = answers.findIndex((answer) => caller.output().includes(answer));
    await stopChild(instances[chosen].child);
    const { length } = caller.output();
    await expect.poll(() => caller.output().slice(length), POLL).toContain(answers[1 - chosen].repeat(4));
  });

  test("the README's counter goes on when the process that holds it is stopped", SLOW, async () => {
    const counts = ({ output }) => (output().match(/(?<=visits: )\d+/g) ?? []).map(Number);
    const first = node('count.mjs');
    await first.until('visits: 1\n');
    const second = node('count.mjs');
    await second.until('visits: ');
    await stopChild(first.child, 'SIGINT');
    const last = Math.max(...counts(first), ...counts(second));
    await second.until(`visits: ${last + 2}\n`);
    const all = [...counts(first), ...counts(second)];
    expect(new Set(all).size).toBe(all.length);
  });

  test('the commands find the agent, read and write through it, and end it', SLOW, async () => {
    await node('node.mjs', 'program').until('program is here');
    const agent = node(CLI, 'agent', '--join', '127.0.0.1', '--name', 'operator', '--data-dir', addon);
    await agent.until('operator is ready');
    await expect
      .poll(() => hearsay('members'), POLL)
      .toEqual({ code: 0, output: expect.stringMatching(/operator .*alive.*program .*alive/s) });
    expect(await hearsay('kv', 'put', 'app/limit', '100')).toMatchObject({ code: 0 });
    expect(await hearsay('kv', 'get', 'app/limit')).toEqual({ code: 0, output: expect.stringMatching(/^100\s*$/) });
    expect(await (await fetch('http://127.0.0.1:7380/')).text()).toContain('<html');
    expect(await (await fetch('http://127.0.0.1:7380/healthz')).text()).toBe('ok\n');
    expect(await hearsay('leave')).toMatchObject({ code: 0 });
    expect(await agent.ended).toEqual({ code: 0, output: expect.not.stringContaining('error') });
  });
});

test('Deno loads the prebuilt addon, and refuses the key that it cannot use', SLOW, async () => {
  const { code, output } = await start([...DENO, 'keys.mjs']).ended;
  expect([code, output.split('\n')]).toEqual([
    0,
    [
      expect.stringMatching(/^native: .*linux-x64-glibc\.node/),
      expect.stringMatching(/^24: .*lacks AES-192/),
      '32: works',
      '16: works',
      '',
    ],
  ]);
});
