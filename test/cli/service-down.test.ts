// @module-tag long
import { afterAll, expect, test } from 'vitest';
import { Machine } from './machine.ts';

const machine = new Machine();
afterAll(() => machine.end());
const run = (...args) => machine.run(args);
const eventually = (...args) => expect.poll(() => run(...args), { timeout: 30_000 });

test('services and drain tell an operator what is down and why, also after a crash and a restart', async () => {
  const one = await machine.agent('one');
  const two = await machine.agent('two');
  await run('register', 'mail', '--port', '25', '--agent', 'two');
  await eventually('services').toEqual({ code: 0, output: 'mail  1 pass\n' });

  expect(await run('drain', 'two', 'web')).toEqual({ code: 1, output: 'hearsay: "two" runs no instance of "web".\n' });
  expect(await run('drain', 'two')).toEqual({ code: 0, output: '1 instance of two drained\n' });
  const down = 'hearsay: "mail" has no passing instance\n';
  await eventually('services', 'mail').toEqual({
    code: 1,
    output: `two  127.0.0.1:25  draining    drained by an operator\n${down}`,
  });
  await run('drain', 'two', '--undo');
  await eventually('services', 'mail').toEqual({ code: 0, output: 'two  127.0.0.1:25  passing\n' });

  two.signal('SIGKILL');
  const crashed = { code: 1, output: `mail   0 of 1 pass  down\n  two  failed       127.0.0.1:25\n${down}` };
  await eventually('services').toEqual(crashed);

  const restart = async (agent) => {
    agent.signal('SIGTERM');
    await agent.ended();
    return machine.agent('one');
  };
  const again = await restart(one);
  const metrics = await (await fetch(`${/dashboard: (\S+)/.exec(again.output)[1]}/metrics`)).text();
  expect(metrics).toContain('hearsay_service_up{service_name="mail"} 0\n');
  expect(metrics).toContain('hearsay_members{status="dead"} 1\n');
  expect(await run('services')).toEqual(crashed);
  expect((await run('members')).output).toMatch(/^two +127\.0\.0\.1:\d+ +failed/m);
  expect(await run('prune')).toEqual({ code: 0, output: '1 failed member pruned\n' });
  expect(await run('services')).toEqual({ code: 0, output: '' });
  await restart(again);
  expect(await run('services')).toEqual({ code: 0, output: '' });
});
