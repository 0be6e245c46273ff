// @module-tag long
// Where an agent without --data-dir keeps its state.
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { freePort } from '../../scripts/programs.mjs';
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

async function start(...flags: string[]) {
  const program = machine.start([...agentFlags, ...flags], env());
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
