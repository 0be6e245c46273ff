// @module-tag long
// The load test on real sockets, with few nodes.
import { totalmem } from 'node:os';
import { describe, expect, it } from 'vitest';
import { nativeUdp } from '../../../src/core/transport/native.ts';
import { addressOf, indexOf, ipOf } from '../../../src/lab/loadtest/addresses.ts';
import { htmlReport } from '../../../src/lab/loadtest/html.ts';
import { type LoadTestReport, problemOf } from '../../../src/lab/loadtest/report.ts';
import { checkMemory, type LoadTestOptions, runLoadTest, scenarioOf } from '../../../src/lab/loadtest/run.ts';
import { SCENARIOS, type Scenario } from '../../../src/lab/loadtest/scenarios.ts';
import { simulateLoadTest } from '../../../src/lab/loadtest/simulated.ts';
import { SWEEP, sweep } from '../../helpers/sweep.ts';

/** A thread that a busy machine leaves waiting must not be declared dead. */
const PATIENT = { fastSuspicionMs: 30_000 };

function test(options: Partial<LoadTestOptions>, run = runLoadTest): Promise<LoadTestReport> {
  return run({
    nodes: 40,
    threads: 2,
    profile: 'fast',
    tuning: {},
    backend: undefined,
    udp: 'auto',
    scenario: scenarioOf('kill-10%'),
    start: 'acquainted',
    durationMs: 2000,
    settleMs: 1000,
    seed: 1,
    signal: AbortSignal.timeout(60_000),
    progress: () => undefined,
    ...options,
  });
}

function pageOf(report: LoadTestReport, more = {}): string {
  const settings = { tuning: {}, keys: false, zones: 0, settleMs: 1000, rehearsal: false, maxP99: undefined };
  const origin = { commandLine: 'hearsay loadtest', version: '1.0.0', backend: 'js', where: '' };
  return htmlReport(report, { ...settings, ...origin, problem: problemOf(report), ...more });
}

describe('a load test', () => {
  it.each(nativeUdp() ? (['dgram', 'batched'] as const) : (['dgram'] as const))(
    'a load test counts every dead declaration about killed nodes (%s sockets)',
    async (udp) => {
      // Only a thread that waits for seconds can be taken for dead.
      const report = await test({ udp, tuning: { ringTimeoutMs: 500, fastSuspicionMs: 3000 } });
      expect(report).toMatchObject({ packets: udp, killed: 4, verdictsExpected: 4 * 36, verdicts: 4 * 36, accused: 0 });
      expect(report.every?.max).toBeGreaterThanOrEqual(report.first?.max ?? 0);
      expect(report.perNode.packets.mean).toBeGreaterThan(1);
      expect(report.curve.at(-1)?.[1]).toBe(4 * 36);
      const html = pageOf(report, { where: 'here & now.', backend: 'native' });
      expect(html).toContain('here &#38; now.');
      expect(html).toContain('<li>compression: off</li>');
      expect(html.includes('<li>sockets: ')).toBe(udp === 'batched');
      expect(html).not.toMatch(/NaN|undefined|https?:/);
    },
  );

  it.each([
    ['on sockets', runLoadTest],
    ['in the simulator', simulateLoadTest],
  ])('every node learns of the deaths in all zones, %s', async (_, run) => {
    const report = await test({ nodes: 120, zones: 3, tuning: { ringTimeoutMs: 500, fastSuspicionMs: 3000 } }, run);
    expect(report).toMatchObject({ killed: 12, verdicts: 12 * 108, accused: 0, areAllAgreed: true });
  });

  it('all nodes of a load test join through one seed and see each other', async () => {
    const report = await test({
      nodes: 24,
      start: 'join',
      tuning: PATIENT,
      scenario: scenarioOf('steady'),
      durationMs: 1000,
      backend: 'js',
    });
    expect(report.joinMs).toBeGreaterThan(0);
    expect(report).toMatchObject({ live: 24, seen: { min: 24, max: 24 }, areAllAgreed: true });
    expect([report.verdictsExpected, report.accused]).toEqual([0, 0]);
  });

  it('a load test measures a storm of joins that it starts itself', async () => {
    const report = await test({ nodes: 24, tuning: PATIENT, scenario: scenarioOf('join-storm'), durationMs: 500 });
    expect(report).toMatchObject({ start: 'join', killed: 0, accused: 0 });
    expect(report).toMatchObject({ live: 24, seen: { min: 24, max: 24 }, areAllAgreed: true });
    expect(report.joinMs).toBeLessThan(report.measuredMs);
  });

  it.each([
    ['on sockets', runLoadTest, 4],
    ['in the simulator', simulateLoadTest, 1],
  ])('a load test counts when broadcasts arrive, %s', async (_, run, copiesMax) => {
    const report = await test({ tuning: PATIENT, scenario: scenarioOf('broadcast') }, run);
    expect(report.broadcasts).toMatchObject({ sent: 2, expected: 78, delivered: 78, counted: 78 });
    expect(report.broadcasts?.copies).toBeGreaterThanOrEqual(1);
    // On sockets a busy machine answers late, so some members get the message again.
    expect(report.broadcasts?.copies).toBeLessThanOrEqual(copiesMax);
    expect(report.broadcasts?.known?.max).toBeGreaterThanOrEqual(report.broadcasts?.arrivals?.p50 ?? Infinity);
    expect(problemOf(report)).toBeUndefined();
    expect(pageOf(report)).toContain('<td>every other node has it (78 of 78)</td>');
  });

  it('nodes that were declared dead refute that, and then the cluster is idle again', async () => {
    let latest = { packetsPerSecond: 0 };
    const run: Scenario['run'] = async (stage) => {
      stage.pause([7, 8, 9], 3000);
      await stage.wait(4000);
      await stage.untilViews(30_000);
      // An idle node sends five packets a second. Endless refutations would make it more than twenty.
      do await stage.wait(1000);
      while (latest.packetsPerSecond > 200 * 7);
    };
    const report = await test({
      nodes: 200,
      threads: 1,
      scenario: { ...scenarioOf('steady'), run },
      progress: (moment) => {
        latest = moment;
      },
    });
    expect(report).toMatchObject({ seen: { min: 200, max: 200 }, areAllAgreed: true });
  });

  it('a load test heals a partition', async () => {
    const partition = scenarioOf('partition');
    // The partition lasts until each node sees exactly its half, however busy the machine is.
    const run: Scenario['run'] = (stage) => partition.run(Object.assign(stage, { wait: async () => {} }), 60_000);
    const report = await test({
      nodes: 20,
      // On a busy machine, the nodes of one thread would declare those of a waiting thread dead.
      threads: 1,
      scenario: { ...partition, run },
      rejoinIntervalMs: 1000,
    });
    expect(Math.min(...report.trace.map(([, least]) => least))).toBe(10);
    expect(report).toMatchObject({ live: 20, areAllAgreed: true });
    expect(pageOf(report)).toMatch(/split after<.td><td>[\d.]+ s.*again after<.td><td>[\d.]+ s/s);
  });

  it('a load test refuses unknown and impossible options before it starts', () => {
    expect(() => scenarioOf('kill-2')).toThrow(/scenario: expected one of steady, kill-1,/);
    expect(() => checkMemory(10_000_000)).toThrow(
      /nodes: 10000000 take about \d+\.\d GiB, and \d+\.\d GiB are free here; about \d+ would fit/,
    );
  });

  it('on macOS the memory check does not depend on the free pages', () => {
    const available = ((0.75 * totalmem()) / 2 ** 30).toFixed(1);
    expect(() => checkMemory(10_000_000, 'darwin')).toThrow(`and ${available} GiB are free`);
  });

  it('each node of a load test has its own address', () => {
    for (const index of [0, 1, 254, 255, 65_534, 65_535, 99_999]) expect(indexOf(ipOf(index))).toBe(index);
    expect(indexOf(Uint8Array.of(127, 0, 0, 1))).toBe(-1);
    expect(addressOf(3, [7000, 7001])).toEqual({ ip: ipOf(3), port: 7001 });
  });
});

describe('a simulated load test', () => {
  const simulate = (options: Partial<LoadTestOptions>): Promise<LoadTestReport> => test(options, simulateLoadTest);

  it('a simulated load test reports the same fields as a real one, and the same numbers twice', async () => {
    const [a, b] = await Promise.all([simulate({}), simulate({})]);
    expect(a).toMatchObject({
      packets: 'simulated',
      killed: 4,
      verdictsExpected: 4 * 36,
      verdicts: 4 * 36,
      accused: 0,
    });
    expect(a.every?.p50).toBeGreaterThan(100);
    expect([a.every, a.perNode, a.trace]).toEqual([b.every, b.perNode, b.trace]);
    const html = pageOf(a);
    expect(html).toMatch(/<h1>.*, TypeScript backend<\/h1>.*>most at any node<.*>fewest at any node</s);
    expect(html).toContain('<p class="note">simulated, seed 1,');
    // A simulated run says nothing about the machine, and has no complaints.
    expect(html).not.toMatch(/event loops|class="bad"/);
  });

  it('a simulated load test says which dead declarations are missing and who disagrees', async () => {
    const scenario: Scenario = {
      name: 'cut short',
      what: 'some are killed, and nobody waits for the verdicts',
      run: async (stage) => stage.kill(stage.pick(4)),
    };
    const report = await simulate({ scenario });
    expect(report).toMatchObject({ live: 36, seen: { min: 40, max: 40 }, areAllAgreed: false });
    expect(problemOf({ ...report, verdictsExpected: 0 })).toBe('in the end, not all nodes see exactly the live ones');
    expect(problemOf(report)).toBe('144 dead declarations are missing');
    const html = pageOf(report);
    expect(html).toContain('<p class="bad">Failed: 144 dead declarations are missing.</p>');
    expect(html).toContain('<td>36; 40</td>');
  });

  it.each(SCENARIOS.map(({ name }) => name))(
    'the simulated load test plays scenario %s to its end',
    SWEEP,
    async (name) => {
      const nodes = sweep(20, 40);
      const report = await simulate({ nodes, scenario: scenarioOf(name), durationMs: 3000, rejoinIntervalMs: 1000 });
      const live = nodes - (/^kill|flip|some$/.test(name) ? report.killed : 0);
      expect(report).toMatchObject({ live, areAllAgreed: true });
      expect(problemOf(report)).toBeUndefined();
      expect(report.verdicts).toBeGreaterThanOrEqual(report.verdictsExpected);
      expect(report.perNode.packets.mean).toBeGreaterThan(1);
    },
  );
});
