// @module-tag long
// Services and keys from the command line, with two agents.
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Machine } from './machine.ts';

const machine = new Machine();
beforeAll(async () => {
  await machine.agent('one');
  await machine.agent('two');
});
afterAll(() => machine.end());

const run = (...args: string[]) => machine.run(args);
const there = ['--agent', 'two'];

it('a service that a command registers is listed and watched at another agent, until it is deregistered', async () => {
  const watch = machine.start(['watch', 'web', ...there]);
  const registered = await run('register', 'web', '--port', '80', '--tag', 'v2', '--meta', 'a=b', '--ttl', '1h');
  expect(registered).toEqual({ code: 0, output: 'web is registered. `hearsay services web` shows its health\n' });
  await watch.until(/^one {2}127\.0\.0\.1:80 {2}critical {2}v2$/m);
  expect((await run('services', 'web', ...there)).output).toContain('critical');
  expect(await run('deregister', 'web')).toEqual({ code: 0, output: 'web is deregistered\n' });
  await watch.until(/^one {2}127\.0\.0\.1:80 {2}gone {2}v2$/m);
  watch.signal('SIGINT');
  expect(await watch.ended()).toBe(0);
});

it('a service that nobody offers is named as such, and a failing check has its reason', async () => {
  const none = await run('services', 'nope');
  expect(none).toMatchObject({ code: 1, output: expect.stringContaining('no member offers "nope"') });
  const watch = machine.start(['watch', 'api']);
  await watch.until(/waiting for the first instance of "api"/);
  await run('register', 'api', '--port', '81', '--tcp', '127.0.0.1:1');
  await watch.until(/^one {2}127\.0\.0\.1:81 {2}critical$/m);
  await expect
    .poll(async () => (await run('services', 'api')).output, { timeout: 10_000 })
    .toMatch(/critical .*ECONNREFUSED/);
  watch.signal('SIGINT');
  expect(await watch.ended()).toBe(0);
});

it('a wrong registration ends with the fault and a code that tells whose it is', async () => {
  expect(await run('register')).toMatchObject({ code: 2, output: expect.stringContaining('needs the name') });
  expect(await run('register', 'a\nb')).toMatchObject({ code: 1, output: expect.stringContaining('name: expected') });
  expect(await run('deregister', 'none')).toMatchObject({ code: 1, output: expect.stringContaining('No service') });
  const file = machine.write('service.json', '{ "service": { "name": "db", "port": 5432 } }');
  expect(await run('register', '--file', file, '--format', 'json')).toMatchObject({
    code: 0,
    output: '{\n  "registered": "db"\n}\n',
  });
});

it('keys are written at one agent and read at another', async () => {
  expect(await run('kv', 'put', 'app/limit', '100')).toEqual({ code: 0, output: '' });
  await run('kv', 'get', 'other', ...there);
  const { code, output } = await run('kv', 'get', 'app/limit', ...there);
  expect({ code, output }).toEqual({ code: 0, output: '100\n' });
  expect((await run('kv', 'list', 'app/')).output).toBe('app/limit\n');
  expect((await run('kv', 'delete', 'app/limit')).code).toBe(0);
  expect(await run('kv', 'get', 'app/limit')).toEqual({ code: 1, output: 'hearsay: there is no key "app/limit"\n' });
  expect((await run('kv', 'list')).output).toBe('');
});
