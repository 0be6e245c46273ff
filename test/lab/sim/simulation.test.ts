import { describe, expect, it } from 'vitest';
import { ROW } from '../../../src/core/kernels/layout.ts';
import { hasNativeClass } from '../../../src/core/kernels/native.ts';
import { bytesOf, toHex } from '../../../src/core/util/bytes.ts';
import { HASH_START, hash32 } from '../../../src/core/util/hash.ts';
import { Keyring } from '../../../src/core/wire/keyring.ts';
import {
  BoundsChecker,
  CalmChecker,
  FalsePositiveChecker,
  flipFlop,
  IncarnationChecker,
  LATENCY,
  OwnershipChecker,
  Simulation,
  SuspicionChecker,
  TombstoneChecker,
} from '../../../src/lab/sim/index.ts';
import { LONG_SWEEP } from '../../helpers/long.ts';
import { acquainted, joined } from '../../helpers/simulations.ts';
import { sweep } from '../../helpers/sweep.ts';

const backends = hasNativeClass('MemberTable') ? (['js', 'native', 'mixed'] as const) : (['js'] as const);

/**
 * A run with every kind of fault, with encryption and a replicated map. Returns one line per event, and a
 * hash of all packets.
 */
function eventful(backend: (typeof backends)[number], seed: number): string[] {
  const lines: string[] = [];
  let packets = HASH_START;
  const key = new Uint8Array(16).fill(7);
  const sim = new Simulation({
    seed,
    backend,
    tuning: { keyring: Keyring.create([key], key) },
    network: { latency: LATENCY.lan, loss: 0.05, duplication: 0.05, reordering: 0.1, brokenStreams: 0.1 },
    trace: (line) => lines.push(line),
  });
  const bytes = {
    name: 'bytes',
    packet: (_: unknown, packet: Uint8Array) => (packets = hash32(packets, toHex(packet))),
  };
  sim.check(IncarnationChecker.of(sim), new BoundsChecker(), bytes);
  sim.addNodes(sweep(9, 12));
  for (const name of ['n0', 'n8']) sim.map(name, 'words').set(name, 'a value');
  sim.joinAll();
  sim.act('n1', (engine, now) => engine.broadcast(now, bytesOf('hello')));
  sim.crash('n2');
  sim.pause('n3', 2000);
  sim.run(sweep(8000, 20_000));
  const heal = sim.partition(['n4', 'n5', 'n6']);
  sim.run(15_000);
  heal();
  sim.restart('n2');
  sim.act('n2', (engine, now) => engine.join(now, [sim.node('n0').address]));
  sim.act('n7', (engine, now) => engine.leave(now));
  sim.run(sweep(10_000, 30_000));
  return [...lines, `packets ${packets}`, ...sim.map('n8', 'words').dump()];
}

describe('the simulator', () => {
  it.each(sweep(backends.slice(-1), backends))(
    'on %s one seed gives the same run twice, and another seed gives another run',
    LONG_SWEEP,
    (backend) => {
      const first = eventful(backend, 11);
      expect(first.length).toBeGreaterThan(200);
      expect(eventful(backend, 11)).toEqual(first);
      expect(eventful(backend, 12)).not.toEqual(first);
    },
  );

  it.runIf(backends.length > 1)(
    'the packets are the same on native kernels, TypeScript kernels and a mix of both',
    LONG_SWEEP,
    () => {
      const traces = backends.map((backend) => eventful(backend, 5));
      for (const trace of traces) expect(trace).toEqual(traces[0]);
    },
  );

  it('a simulated cluster detects a crash within the time of the suspicion formula', () => {
    const sim = joined(30, { seed: 3, profile: 'lan' });
    sim.crash('n7');
    const took = sim.until(() => sim.up.every((node) => node.member('n7')?.status === 2), 30_000);
    // The shortest suspicion is 4 x log10(30) x 1 s = 5.9 s, the longest 35.4 s if nobody confirms it.
    expect(took).toBeGreaterThan(5_900);
    expect(took).toBeLessThan(12_000);
  });

  it('a quiet cluster with 1 % packet loss declares nobody dead in ten minutes', LONG_SWEEP, () => {
    const sim = new Simulation({ seed: 4, network: { loss: 0.01 } });
    const deaths = FalsePositiveChecker.of(sim, 0);
    sim.check(deaths);
    sim.addNodes(sweep(8, 20));
    sim.joinAll();
    sim.run(600_000);
    expect(deaths.count).toBe(0);
    expect(sim.isConverged()).toBe(true);
  });

  it('a process that pauses for two seconds is not declared dead, and a one-way cut is noticed', () => {
    const sim = new Simulation({ seed: 5, profile: 'lan' });
    const deaths = FalsePositiveChecker.of(sim);
    sim.check(deaths);
    sim.addNodes(10);
    sim.joinAll();
    for (let i = 0; i < 5; i++) {
      sim.pause('n4', 2000);
      sim.run(10_000);
    }
    expect(deaths.count).toBe(0);
    sim.rule(flipFlop(['n4'], 1e9, 0));
    sim.until(() => deaths.members.has('n4'), 60_000);
  });

  it('clocks that run 2 % apart cause no failures', () => {
    const sim = new Simulation({ seed: 6 });
    const deaths = FalsePositiveChecker.of(sim, 0);
    sim.check(deaths, IncarnationChecker.of(sim));
    for (let i = 0; i < 10; i++) sim.addNode(`n${i}`, { clockRate: 0.98 + i * 0.004 });
    sim.joinAll();
    sim.run(120_000);
    expect(sim.isConverged()).toBe(true);
  });

  it('an error names the seed when a condition does not come true', () => {
    const sim = new Simulation({ seed: 77 });
    sim.addNode('a');
    expect(() => sim.until(() => false, 1000)).toThrow(/1000 ms of virtual time \(seed 77\)/);
    expect(() => sim.addNode('a')).toThrow(/no node has yet/);
    expect(() => sim.node('b')).toThrow(/no node has the name "b"/);
  });

  it('a checker reports a member whose incarnation went back', () => {
    const sim = new Simulation({ seed: 8 });
    sim.addNodes(2);
    const checker = IncarnationChecker.of(sim);
    const node = sim.node('n0');
    const member = { ...sim.node('n1').engine.self, incarnation: 1 };
    checker.event(node, { type: 'dead', member: { ...member, status: 2 } }, 0);
    expect(() => checker.event(node, { type: 'join', member }, 1)).toThrow(/only with a higher one/);
    expect(() => checker.event(node, { type: 'suspect', member: { ...member, incarnation: 0, status: 1 } }, 1)).toThrow(
      /had seen 1/,
    );
  });

  it('a checker reports an incarnation that its member never had', () => {
    const sim = together(9);
    const checker = new OwnershipChecker();
    checker.afterRun(sim);
    const { table } = sim.node('n0').kernels;
    const slot = table.find(bytesOf('n1'));
    const at = (table.rowsOffset + slot * ROW.stride + ROW.incarnation) >>> 2;
    table.u32[at] = 9;
    expect(() => checker.afterRun(sim)).toThrow(/ownership: n0 holds n1 at incarnation 9, which itself is at 1/);
  });

  it('checkers report a return without a new incarnation, traffic in a calm, and too many failed probes', () => {
    const sim = together(10);
    const node = sim.node('n0');
    const member = sim.node('n1').engine.self;
    const tombstones = new TombstoneChecker();
    tombstones.event(node, { type: 'join', member }, 0);
    tombstones.bury(['n1']);
    expect(() => tombstones.event(node, { type: 'join', member }, 5)).toThrow(/at 5 ms n0 heard "join" of n1/);

    const calm = new CalmChecker();
    calm.event(node, { type: 'suspect', member }, 0);
    calm.begin(sim);
    sim.run(5000);
    calm.end(sim, 1000);
    calm.begin(sim);
    expect(() => calm.event(node, { type: 'suspect', member }, 6)).toThrow(/heard "suspect" of n1/);
    for (let i = 0; i < 50; i++) sim.act('n0', (engine, now) => engine.broadcast(now, new Uint8Array(1000)));
    sim.run(5000);
    expect(() => calm.end(sim, 1000)).toThrow(/packets in \d periods of 4 members, expected at most/);

    calm.begin(sim);
    const nowhere = { ip: Uint8Array.of(10, 9, 9, 9), port: 7946 };
    for (let i = 0; i < 500; i++) sim.act('n0', (engine, now) => engine.reconnect(now, 'gone', nowhere));
    expect(() => calm.end(sim, 1000)).toThrow('500 pings for failed members, expected at most 128');

    const suspicions = new SuspicionChecker();
    suspicions.begin(sim);
    sim.partition(['n0', 'n1']);
    sim.run(8000);
    expect(() => suspicions.end(sim, 0)).toThrow(/failed probes, expected 0.0/);
    suspicions.begin(sim);
    expect(() => suspicions.event(node, { type: 'dead', member }, 7)).toThrow(/declared n1 dead/);
  });

  it('packets wait on a slow link, and are lost when too many wait', () => {
    const arrivals = (bandwidth: number, queueBytes: number): number => {
      const network = { latency: { kind: 'fixed', ms: 1 }, bandwidth, queueBytes } as const;
      const sim = joined(2, { seed: 4, tuning: { compression: false }, network });
      const { address } = sim.node('n1');
      for (let i = 0; i < 20; i++)
        sim.act('n0', (engine, now) => engine.send(now, address, new Uint8Array(1000), false));
      sim.run(500);
      return sim.node('n1').messages().length;
    };
    expect(arrivals(0, 1)).toBe(20);
    // 10 bytes per ms: a message takes 0.1 s, so five fit into half a second.
    expect(arrivals(10, 1_000_000)).toBe(4);
    expect(arrivals(1000, 3000)).toBeLessThan(6);
  });

  it('a node with a slow processor answers late, and in time again when it is fast', () => {
    const sim = together(11);
    const feed = sim.starve('n1', 700);
    sim.run(30_000);
    expect(sim.node('n0').story()).toContain('suspect n1');
    feed();
    sim.until(() => sim.isConverged(), 120_000);
  });

  it('a restarted member that remembers its incarnation continues from there', () => {
    const sim = together(12);
    sim.crash('n2');
    sim.run(1000);
    sim.restart('n2', { incarnation: 7 });
    expect(sim.node('n2').engine.self.incarnation).toBe(8);
    sim.act('n2', (engine, now) => engine.join(now, [sim.node('n0').address]));
    sim.run(5000);
    expect(sim.node('n1').member('n2')).toMatchObject({ incarnation: 8, status: 0 });
  });

  it('acquaint() gives the same state as joining, and the cluster behaves the same afterwards', () => {
    const sim = acquainted(30, { seed: 13 });
    expect(sim.isConverged()).toBe(true);
    expect(
      new Set(
        sim
          .node('n4')
          .engine.members()
          .map(({ name }) => name),
      ).size,
    ).toBe(30);
    sim.crash('n7');
    sim.until(() => sim.isConverged(), 60_000);
    sim.restart('n7');
    sim.act('n7', (engine, now) => engine.join(now, [sim.node('n0').address]));
    sim.addNode('later');
    sim.act('later', (engine, now) => engine.join(now, [sim.node('n9').address]));
    sim.until(() => sim.isConverged(), 60_000);
    new BoundsChecker().afterRun(sim);
  });
});

/** Four nodes that know each other. */
const together = (seed: number): Simulation => joined(4, { seed, profile: 'lan' }, 10_000);

it('sim.map() may be called in a condition', () => {
  const sim = joined(2, { seed: 1 });
  sim.map('n0', 'm').set('k', 'v');
  expect(sim.until(() => sim.map('n1', 'm').has('k'), 60_000)).toBeLessThan(15_000);
});

it('a checker that would never be called is refused', () => {
  const sim = new Simulation({ seed: 1 });
  expect(() => sim.check({ name: 'idle', settle() {} })).toThrow(
    'checker idle: expected event(), packet() or afterRun()',
  );
});
