// The README as a new user follows it. scripts/interop/main.mjs runs this in a network namespace that has only loopback, so
// the programs take their usual ports.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeAll, describe, expect, test } from 'vitest';
import { pack } from '../../../../scripts/package/pack.ts';
import { programsOf } from '../../../helpers/documents.ts';
import { repoPath } from '../../../helpers/files.ts';
import { suiteFolder } from '../../../helpers/folders.ts';
import { sweep } from '../../../helpers/sweep.ts';
import { stopChild } from '../../helpers/children.ts';
import { installCommand, MANAGERS, newProject } from '../managers.ts';

const POLL = { timeout: 60_000, interval: 50 };
const SLOW = { timeout: 300_000 };
const PROGRAMS = programsOf('README.md');
const clone = suiteFolder();
/** Stands in for the repository, which takes minutes to build. Its `prepare` only renames a folder. */
const repository = join(clone, 'package');
const running: ChildProcess[] = [];

beforeAll(() => {
  execFileSync('tar', ['xzf', pack(clone).tarball, '-C', clone]);
  const manifest = JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8'));
  const scripts = { prepare: 'test -d dist || mv unbuilt dist' };
  writeFileSync(join(repository, 'package.json'), JSON.stringify({ ...manifest, scripts, devDependencies: {} }));
  renameSync(join(repository, 'dist'), join(repository, 'unbuilt'));
  const commit = 'git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -qm all';
  execFileSync('sh', ['-c', commit], { cwd: repository });
}, SLOW.timeout);
const stopAll = () => Promise.all(running.splice(0).map((child) => stopChild(child)));
afterEach(stopAll);

async function install(manager: string, from: 'tarball' | 'git') {
  const project = newProject(clone, manager);
  // npm 10 asks the registry for the optional peers, which this network lacks.
  Object.assign(project.env, { npm_config_fetch_retries: '0' });
  await project.sh(installCommand(manager, from, from === 'git' ? repository : clone));
  return project;
}

const NEWEST = ['npm 12', 'pnpm 12'];

describe.each(sweep(NEWEST, MANAGERS))('%s', (manager) => {
  test.each(['tarball', 'git'] as const)("the README's command installs from %s", SLOW, async (from) => {
    const program = `const cluster = await require('hearsay').Cluster.start(); console.log(cluster.backend.name); await cluster.leave();`;
    const { stdout, stderr } = await (await install(manager, from)).sh(`node -e "(async () => { ${program} })()"`);
    expect([stdout, stderr]).toEqual(['native\n', expect.not.stringContaining('HEARSAY_NATIVE')]);
  });
});

test.each(sweep(['npm 12'], NEWEST))("%s: the README's programs run", SLOW, async (manager) => {
  const { folder, env, sh } = await install(manager, 'tarball');
  for (const [file, text] of Object.entries(PROGRAMS)) writeFileSync(join(folder, file), text);
  const started = new Set<string>();
  const start = (file: string, ...args: string[]) => {
    const child = spawn('node', [file, ...args], { cwd: folder, env });
    running.push(child);
    started.add(file);
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk));
    return (text: string) => expect.poll(() => output, POLL).toContain(text);
  };
  await Promise.all([start('node.mjs', 'a')('b is here'), start('node.mjs', 'b')('a is here')]);
  await stopAll();
  await Promise.all([start('room.mjs')('says hello'), start('room.mjs')('says hello')]);
  await stopAll();
  start('jobs.mjs', 'worker');
  await start('jobs.mjs')('49, says');
  await stopAll();
  const flags = start('flags.mjs');
  await flags('theme is light');
  start('flags.mjs', 'dark');
  await flags('theme is dark');
  await stopAll();
  await start('web.mjs', '8081')('offers web');
  await start('call.mjs')('hello from');
  await stopAll();
  await start('count.mjs')('visits: 2');
  expect([...started]).toEqual(Object.keys(PROGRAMS));
  expect((await sh('node_modules/.bin/hearsay --help')).stdout).toContain('agent');
});

test.each(['typescript', 'typescript-5'])(
  "a project made by `tsc --init` of %s compiles the README's programs",
  SLOW,
  async (compiler) => {
    const { folder, sh } = await install('npm 12', 'tarball');
    mkdirSync(join(folder, 'node_modules/@types'));
    symlinkSync(repoPath('node_modules/@types/node'), join(folder, 'node_modules/@types/node'));
    for (const [file, text] of Object.entries(PROGRAMS)) writeFileSync(join(folder, file.replace('.mjs', '.ts')), text);
    const tsc = `node ${repoPath(`node_modules/${compiler}/bin/tsc`)}`;
    await sh(`${tsc} --init`);
    expect(await sh(tsc).catch((error) => error)).toMatchObject({ stdout: '', stderr: '' });
  },
);
