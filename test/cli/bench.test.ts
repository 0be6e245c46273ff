// @module-tag long
import { readFileSync } from 'node:fs';
import { afterAll, expect, test } from 'vitest';
import { benchPage, summarize } from '../../src/cli/bench-summary.ts';
import { benchBackends } from '../../src/lab/bench/harness.ts';
import { busyWarning } from '../../src/lab/bench/other-load.ts';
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

test.runIf(benchBackends().length > 1)(
  'bench compares the backends in a load test, and draws the ratios',
  async () => {
    const page = machine.write('bench.html', '');
    const args = ['bench', 'loadtest', '--nodes', '10', '--load-rounds', '2', '--html', page];
    const { code, output } = await machine.run(args, { HEARSAY_BACKEND: 'auto' });
    expect([code, output.match(/(?<=load test \d\/4: )\w+/g)]).toEqual([0, ['native', 'js', 'js', 'native']]);
    expect(output).toMatch(
      /^10 nodes, 10 % fail: CPU +[\d.]+x +[\d.]+ to [\d.]+ +2 rounds: TypeScript [\d,.]+ ms, addon [\d,.]+ ms$/m,
    );
    expect(readFileSync(page, 'utf8').match(/<svg|NaN|undefined/g)).toEqual(['<svg', '<svg', '<svg']);
  },
  120_000,
);

test('the summary keeps ratios near and below 1, and its page has the warning of a busy machine', () => {
  const results = [0.8, 1, 13].map((median) => ({
    suite: 'a',
    name: '<b>',
    medianRound: { js: 340, native: 1.234 },
    ratio: { median, low: 0.5, high: 20 },
  }));
  const summary = summarize(results, [], 10);
  expect(summary).toEqual([{ name: 'a', median: 1, low: 0.8, high: 13, basis: '3 cases' }]);
  const [quiet, busy] = [50, 600].map((othersMs) => busyWarning({ allMs: 0, othersMs: 0 }, { allMs: 1000, othersMs }));
  expect(quiet).toBeUndefined();
  const origin = { commandLine: "hearsay bench '<b>'", version: '1.0.0', backend: 'native', where: 'here' };
  const page = benchPage({ ...origin, rounds: 9, roundMs: 15, nodes: 10, results, load: [], warnings: [busy] });
  expect(page).toMatch(/Passed: .*<h3>a<\/h3>.*>TypeScript 340 ns, addon 1.23 ns</s);
  expect([page.includes('other processes take 60 %'), page.includes('<b>')]).toEqual([true, false]);
});

test('without the addon, bench says why and measures TypeScript', async () => {
  const { code, output } = await machine.run(ONE_CASE, { HEARSAY_BACKEND: 'js' });
  expect([code, output]).toEqual([
    0,
    expect.stringContaining('Only TypeScript is measured: asked for by HEARSAY_BACKEND'),
  ]);
  expect(output).toMatch(/^packet-codec +TypeScript\n +1\/1 one ping, \d+ bytes +[\d,.]+$/m);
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

test('the median of an even number of cases lies between the middle two', () => {
  const results = [1, 3.2, 3.7, 9].map((median) => ({ suite: 'codec', ratio: { median } }));
  expect(summarize(results, [], 10)[0].median).toBeCloseTo(3.45);
});

test('the two times beside a speedup have it as their quotient, although the load has changed between rounds', () => {
  const rounds = [
    [1, 12],
    [10, 23],
    [2, 46],
  ].flatMap(([native, js]) => [
    { backend: 'native', idleCpuMs: native },
    { backend: 'js', idleCpuMs: js },
  ]);
  expect(summarize([], rounds, 10)[0]).toMatchObject({ median: 12, basis: '3 rounds: TypeScript 12 ms, addon 1 ms' });
});
