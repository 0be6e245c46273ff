// The questions of operators to a cluster (cluster.admin), in virtual time.
import { describe, expect, it } from 'vitest';
import { STATUS } from '../../../src/core/wire/constants.ts';
import type { ClusterAdmin } from '../../../src/index.ts';
import { LATENCY, type NodeOptions, Simulation, type SimulationOptions } from '../../../src/lab/sim/index.ts';
import { LONG } from '../../helpers/long.ts';

function together(count: number, options: SimulationOptions = {}, node: NodeOptions = {}): Simulation {
  const sim = new Simulation({ seed: 5, profile: 'lan', ...options });
  sim.addNodes(count, 'n', node);
  sim.joinAll();
  sim.run(5000);
  return sim;
}

const admin = (sim: Simulation, name = 'n0'): ClusterAdmin => sim.cluster(name).admin;

describe('agreement()', () => {
  it('says that all members know the same ones', LONG, async () => {
    const sim = together(30);
    expect(await admin(sim).agreement()).toEqual({
      asked: 29,
      answered: 29,
      same: 29,
      differ: 0,
      behind: [],
      newsMs: 1600,
    });
    expect(await admin(sim).agreement({ ask: 5 })).toMatchObject({ asked: 5, same: 5 });
  });

  it('names a member that lacks another one, once updates have had the time to reach it', async () => {
    const sim = together(20);
    const isKnown = ({ name }: { readonly name: string }): boolean => name !== 'newcomer';
    sim.addNode('blind', { tuning: { aliveFilter: isKnown } });
    sim.joinAll();
    sim.run(5000);
    sim.addNode('newcomer');
    sim.act('newcomer', (engine, now) => engine.join(now, [sim.node('n3').address]));
    await sim.untilAsync(() => sim.node('n0').member('newcomer') !== undefined, 5000);
    expect((await admin(sim).agreement()).behind).toEqual([]);
    await sim.runAsync(5000);
    const expected = { answered: 21, same: 20, behind: ['blind'] };
    expect(await admin(sim).agreement()).toMatchObject(expected);
    expect(await admin(sim).agreement({ ask: 'all' })).toMatchObject({ asked: 21, ...expected });
  });
});

describe('spread()', () => {
  it('tells when each member has heard of a failure, although their clocks differ', LONG, async () => {
    const sim = new Simulation({ seed: 6, profile: 'lan', network: { latency: { kind: 'fixed', ms: 7 } } });
    for (let i = 0; i < 20; i++) sim.addNode(`n${i}`, { clockRate: 1 + i / 10_000 });
    sim.joinAll();
    const heardMs = new Map<string, number>();
    sim.check({
      name: 'times',
      event: ({ name }, event, nowMs) => void (event.type === 'dead' && heardMs.set(name, nowMs)),
    });
    sim.crash('n9');
    sim.until(() => heardMs.size === 19, 60_000);
    const [latest] = await admin(sim).news();
    expect(latest).toMatchObject({ kind: 'failed', about: 'n9', id: '' });
    const { arrivals, unaware, silent } = await admin(sim).spread(latest as never);
    expect([arrivals.size, unaware, silent]).toEqual([19, [], []]);
    const firstMs = Math.min(...heardMs.values());
    for (const [name, afterMs] of arrivals)
      expect(Math.abs(afterMs - ((heardMs.get(name) as number) - firstMs)), name).toBeLessThan(3);
  });

  it('follows a test rumor, of which no program hears', LONG, async () => {
    const sim = together(50, { network: { latency: LATENCY.wan } });
    const rumor = await admin(sim).rumor();
    await sim.runAsync(100);
    const early = await admin(sim).spread(rumor);
    expect(early.arrivals.size + early.unaware.length).toBe(50);
    expect(early.unaware.length).toBeGreaterThan(20);
    await sim.runAsync(3000);
    const late = await admin(sim).spread(rumor);
    expect(late.arrivals.size).toBe(50);
    expect([...late.arrivals][0]).toEqual(['n0', 0]);
    expect(sim.up.flatMap((node) => node.messages())).toEqual([]);
  });

  it('spreads a test rumor at a steady rate, not in rounds', LONG, async () => {
    const sim = together(100);
    const rumor = await admin(sim).rumor();
    await sim.runAsync(3000);
    const timesMs = [...(await admin(sim).spread(rumor)).arrivals.values()].sort((a, b) => a - b);
    // The logistic curve gives 310 ms, and rounds give 800 ms.
    expect(timesMs[50]).toBeLessThan(550);
  });

  it('follows a broadcast of a program', async () => {
    const sim = together(10);
    await sim.cluster('n4').broadcast('hello');
    await sim.runAsync(3000);
    const [latest] = await admin(sim).news();
    expect(latest).toMatchObject({ kind: 'broadcast', about: 'n4' });
    const { arrivals } = await admin(sim).spread(latest as never);
    expect([...arrivals.keys()].sort()).toEqual([...sim.nodes.keys()].sort());
    expect(arrivals.get('n4')).toBeLessThan(3);
  });
});

describe('suspicions()', () => {
  it('tells why a member was declared dead: who had no answer, who confirmed it, and the time that was left', async () => {
    const sim = together(20, { profile: 'lan' });
    sim.crash('n9');
    await sim.untilAsync(() => sim.node('n0').member('n9')?.status === STATUS.dead, 60_000);
    const [report, ...others] = await admin(sim).suspicions();
    expect(others).toEqual([]);
    expect(report).toMatchObject({ name: 'n9', outcome: 'failed' });
    const steps = report?.steps ?? [];
    expect(steps[0]).toMatchObject({ afterMs: 0, leftMs: report?.longestMs });
    expect(steps.at(-1)).toMatchObject({ kind: 'failed', leftMs: 0 });
    const confirmed = steps.filter(({ kind }) => kind === 'confirmed');
    expect(confirmed.length).toBeGreaterThan(0);
    for (const { by, leftMs } of confirmed) {
      expect(sim.nodes.has(by)).toBe(true);
      expect(leftMs).toBeLessThan(report?.longestMs ?? 0);
    }
  });

  it('tells why a member was not declared dead: it answered', async () => {
    const sim = together(10, { profile: 'lan' });
    sim.pause('n4', 2500);
    await sim.runAsync(20_000);
    const all = (await Promise.all([...sim.nodes.keys()].map((name) => admin(sim, name).suspicions()))).flat();
    const ends = all.filter(({ name }) => name === 'n4').map(({ outcome, steps }) => [outcome, steps.at(-1)?.by]);
    expect(ends.length).toBeGreaterThan(0);
    expect(new Set(ends.map(String))).toEqual(new Set(['answered,n4']));
  });
});

describe('reachability()', () => {
  it('names the members that do not answer, and has the round trips of the others', LONG, async () => {
    const sim = together(50, { network: { loss: 0.1, latency: { kind: 'fixed', ms: 10 } } });
    sim.addNode('plain', { tuning: { extensions: false } });
    sim.joinAll();
    sim.rule(({ to }) => (to === 'n7' ? 'drop' : undefined));
    const { answered, missing } = await admin(sim).reachability();
    expect(missing).toEqual(['n7']);
    expect(answered.size).toBe(49);
    expect(answered.has('plain')).toBe(true);
    for (const ms of answered.values()) expect(ms).toBeCloseTo(20, 0);
  });
});

describe('prune()', () => {
  it('makes failed members left ones everywhere, step by step, and tells how far it is', LONG, async () => {
    const sim = together(60, { tuning: { gossipToTheDeadMs: 600_000 } });
    const failed = Array.from({ length: 40 }, (_, i) => `n${i + 20}`);
    for (const name of failed) sim.crash(name);
    const count = (wanted: number): number =>
      sim.up.flatMap((node) => failed.filter((name) => node.member(name)?.status === wanted)).length;
    await sim.runAsync(90_000);
    expect(count(STATUS.dead)).toBe(20 * 40);
    const progress: string[] = [];
    const pruned = await admin(sim).prune({ onProgress: ({ done, total }) => progress.push(`${done}/${total}`) });
    expect([pruned, ...progress]).toEqual([40, '32/40', '40/40']);
    await sim.runAsync(3000);
    expect(count(STATUS.left)).toBe(20 * 40);
  });

  it('is refuted by a member that lives', async () => {
    const sim = together(10);
    const heal = sim.partition(['n9']);
    await sim.untilAsync(() => sim.node('n0').member('n9')?.status === STATUS.dead, 60_000);
    await expect(admin(sim).prune({ names: ['n9', 'n3'] })).rejects.toThrow('got also n3');
    expect(await admin(sim).prune({ names: ['n9'] })).toBe(1);
    heal();
    await sim.untilAsync(() => sim.isConverged(), 120_000);
  });
});
