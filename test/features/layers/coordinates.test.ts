// Coordinates on acks, in simulated clusters: the round trip between any two members (protocol §26).
import { describe, expect, it } from 'vitest';
import type { LayerPort, MemberRef } from '../../../src/core/protocol/layer.ts';
import { fromHex, toHex } from '../../../src/core/util/bytes.ts';
import {
  COORDINATE_BYTES,
  COORDINATES_MAX,
  type Distances,
  encodeCoordinate,
  encodeSerfCoordinate,
  parseCoordinate,
  parseSerfCoordinate,
} from '../../../src/features/layers/coordinates/coordinates.ts';
import { ORIGIN } from '../../../src/features/layers/coordinates/vivaldi.ts';
import type { Member } from '../../../src/index.ts';
import { coordinates, Simulation } from '../../../src/lab/sim/index.ts';
import { vectors } from '../../helpers/files.ts';
import { LONG } from '../../helpers/long.ts';

/** Coordinates that a Serf client has computed. */
const { coordinates: serf } = vectors('serf-coordinates') as {
  readonly coordinates: {
    readonly note: string;
    readonly hex: string;
    readonly fields: { Vec: number[]; Error: number; Height: number; Adjustment: number };
  }[];
};
const SERF = serf[0]?.hex as string;

const MINUTE_MS = 60_000;
/** Milliseconds one way between and within two regions. */
const HERE_MS = 1;
const AWAY_MS = 40;

/** Two regions of three members each: east0 to east2, west0 to west2. */
function regions(): Simulation {
  const sim = new Simulation({ seed: 3, layers: [{ kind: coordinates }] });
  sim.addNodes(3, 'east');
  sim.addNodes(3, 'west');
  sim.rule(({ from, to }) => ({ delayMs: from.slice(0, 4) === to.slice(0, 4) ? HERE_MS : AWAY_MS }));
  sim.joinAll();
  return sim;
}

describe('coordinates', () => {
  it('coordinates give the round trip between any two members, and the nearest ones', LONG, async () => {
    const sim = regions();
    const cluster = sim.cluster('east0');
    expect(await cluster.rtt('west0', 'west1')).toBeUndefined();
    sim.run(2 * MINUTE_MS);
    expect(await cluster.rtt('west0', 'west1')).toBeLessThan(12);
    expect(await cluster.rtt('west0', 'east2')).toBeCloseTo(2 * AWAY_MS, -1);
    expect(await cluster.rtt(cluster.member('west0') as Member)).toBeCloseTo(2 * AWAY_MS, -1);
    expect(await cluster.rtt('west0', 'west0')).toBe(0);
    expect(await cluster.rtt('west0', 'nobody')).toBeUndefined();
    const near = await cluster.nearest(2);
    expect(near.map(({ name }) => name).sort()).toEqual(['east1', 'east2']);
  });

  it('nearest() lists living members with a known distance first, and obeys the filter', LONG, async () => {
    const sim = regions();
    const cluster = sim.cluster('east0');
    sim.run(2 * MINUTE_MS);
    sim.crash('west2');
    sim.addNode('late');
    sim.act('late', (engine, now) => engine.join(now, [sim.node('west0').address]));
    sim.until(() => sim.isConverged(), MINUTE_MS);
    const filter = ({ name }: Member): boolean => name !== 'east2';
    const names = (await cluster.nearest(100, { filter })).map(({ name }) => name);
    expect(names[0]).toBe('east1');
    expect(names.slice(1).sort()).toEqual(['late', 'west0', 'west1']);
  });

  it('wrong arguments of rtt() and nearest() are refused with what was expected', async () => {
    const sim = regions();
    const cluster = sim.cluster('east0');
    await expect(cluster.nearest(0)).rejects.toThrow('count: expected a whole number from 1 up, got 0');
    await expect(cluster.nearest(1, { filter: 'web' as never })).rejects.toThrow('filter: expected a function');
    await expect(cluster.rtt(7 as never)).rejects.toThrow('a: expected a member');
  });
});

describe('the layer of coordinates', () => {
  /**
   * A layer that receives acks from `count` members. Returns the members that it knows, and how many acks it
   * refused.
   */
  function heard(count: number, payload: Uint8Array): { readonly known: readonly string[]; readonly refused: number } {
    let refused = 0;
    const port = {
      self: { name: 'here' },
      host: { lagMs: 0 },
      members: () => [],
      random: () => 0.7,
      refuse: () => refused++,
    } as unknown as LayerPort;
    const layer = coordinates.create(port, undefined);
    for (let i = 0; i < count; i++) layer.acked?.(0, { name: `n${i}` } as MemberRef, 20_000, payload, false);
    let known: readonly string[] = [];
    layer.command?.(0, 'distances', undefined, (answer) => {
      known = (answer as Distances).names;
    });
    return { known, refused };
  }

  it('coordinates of the member that answered longest ago are forgotten when there are too many', () => {
    const { known } = heard(COORDINATES_MAX + 1, encodeCoordinate(ORIGIN));
    expect(known).toHaveLength(COORDINATES_MAX);
    expect(known[0]).toBe('n1');
  });

  it('acks with impossible coordinates are counted, and acks without coordinates are not', () => {
    expect(heard(3, Uint8Array.of(1, 2, 3))).toEqual({ known: [], refused: 3 });
    expect(heard(3, new Uint8Array(0))).toEqual({ known: [], refused: 0 });
  });
});

describe('a member of Serf', () => {
  it.each(serf)('a coordinate is read and written as by Serf: $note', ({ hex, fields }) => {
    const coordinate = { vec: fields.Vec, error: fields.Error, height: fields.Height, adjustment: fields.Adjustment };
    expect(parseSerfCoordinate(fromHex(hex))).toEqual(coordinate);
    expect(toHex(encodeSerfCoordinate(coordinate))).toBe(hex);
  });

  it.each([
    ['gets our coordinate when it has told its own', () => fromHex(SERF), true],
    ['that tells none gets none, as it may be no member of Serf', undefined, false],
  ])('a member of Serf %s', async (_, pingPayload, isTold) => {
    const sim = new Simulation({ seed: 1, tuning: { compression: false }, layers: [{ kind: coordinates }] });
    sim.addNode('ours');
    sim.addNode('serf', { tuning: { extensions: false, pingPayload } });
    let told = 0;
    sim.check({
      name: 'coordinates',
      packet: ({ name }, bytes) => {
        if (name === 'ours' && toHex(bytes).includes(SERF.slice(0, 28))) told++;
      },
    });
    sim.joinAll();
    sim.run(20_000);
    expect(told > 0).toBe(isTold);
    expect((await sim.cluster('ours').rtt('serf')) !== undefined).toBe(isTold);
  });
});

describe('a coordinate on an ack', () => {
  const some = { vec: [0.5, -0.25, 0, 0, 0, 0, 0, 2], error: 0.75, height: 0.125, adjustment: -0.5 };

  it('a coordinate on an ack takes 45 bytes and is read as it was written', () => {
    expect(encodeCoordinate(some)).toHaveLength(45);
    expect(parseCoordinate(encodeCoordinate(some))).toEqual(some);
  });

  it.each([
    ['no number', { ...some, vec: [Number.NaN, 0, 0, 0, 0, 0, 0, 0] }],
    ['infinity', { ...some, adjustment: Number.NEGATIVE_INFINITY }],
    ['a height of hours', { ...some, height: 3600 }],
    ['a negative height', { ...some, height: -1 }],
    ['an error that Vivaldi cannot have', { ...some, error: 2 }],
  ])('a coordinate with %s is refused', (_, bad) => {
    expect(parseCoordinate(encodeCoordinate(bad))).toBeUndefined();
    expect(parseSerfCoordinate(encodeSerfCoordinate(bad))).toBeUndefined();
  });

  it('a coordinate of another length, version or number of dimensions is refused', () => {
    const bytes = encodeCoordinate(some);
    expect(parseCoordinate(bytes.subarray(1))).toBeUndefined();
    expect(parseCoordinate(new Uint8Array(COORDINATE_BYTES))).toBeUndefined();
    expect(parseSerfCoordinate(encodeSerfCoordinate({ ...some, vec: some.vec.slice(1) }))).toBeUndefined();
  });
});
