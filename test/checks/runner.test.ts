import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { BENCHMARKS } from '../../bench/table.ts';
import { testsOf } from '../../scripts/checks/changes.ts';
import { execute } from '../../scripts/checks/execute.ts';
import * as features from '../../scripts/checks/features.ts';
import { fingerprintOf, hasCurrentTable } from '../../scripts/checks/inputs.ts';
import { RIGS } from '../../scripts/checks/rigs.ts';
import { schedule } from '../../scripts/checks/schedule.ts';
import { TIERS } from '../../scripts/checks/table.ts';
import { pageOf } from '../../scripts/docs/figure-pages.ts';
import { ROOT, readText, repoPath } from '../helpers/files.ts';
import { testFolder } from '../helpers/folders.ts';
import { LONG } from '../helpers/long.ts';

it('work that computes runs beside work that waits, and beside nothing else', async () => {
  vi.useFakeTimers({ now: 0 });
  const loads = ['alone', 'busy', 'computes', 'timed', 'timed', 'waits', 'waits', 'waits', 'busy', 'alone'];
  const checks = loads.map((load, i) => ({ name: `${i}`, load, after: i === 6 ? '2' : undefined }));
  const starts = [];
  const done = schedule(checks, ({ name, load }) => {
    starts[name] = Date.now();
    return new Promise((resolve) => setTimeout(resolve, load === 'computes' ? 5 : 1));
  });
  await vi.runAllTimersAsync();
  await done;
  expect(starts).toEqual([0, 1, 2, 2, 3, 4, 7, 4, 8, 9]);
});

it('a check fails with the first of its commands that fails', async () => {
  const log = join(testFolder(), 'log');
  const run = (command) => execute({ command, load: 'busy', timeoutMinutes: 2 }, log);
  expect((await run('true')).outcome).toBe('passed');
  expect((await run('echo a; echo b >&2; false; echo c')).outcome).toBe('FAILED');
  expect(readFileSync(log, 'utf8')).toBe('a\nb\n');
});

it('a check that hangs is ended with all its processes', LONG, async () => {
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const command = `cat </dev/tcp/127.0.0.1/${server.address().port} & wait`;
  const result = execute({ command, load: 'busy', timeoutMinutes: 1 }, join(testFolder(), 'log'));
  const [socket] = await once(server, 'connection');
  vi.advanceTimersByTime(60_000);
  await once(socket.resume(), 'close');
  expect((await result).outcome).toBe('TIMED OUT');
});

it('a result and a table hold until one of their inputs changes', LONG, () => {
  process.chdir(testFolder());
  onTestFinished(() => process.chdir(ROOT));
  const git = (...args) => `${execFileSync('git', ['-c', 'user.name=t', '-c', 'user.email=t@t', ...args])}`.trim();
  writeFileSync('input', 'a');
  for (const command of ['init -q', 'add .', 'commit -qm a']) git(...command.split(' '));
  const check = { command: 'true', inputs: ['input'], table: 't' };
  const first = fingerprintOf(check);
  const holds = () => [fingerprintOf(check) === first, hasCurrentTable(check)];
  mkdirSync('docs');
  writeFileSync('docs/performance.md', `<!-- t:start -->Commit ${git('rev-parse', 'HEAD')}, today<!-- t:end -->`);
  expect(holds()).toEqual([true, true]);
  writeFileSync('input', 'b');
  expect(holds()).toEqual([false, false]);
});

const TARGETS = readText('Makefile').match(/^[a-z-]+(?=:)/gm);

it('make help fits a screen, and names each of at most 35 targets', () => {
  const lines = execFileSync('make', ['--no-print-directory', 'help'], { cwd: ROOT, encoding: 'utf8' }).split('\n');
  const named = lines.flatMap((line) => /^ {2}(.*?) {2}/.exec(line)?.[1].split(', ') ?? []);
  expect([...named, 'help'].sort()).toEqual(TARGETS.toSorted());
  expect(TARGETS.length).toBeLessThanOrEqual(35);
  expect(lines.length).toBeLessThanOrEqual(24);
  expect(lines.filter((line) => line.length > 80)).toEqual([]);
});

it('each make command in the documents exists', () => {
  const manual = readdirSync(repoPath('docs'), { recursive: true }).filter((name) => name.endsWith('.md'));
  const pages = ['README.md', 'CONTRIBUTING.md', 'SECURITY.md', ...manual.map((name) => `docs/${name}`)];
  const text = pages.map(readText).join('\n');
  for (const [, target, named] of text.matchAll(/(?:^|`)make ([a-z-]+)(?: NAME=([a-z-]+))?/gm)) {
    expect(TARGETS).toContain(target);
    if (named && named !== 'list') expect({ bench: BENCHMARKS, rig: RIGS }[target]).toHaveProperty(named);
  }
});

it.each(['ci', 'release', 'figures'])('the tier %s names only targets, checks and tables that exist', (tier) => {
  const earlier = [];
  for (const { name, command, after, table } of TIERS[tier]()) {
    const calls = [...command.matchAll(/make (?:-j2 )?([a-z-]+)(?: NAME=([a-z-]+))?/g)];
    expect(calls).not.toEqual([]);
    for (const [, target, named] of calls) {
      expect(TARGETS).toContain(target);
      if (named) expect({ bench: BENCHMARKS, rig: RIGS }[target]).toHaveProperty(named);
    }
    expect(earlier).not.toContain(name);
    if (after) expect(earlier).toContain(after);
    if (table) expect(readText(pageOf(table))).toContain(`<!-- ${table}:start -->`);
    earlier.push(name);
  }
});

it('the folders of each feature exist', () => {
  expect(
    Object.values(features)
      .flat()
      .filter((path) => !existsSync(repoPath(path))),
  ).toEqual([]);
});

it('a change selects the tests of its folder', () => {
  const files = [
    'src/core/wire/a.ts',
    'native/kernels/b.hpp',
    'README.md',
    'test/tidy.test.ts',
    'test/interop/agent/dns.test.ts',
  ];
  expect(testsOf(files)).toEqual(['test/core/wire/', 'test/core/kernels/', 'test/house/', 'test/tidy.test.ts']);
});
