// @module-tag long
// Where an agent without --data-dir keeps its state.
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { freePort } from '../../scripts/helpers/programs.mjs';
import { ROOT } from '../../scripts/release/build.ts';
import { fileName } from '../../src/agent/system/places.ts';
import { startNode } from '../helpers/clusters.ts';
import { testFolder } from '../helpers/folders.ts';
import { holdDefaultPorts } from '../helpers/servers.ts';
import { ANY_PORT, Machine } from './machine.ts';

let machine: Machine;
let home: string;
beforeEach(() => {
  machine = new Machine();
  home = testFolder();
});
afterEach(() => machine.end());

const state = (): string => join(home, '.local/state/hearsay');
const env = (more = {}) => ({ HOME: home, XDG_STATE_HOME: '', ...more });
const agentFlags = ['agent', '--alone', '--http', '0', '--log-format', 'text'];

const [KEY_A, KEY_B] = [1, 2].map((byte) => Buffer.alloc(32, byte).toString('base64'));
const NAMED = ['--name', 'a', ...ANY_PORT];
const KEPT = [['s'], ['s']];

const start = (...flags: string[]) => startWith('', flags);

async function startWith(keys: string, flags = NAMED) {
  const program = machine.start([...agentFlags, ...flags], env(keys ? { HEARSAY_KEYS: keys } : {}));
  await program.until(/dashboard: .*\n.*\n/);
  const url = /dashboard: (http:\S+?)\/?\s/.exec(program.output)?.[1];
  return {
    program,
    async write(name: string) {
      await fetch(`${url}/v1/kv/${name}`, { method: 'PUT', body: 'v' });
      await fetch(`${url}/v1/agent/service/register`, { method: 'PUT', body: JSON.stringify({ Name: name, Port: 1 }) });
    },
    async read() {
      const keys = await fetch(`${url}/v1/kv/?keys`);
      const services = await (await fetch(`${url}/v1/agent/services`)).json();
      return [keys.status === 404 ? [] : await keys.json(), Object.keys(services)];
    },
    async stop() {
      program.signal('SIGTERM');
      await program.ended();
    },
    async kill() {
      program.signal('SIGKILL');
      await program.ended();
    },
  };
}

it('each of two agents finds its own keys and registrations after a crash, until its folder is deleted', async () => {
  const places = [
    ['--bind', `127.0.0.1:${await freePort()}`],
    ['--name', '..', ...ANY_PORT],
  ];
  const first = await Promise.all(places.map((flags) => start(...flags)));
  await Promise.all(first.map((agent, i) => agent.write(`s${i}`)));
  await Promise.all(first.map((agent) => agent.kill()));
  const [a, b] = [await start(...places[0]), await start(...places[1])];
  expect([await a.read(), await b.read()]).toEqual([
    [['s0'], ['s0']],
    [['s1'], ['s1']],
  ]);
  await b.kill();
  rmSync(join(state(), 'agent-..'), { recursive: true });
  expect(await (await start(...places[1])).read()).toEqual([[], []]);
});

it('an agent does not bring its keys into a cluster with another label', async () => {
  const blue = await start('--name', 'a', ...ANY_PORT, '--label', 'blue');
  await blue.write('s');
  await blue.kill();
  expect(await (await start('--name', 'a', ...ANY_PORT, '--label', 'green')).read()).toEqual([[], []]);
});

async function writeWith(keys: string, flags = NAMED) {
  const agent = await startWith(keys, flags);
  await agent.write('s');
  return agent;
}

/** Expects that the agent refuses to start with these keys, and returns the file that it says to delete. */
async function refusedWith(keys: string, flags = NAMED, other = 'keys'): Promise<string> {
  const program = machine.start([...agentFlags, ...flags], env({ HEARSAY_KEYS: keys }));
  await program.until(/dashboard: |with other .*\n/);
  expect(program.output).toMatch(new RegExp(`with other ${other}.*--data-dir FOLDER`));
  expect(await program.ended()).toBeGreaterThan(0);
  return /delete (\S+)/.exec(program.output)?.[1] ?? '';
}

it.each([
  [KEY_A, KEY_B],
  [KEY_A, 'none'],
  ['', KEY_B],
])('data that was saved with the keys %j stays out of a cluster with %j', async (before, after) => {
  await (await writeWith(before)).kill();
  const file = await refusedWith(after);
  expect(readFileSync(file, 'utf8')).not.toContain(KEY_A);
  const same = await startWith(before);
  expect(await same.read()).toEqual(KEPT);
  await same.kill();
  rmSync(file);
  expect(await (await startWith(after)).read()).toEqual(KEPT);
});

it('a folder without data takes any keys, and then belongs to those alone', async () => {
  await (await startWith(KEY_A)).stop();
  await (await writeWith(KEY_B)).kill();
  await refusedWith(KEY_A);
});

it('the data stays through a key rotation by restarts', async () => {
  await (await writeWith(KEY_A)).kill();
  await (await startWith(`${KEY_A},${KEY_B}`)).kill();
  expect(await (await startWith(KEY_B)).read()).toEqual(KEPT);
});

it('the data stays when a cluster gets its first key', async () => {
  await (await writeWith('none')).kill();
  await (await startWith(KEY_A, [...NAMED, '--verify-incoming=false', '--verify-outgoing=false'])).kill();
  expect(await (await startWith(KEY_A)).read()).toEqual(KEPT);
});

it.each([false, true])('the data stays through a key rotation at run time, with a keys file: %s', async (hasFile) => {
  const flags = hasFile ? [...NAMED, '--keys-file', join(home, 'keys.json')] : NAMED;
  const agent = await writeWith(KEY_A, flags);
  expect(await machine.run(['keys', 'rotate', machine.write('new.key', KEY_B)])).toMatchObject({ code: 0 });
  await agent.kill();
  expect(await (await startWith(hasFile ? KEY_A : KEY_B, flags)).read()).toEqual(KEPT);
});

const joining = (...seeds) => [...NAMED, ...seeds.flatMap((seed) => ['--join', seed])];

it.each(['none', KEY_A])('with the keys %j, the data of staging stays out of production', async (keys) => {
  const options = { keys: keys === 'none' ? keys : [keys] };
  const [staging, production] = [await startNode('web', options), await startNode('web', options)];
  await (await writeWith(keys, joining(staging.self.address))).stop();
  await refusedWith(keys, NAMED, 'seeds');
  const file = await refusedWith(keys, joining(production.self.address), 'seeds');
  expect(production.registry().allNames).toEqual([]);
  rmSync(file);
  expect(await (await startWith(keys, joining(production.self.address))).read()).toEqual(KEPT);
});

it('data that an agent got alone stays out of a cluster that does not answer yet', async () => {
  await (await writeWith('none')).kill();
  await refusedWith('none', joining(`127.0.0.1:${await freePort()}`), 'seeds');
});

it('the data stays when a seed is added, or when new seeds lead to a member of the last run', async () => {
  const [first, second] = [await startNode('first', { keys: 'none' }), await startNode('second', { keys: 'none' })];
  await second.join([first.self.address]);
  await (await writeWith('none', joining(first.self.address))).stop();
  await (await startWith('none', joining(`exec=echo ${second.self.address}`))).stop();
  await Promise.all([first.stop(), second.stop()]);
  const again = await startWith('none', joining('127.0.0.1:1', `exec=echo ${second.self.address}`));
  expect(await again.read()).toEqual(KEPT);
});

it('agents without a name find their data, whichever ports are free', async () => {
  await holdDefaultPorts();
  const startBoth = async () => [await start(), await start()];
  const before = await startBoth();
  await Promise.all(before.map((agent, i) => agent.write(`s${i}`).then(agent.kill)));
  await startNode('program', { bind: undefined, rejoinIntervalMs: 0 });
  const after = await startBoth();
  expect(after[0].program.output).not.toContain(':7946 ');
  expect(await Promise.all(after.map((agent) => agent.read()))).toEqual([
    [['s0'], ['s0']],
    [['s1'], ['s1']],
  ]);
  expect(readdirSync(state())).toHaveLength(2);
});

it('an agent without a name passes over the folder of another cluster only for one of its own', async () => {
  await holdDefaultPorts();
  const [a, b] = [await writeWith(KEY_A, []), await startWith(KEY_B, [])];
  await b.write('b');
  await Promise.all([a.kill(), b.kill()]);
  await refusedWith('none', []);
  expect(await (await startWith(KEY_B, [])).read()).toEqual([['b'], ['b']]);
});

// Guarantee release-2
it('an agent without a name takes over the latest folder of release 0.9.0, but not that of a fixed port', async () => {
  await holdDefaultPorts();
  const folderOf = (port) => join(state(), `agent-${fileName(`${hostname()}-${port}`)}`);
  for (const port of [8190, 8191])
    cpSync(join(ROOT, 'test/released/97fb6611/agent'), folderOf(port), { recursive: true });
  rmSync(join(folderOf(8190), 'services.json'));
  utimesSync(folderOf(8190), 1, 1);
  await (await writeWith('', ['--name', `${hostname()}-8192`, ...ANY_PORT])).kill();
  expect(await (await start()).read()).toEqual([
    ['app/bytes', 'app/limit', 'köln'],
    ['web-1', 'db'],
  ]);
  expect(readdirSync(state())).toHaveLength(3);
});

it('a folder that is given goes with any keys', async () => {
  const flags = [...NAMED, '--data-dir', join(home, 'data')];
  await (await writeWith(KEY_A, flags)).kill();
  expect(await (await startWith(KEY_B, flags)).read()).toEqual(KEPT);
});

it('an agent does not start in the folder of a running one', async () => {
  await start('--name', 'a', ...ANY_PORT);
  const refusal = { output: expect.stringMatching(/another agent uses .*agent-a\. .*--data-dir FOLDER/) };
  const otherSession = env({ XDG_RUNTIME_DIR: testFolder() });
  expect(await machine.run([...agentFlags, '--name', 'a', ...ANY_PORT], otherSession)).toMatchObject(refusal);
  const sameFolder = ['--data-dir', join(state(), 'agent-a')];
  expect(await machine.run([...agentFlags, '--name', 'b', ...ANY_PORT, ...sameFolder])).toMatchObject(refusal);
  expect(readdirSync(state())).toEqual(['agent-a']);
});

it('an agent keeps its folder when its runtime folder is removed, and a copy of the folder is free', async () => {
  const [data, copy] = [join(home, 'data'), join(home, 'copy')];
  const first = await writeWith('', [...NAMED, '--data-dir', data]);
  rmSync(join(machine.runtime, 'hearsay'), { recursive: true });
  const second = [...ANY_PORT, '--name', 'b', '--data-dir'];
  expect((await machine.run([...agentFlags, ...second, data])).output).toContain(`another agent uses ${data}`);
  // Paused, so that no file is replaced during the copy.
  first.program.signal('SIGSTOP');
  execFileSync('cp', ['-a', data, copy]);
  first.program.signal('SIGCONT');
  expect(await (await start(...second, copy)).read()).toEqual(KEPT);
});

it('`config check` refuses a default folder that cannot be made, which --dev does not need', async () => {
  const homeless = env({ HOME: machine.write('file', '') });
  const refusal = { code: 1, output: expect.stringMatching(/dataDir: .*--data-dir FOLDER/) };
  expect(await machine.run(['config', 'check'], homeless)).toEqual(refusal);
  expect(await machine.run(['config', 'check', '--data-dir', join(home, 'data')], homeless)).toMatchObject({ code: 0 });
  await machine.start([...agentFlags, '--dev'], homeless).until(/dev-1 is ready/);
});

it('a reload works while the data folder cannot be written', async () => {
  const { program } = await start(...NAMED);
  rmSync(join(home, '.local'), { recursive: true, maxRetries: 5 });
  writeFileSync(join(home, '.local'), '');
  program.signal('SIGHUP');
  await program.until(/settings (reloaded|stay)/);
  expect(program.output).toContain('settings reloaded');
});

it('an agent that cannot make its folder does not start, and names the flag', async () => {
  const { code, output } = await machine.run(
    [...agentFlags, '--name', 'a', ...ANY_PORT],
    env({ HOME: machine.write('file', '') }),
  );
  expect(code).toBeGreaterThan(0);
  expect(output).toMatch(/dataDir: .*--data-dir FOLDER/);
});

it.each([[['--dev']], [ANY_PORT]])('an agent with %j keeps nothing', async (flags) => {
  const agent = await start(...flags);
  await agent.write('s');
  expect(await agent.read()).toEqual([['s'], ['s']]);
  expect(existsSync(state())).toBe(false);
});
