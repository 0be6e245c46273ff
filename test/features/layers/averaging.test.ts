// Averaging and the size of the network (protocol §22), in simulated clusters.
import { describe, expect, it } from 'vitest';
import { hasNativeClass } from '../../../src/core/kernels/native.ts';
import type { GossipEngine } from '../../../src/core/protocol/engine.ts';
import type { Address } from '../../../src/core/util/address.ts';
import { fromHex, toHex } from '../../../src/core/util/bytes.ts';
import { MESSAGE } from '../../../src/core/wire/constants.ts';
import {
  AVERAGE_ID_BYTES,
  AVERAGE_KIND,
  AVERAGINGS_MAX,
  CYCLES_MAX,
  encodeAverage,
  JOINED_MAX,
  parseAverage,
} from '../../../src/features/layers/averaging/averaging.ts';
import { Simulation, type SimulationOptions } from '../../../src/lab/sim/index.ts';
import { compound } from '../../core/kernels/packet-codec.fixtures.ts';
import { LONG, LONG_SWEEP } from '../../helpers/long.ts';
import { acquainted } from '../../helpers/simulations.ts';
import { SWEEP, seedsTo, sweep } from '../../helpers/sweep.ts';

const cluster = (n: number, options: SimulationOptions = {}): Simulation =>
  acquainted(n, { seed: n, ...options }, 2000);

function ask(engine: GossipEngine, nowMs: number, cycles?: number): number {
  return engine.commandLayer(nowMs, 'averaging', 'estimate', { cycles });
}

/** The estimate of node `name`. */
function estimate(sim: Simulation, name: string, cycles?: number): number {
  const request = sim.act(name, (engine, now) => ask(engine, now, cycles));
  let found: number | undefined;
  sim.until(() => {
    const done = sim.node(name).events.find((event) => event.type === 'done' && event.request === request);
    if (done?.type === 'done') found = done.value as number;
    return done !== undefined;
  }, 120_000);
  return found as number;
}

describe('averaging', () => {
  it.each([1, 2, 3, 10, sweep(50, 200)])('averaging counts %i members', SWEEP, (n) => {
    expect(estimate(cluster(n), 'n0')).toBeCloseTo(n, 1);
  });

  const members = sweep(50, 300);
  it(`averaging counts ${members} members to a thousandth, and follows crashes and joins`, LONG_SWEEP, () => {
    const sim = cluster(members, { history: 100 });
    expect(Math.abs(estimate(sim, 'n7') / members - 1)).toBeLessThan(0.001);
    for (let i = 10; i < 50; i++) sim.crash(`n${i}`);
    sim.until(() => sim.isConverged(), 120_000);
    expect(Math.abs(estimate(sim, 'n7') / (members - 40) - 1)).toBeLessThan(0.001);
  });

  it('an averaging ends on all members and costs nothing afterwards', LONG, () => {
    const sim = cluster(50);
    estimate(sim, 'n3', 30);
    sim.run(3000);
    const before = sim.up.reduce((sum, { engine }) => sum + engine.stats.layerMessagesReceived, 0);
    expect(before).toBeGreaterThan(50 * 25);
    sim.run(20_000);
    expect(sim.up.reduce((sum, { engine }) => sum + engine.stats.layerMessagesReceived, 0)).toBe(before);
  });

  it('averaging is wrong by only a few per cent when packets are lost', LONG_SWEEP, () => {
    const count = sweep(50, 100);
    const errors = seedsTo(sweep(3, 5)).map((seed) => {
      const sim = cluster(count, { seed, network: { loss: 0.01 } });
      return Math.abs(estimate(sim, 'n0') / count - 1);
    });
    expect(Math.max(...errors)).toBeLessThan(0.5);
    expect(errors.toSorted((a, b) => a - b)[errors.length >> 1]).toBeLessThan(0.15);
  });

  it('averaging counts only members that take part, and is refused without extensions', () => {
    const sim = new Simulation({ seed: 4 });
    sim.addNodes(10);
    for (let i = 0; i < 5; i++) sim.addNode(`plain${i}`, { tuning: { extensions: false } });
    sim.joinAll();
    expect(estimate(sim, 'n0')).toBeCloseTo(10, 1);
    expect(() => sim.act('plain0', (engine, now) => ask(engine, now))).toThrow('no layer is named "averaging"');
  });

  it('a node may start a limited number of averagings with a limited number of cycles', () => {
    const sim = cluster(3);
    for (let i = 0; i <= AVERAGINGS_MAX; i++) sim.act('n0', (engine, now) => ask(engine, now));
    const outcomes = sim.node('n0').events.filter((event) => event.type === 'done');
    expect(outcomes).toMatchObject([{ ok: false, detail: `${AVERAGINGS_MAX} averagings are under way` }]);
    for (const cycles of [0, 256]) {
      sim.act('n0', (engine, now) => ask(engine, now, cycles));
      expect(sim.node('n0').events.at(-1)).toMatchObject({
        ok: false,
        detail: expect.stringMatching(/cycles: expected .* 1 to 255/),
      });
    }
  });

  it(
    'of five averagings at once two succeed, and the others fail with the reason instead of a wrong number',
    LONG,
    () => {
      const sim = cluster(40);
      const requests = Array.from({ length: 5 }, (_, i) => ({
        name: `n${i}`,
        request: sim.act(`n${i}`, (engine, now) => ask(engine, now)),
      }));
      sim.run(20_000);
      const outcomes = requests.map(({ name, request }) => {
        const done = sim.node(name).events.find((event) => event.type === 'done' && event.request === request);
        return done?.type === 'done' ? done : undefined;
      });
      const [good, bad] = [true, false].map((ok) => outcomes.filter((outcome) => outcome?.ok === ok));
      expect(good?.map((outcome) => Math.round(outcome?.value as number))).toEqual([40, 40]);
      expect(bad?.map((outcome) => outcome?.detail)).toEqual(new Array(3).fill(expect.stringContaining('try again')));
    },
  );

  describe('averagings that somebody starts without end', () => {
    const pushes = (count: number, cycles = CYCLES_MAX): Uint8Array =>
      compound(
        ...Array.from({ length: count }, (_, i) => {
          const id = new Uint8Array(AVERAGE_ID_BYTES).fill(i + 1);
          return Uint8Array.of(MESSAGE.layer, 0, ...encodeAverage({ kind: AVERAGE_KIND.push, id, cycles, value: 1 }));
        }),
      );
    /** Packets per second of the whole cluster after this datagram. */
    const rateAfter = (sim: Simulation, from: Address, bytes: Uint8Array): number => {
      sim.act('n0', (engine, now) => engine.handlePacket(now, from, bytes));
      const before = sim.packetsSent;
      sim.run(5000);
      return (sim.packetsSent - before) / 5;
    };

    it('an averaging does not begin when an unknown sender asks for it', () => {
      const sim = cluster(12);
      rateAfter(sim, { ip: Uint8Array.of(192, 0, 2, 1), port: 7946 }, pushes(16));
      expect(sim.node('n0').engine.stats.layerMessagesRefused).toBe(16);
      expect(sim.up.reduce((sum, { engine }) => sum + engine.stats.layerMessagesReceived, 0)).toBe(0);
    });

    it('a member that starts averagings without end occupies the cluster with two at a time', () => {
      const sim = cluster(12);
      const quiet = rateAfter(sim, sim.node('n1').address, pushes(1, CYCLES_MAX + 1));
      const busy = rateAfter(sim, sim.node('n1').address, pushes(16));
      // Per node and gossip interval of 200 ms: a push and an answer for each of the two.
      expect(busy - quiet).toBeLessThan(12 * 5 * 2 * JOINED_MAX * 1.1);
      sim.run(10_000);
      expect(rateAfter(sim, sim.node('n1').address, pushes(1, CYCLES_MAX + 1))).toBeLessThan(1.5 * quiet);
    });
  });

  it.runIf(hasNativeClass('PacketCodec'))('averaging gives the same number on both backends', LONG, () => {
    const [native, js] = (['native', 'js'] as const).map((backend) => estimate(cluster(60, { backend }), 'n1'));
    expect(native).toBe(js);
  });
});

describe('the message of an averaging', () => {
  it('an averaging message has 18 bytes: kind, id, cycles, value', () => {
    const message = { kind: 1, id: fromHex('0102030405060708'), cycles: 7, value: -0.25 };
    const bytes = encodeAverage(message);
    expect(toHex(bytes)).toBe('01010203040506070807000000000000d0bf');
    expect(parseAverage(bytes)).toEqual(message);
  });

  it.each([
    ['cut short', '01010203040506070807000000000000d0'],
    ['of another kind', '03010203040506070807000000000000d0bf'],
    ['with NaN', '00010203040506070807000000000000f87f'],
    ['with a value beyond its range', '000102030405060708070000000000000040'],
  ])('an averaging message is refused when it is %s', (_, hex) => {
    expect(parseAverage(fromHex(hex))).toBeUndefined();
  });
});

it('estimate() takes up to 255 cycles', async () => {
  expect(await cluster(2).cluster('n0').estimate({ cycles: 255 })).toBeCloseTo(2);
});
