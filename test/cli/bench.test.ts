// @module-tag slow
import { afterAll, expect, test } from 'vitest';
import { benchBackends } from '../../src/bench/harness.ts';
import { Machine } from './machine.ts';

const machine = new Machine();
afterAll(() => machine.end());
const ONE_CASE = ['bench', 'ONE PING', '--round-ms', '0'];

test('bench --json reports its progress, and each backend of the chosen cases', async () => {
  const { code, output } = await machine.run([...ONE_CASE, '--json'], { HEARSAY_BACKEND: 'auto' });
  expect([code, output]).toEqual([0, expect.stringContaining('1/1 packet-codec/one ping')]);
  const { results } = JSON.parse(output.slice(output.indexOf('{'), output.lastIndexOf('}') + 1));
  expect(results.map(({ timings }) => Object.keys(timings))).toEqual([benchBackends().map(({ name }) => name)]);
});

test('without the addon, bench says why and measures TypeScript', async () => {
  const { code, output } = await machine.run(ONE_CASE, { HEARSAY_BACKEND: 'js' });
  expect([code, output]).toEqual([
    0,
    expect.stringContaining('Only TypeScript is measured: asked for by HEARSAY_BACKEND'),
  ]);
  expect(output).toMatch(/^packet-codec +TypeScript\n +1\/1 one ping, \d+ bytes +[\d,]+$/m);
});

test('a filter that matches nothing names the suites', async () => {
  expect(await machine.run(['bench', 'nothing'])).toEqual({
    code: 2,
    output: expect.stringContaining('digest, delta'),
  });
});

test('the load test names its backend', async () => {
  const program = machine.start(['loadtest', '--nodes', '5', '--simulate', '--backend', 'js']);
  await program.until(/backend TypeScript: asked for by/);
  program.signal('SIGKILL');
});
