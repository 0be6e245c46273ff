import { fork } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { LONG_SWEEP } from '../../../helpers/long.ts';
import { sweep } from '../../../helpers/sweep.ts';

const MEMBERS = sweep(6, 100);
const POLL = { timeout: sweep(100_000, 600_000), interval: 20 * MEMBERS };

async function startHost() {
  const execArgv = ['--no-warnings', '--import', './scripts/typescript.mjs'];
  const child = fork(new URL('topic-host.ts', import.meta.url), { execArgv });
  onTestFinished(() => void child.kill());
  await once(child, 'message');
  return async (...command) => {
    child.send(command);
    return (await once(child, 'message'))[0];
  };
}

test.runIf(process.platform === 'linux')('publishers leak no descriptor in a rolling restart', LONG_SWEEP, async () => {
  const hosts = await Promise.all([startHost(), startHost()]);
  const onAll = async (...command) => (await Promise.all(hosts.map((host) => host(...command)))).flat();
  const descriptors = async () => (await onAll('descriptors')).reduce((a, b) => a + b);
  const names = [];
  let seeds = [];
  const deploy = async (version) => {
    for (let i = 0; i < MEMBERS; i++) {
      if (names[i]) await hosts[i % 2]('leave', names[i]);
      names[i] = `${version}-${i}`;
      seeds = [await hosts[i % 2]('start', names[i], seeds)];
    }
    await expect.poll(async () => onAll('publish', await onAll('unheard', names)), POLL).toEqual([]);
  };
  const atStart = await descriptors();
  await deploy('old');
  const before = await descriptors();
  expect(before - atStart).toBeGreaterThanOrEqual(2 * MEMBERS * (MEMBERS - 1));
  await deploy('new');
  await expect.poll(descriptors, POLL).toBeLessThanOrEqual(before);
  await onAll('stop');
  await expect.poll(descriptors, POLL).toBeLessThanOrEqual(atStart);
});
