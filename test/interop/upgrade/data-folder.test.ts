// The default data folder of an agent without a name, through an upgrade and a rollback.
import { Cluster } from 'hearsay';
import { expect, onTestFinished, test } from 'vitest';
import { Folder } from '../../../scripts/helpers/programs.mjs';
import { CLI } from '../../helpers/files.ts';
import { testFolder } from '../../helpers/folders.ts';
import { holdDefaultPorts } from '../../helpers/servers.ts';
import { RELEASE } from './last-release.ts';

// Guarantee release-2
test("the last release's default folder opens whole at another port, and after a rollback", async () => {
  await holdDefaultPorts();
  const [home, programs] = [testFolder(), new Folder()];
  onTestFinished(() => programs.end());
  const env = { XDG_STATE_HOME: home, XDG_RUNTIME_DIR: home, NO_COLOR: '1' };
  /** Adds a key and a service, and returns the names of all. */
  const run = async (cli, name) => {
    const agent = programs.node([cli, 'agent', '--join', '127.0.0.1', '--http', '0', '--log-format', 'text'], env);
    await agent.until(/dashboard: .*\n/);
    const api = `${/dashboard: (\S+)/.exec(agent.output)[1]}/v1`;
    const read = async (path) => (await fetch(`${api}/${path}`)).json();
    await expect
      .poll(async () => (await fetch(`${api}/kv/${name}`, { method: 'PUT' })).status, { timeout: 60_000 })
      .toBe(200);
    await fetch(`${api}/agent/service/register`, { method: 'PUT', body: JSON.stringify({ Name: name }) });
    const names = [await read('kv/?keys'), Object.keys(await read('agent/services'))];
    await agent.stop();
    return names.map((list) => list.sort().join(''));
  };
  const old = `${RELEASE}/dist/cli/main.js`;
  expect(await run(old, 'a')).toEqual(['a', 'a']);
  const program = await Cluster.start({ name: 'program' });
  onTestFinished(() => program.stop());
  expect(await run(CLI, 'b')).toEqual(['ab', 'ab']);
  await program.leave();
  expect(await run(old, 'c')).toEqual(['abc', 'abc']);
}, 300_000);
