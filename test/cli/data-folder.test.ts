// @module-tag long
// Where an agent without --data-dir keeps its state.
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { freePort } from '../../scripts/helpers/programs.mjs';
import { testFolder } from '../helpers/folders.ts';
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
async function refusedWith(keys: string): Promise<string> {
  const program = machine.start([...agentFlags, ...NAMED], env({ HEARSAY_KEYS: keys }));
  await program.until(/dashboard: |other keys.*\n/);
  expect(program.output).toMatch(/other keys.*--data-dir FOLDER/);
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

it('a folder that is given goes with any keys', async () => {
  const flags = [...NAMED, '--data-dir', join(home, 'data')];
  await (await writeWith(KEY_A, flags)).kill();
  expect(await (await startWith(KEY_B, flags)).read()).toEqual(KEPT);
});

it('an agent does not start in the folder of a running one', async () => {
  await start('--name', 'a', ...ANY_PORT);
  const refusal = { output: expect.stringMatching(/the agent at .*a\.sock uses .*--data-dir FOLDER/) };
  const otherSession = env({ XDG_RUNTIME_DIR: testFolder() });
  expect(await machine.run([...agentFlags, '--name', 'a', ...ANY_PORT], otherSession)).toMatchObject(refusal);
  const sameFolder = ['--data-dir', join(state(), 'agent-a')];
  expect(await machine.run([...agentFlags, '--name', 'b', ...ANY_PORT, ...sameFolder])).toMatchObject(refusal);
  expect(readdirSync(state())).toEqual(['agent-a']);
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
