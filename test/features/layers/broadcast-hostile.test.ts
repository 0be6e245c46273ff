// What a member with the key can do to others with the messages of broadcasts: little, and never for free.
import { describe, expect, it } from 'vitest';
import { bytesOf, textOf } from '../../../src/core/util/bytes.ts';
import { Prng } from '../../../src/core/util/prng.ts';
import { ringPosition } from '../../../src/core/util/ring.ts';
import { MESSAGE } from '../../../src/core/wire/constants.ts';
import { TAGGED } from '../../../src/core/wire/sender-tag.ts';
import { ASSEMBLIES_MAX, ASSEMBLY_BYTES_MAX, Assembly } from '../../../src/features/layers/broadcast/assembly.ts';
import { COMBINE, combinedOf } from '../../../src/features/layers/broadcast/combine.ts';
import { ASKED_BYTES_MAX } from '../../../src/features/layers/broadcast/index.ts';
import { ALONE } from '../../../src/features/layers/broadcast/interval.ts';
import {
  AVOIDED_MAX,
  encodeMessage,
  encodeReport,
  encodeShort,
  idOf,
  KIND,
  type TreeMessage,
} from '../../../src/features/layers/broadcast/message.ts';
import { ORDERED_MAX, OrderedReceiver } from '../../../src/features/layers/broadcast/order.ts';
import { PART_BYTES } from '../../../src/features/layers/broadcast/part.ts';
import type { SimNode, Simulation, SimulationOptions } from '../../../src/lab/sim/index.ts';
import { LONG, LONG_SWEEP } from '../../helpers/long.ts';
import { acquainted } from '../../helpers/simulations.ts';
import { sweep } from '../../helpers/sweep.ts';

const LAYER = 5;

const together = (count: number, network: SimulationOptions['network'] = {}): Simulation =>
  acquainted(count, { seed: 12, profile: 'lan', network }, 5000);

function message(id: string, text: string, more: Partial<TreeMessage> = {}): Uint8Array {
  return encodeMessage({
    id,
    level: 0,
    attempt: 1,
    wantsReport: true,
    isRequest: false,
    isPart: false,
    place: undefined,
    waitMs: 10,
    timeMs: 1000,
    avoided: [],
    origin: 'n1',
    data: bytesOf(text),
    ...more,
  });
}

/** The member n1 sends this to another one. */
function send(sim: Simulation, to: string, body: Uint8Array): void {
  const packet = Uint8Array.of(MESSAGE.layer, LAYER, ...body);
  sim.act(to, (engine, now) => engine.handlePacket(now, sim.node('n1').address, packet));
}

/** The id of the first broadcast that is sent from now on; '' before. */
function firstId(sim: Simulation): () => string {
  let id = '';
  sim.check({
    name: 'id',
    packet: (_, bytes) => {
      if (bytes[0] === MESSAGE.layer && bytes[1] === (LAYER | TAGGED) && bytes[2] === KIND.message)
        id ||= String.fromCharCode(...bytes.subarray(3, 11));
    },
  });
  return () => id;
}

const faults = ({ events }: SimNode): number =>
  events.filter(({ type }) => type === 'layerFault' || type === 'layerStopped').length;

describe('a malicious member', () => {
  it('that uses an id twice is heard once', () => {
    const sim = together(20);
    send(sim, 'n2', message(idOf(1, 1), 'first'));
    sim.run(100);
    send(sim, 'n3', message(idOf(1, 1), 'second'));
    sim.run(1000);
    for (const node of sim.up) expect(node.messages(), node.name).toEqual(node.name === 'n1' ? [] : ['first']);
  });

  it('that repeats a message a thousand times causes one delivery, and no more copies', LONG, () => {
    const sim = together(50);
    const body = message(idOf(1, 1), 'x'.repeat(700));
    let copies = 0;
    sim.check({ name: 'copies', packet: (_, { length }) => void (length > 700 && copies++) });
    for (let i = 0; i < 1000; i++) send(sim, 'n2', body);
    sim.run(1000);
    // Those that n2 sends; n1 gets one, too.
    expect(copies).toBeLessThan(60);
    expect(sim.up.flatMap((node) => node.messages())).toHaveLength(49);
  });

  it('that asks every member to tell all causes no more copies than it sends, times the parts of a tree', LONG, () => {
    const sim = together(100);
    let copies = 0;
    sim.check({ name: 'copies', packet: (_, { length }) => void (length > 700 && copies++) });
    const body = message(idOf(1, 1), 'x'.repeat(700));
    for (const { name } of sim.up) send(sim, name, body);
    sim.run(2000);
    expect(copies).toBeLessThan(100 * 25);
    expect(sim.up.flatMap((node) => node.messages())).toHaveLength(99);
  });

  it('cannot forge how many have a message', LONG, async () => {
    const sim = together(30, { latency: { kind: 'fixed', ms: 20 } });
    sim.rule(({ from }) => (from === 'n1' ? 'drop' : undefined));
    const id = firstId(sim);
    const sent = sim.cluster('n0').broadcast('news');
    // n1 tells all that a million members in its part of the tree have the message, whatever it was asked.
    for (let i = 0; i < 100; i++) {
      sim.run(2);
      const tally = { delivered: 1_000_000, unconfirmed: 0, silent: 0, names: [], answer: new Uint8Array(0) };
      for (const { name } of sim.up)
        for (let level = 0; level <= 12; level++) if (name !== 'n1') send(sim, name, encodeReport(id(), level, tally));
    }
    expect(id()).toHaveLength(8);
    expect(sim.up.some(({ engine }) => engine.stats.layerMessagesRefused > 0)).toBe(true);
    expect((await sent).delivered).toBeLessThan(30);
  });

  it('cannot make a member send a long message again and again', LONG, () => {
    const sim = together(10);
    const data = 'x'.repeat(60_000);
    send(sim, 'n2', message(idOf(1, 1), data, { level: 12 }));
    const { stats } = sim.node('n2').engine;
    const before = stats.bytesSent;
    for (let i = 0; i < 5000; i++) send(sim, 'n2', encodeShort(KIND.want, idOf(1, 1), 12));
    sim.run(500);
    expect(sim.node('n2').engine.stats.layerMessagesRefused).toBeGreaterThan(4900);
    expect(stats.bytesSent - before).toBeLessThan(2 * ASKED_BYTES_MAX);
  });

  it('cannot change a message that a member has, nor how much memory it counts', async () => {
    const sim = together(20);
    send(sim, 'n2', message(idOf(1, 1), 'first', { level: 12 }));
    // The second one asks for more members to be told.
    send(sim, 'n2', message(idOf(1, 1), 'second'.repeat(10_000)));
    sim.run(1000);
    expect(new Set(sim.up.flatMap((node) => node.messages()))).toEqual(new Set(['first']));
  });

  it('cannot claim that a million members gave its answer', LONG, async () => {
    const sim = together(30, { latency: { kind: 'fixed', ms: 20 } });
    for (const { name } of sim.up) sim.cluster(name).answer(() => 'yes');
    sim.rule(({ from }) => (from === 'n1' ? 'drop' : undefined));
    const id = firstId(sim);
    const asked = sim.cluster('n0').ask('well?', { combine: 'count' });
    const no = combinedOf({ kind: COMBINE.count, limit: 0 }, 'n1', bytesOf('no')) as Uint8Array;
    new DataView(no.buffer).setUint32(0, 1_000_000, true);
    const tally = { delivered: 1, unconfirmed: 0, silent: 0, names: [], answer: no };
    for (let i = 0; i < 100; i++) {
      sim.run(2);
      for (const { name } of sim.up)
        for (let level = 0; level <= 12; level++) if (name !== 'n1') send(sim, name, encodeReport(id(), level, tally));
    }
    const { answers } = await asked;
    expect(answers.map(({ data, members }) => [textOf(data), members])).toEqual([['yes', 29]]);
  });

  it('cannot make others avoid all members', LONG, async () => {
    const copiesOf = async (lies: boolean): Promise<number> => {
      const sim = together(100);
      const positions = sim.up.map(({ name }) => ringPosition(bytesOf(name)));
      for (let i = 0; lies && i < positions.length; i += AVOIDED_MAX)
        send(sim, 'n0', message(idOf(1, i), 'a lie', { level: ALONE, avoided: positions.slice(i, i + AVOIDED_MAX) }));
      let copies = 0;
      const isCopy = (bytes: Uint8Array): boolean =>
        bytes[0] === MESSAGE.layer && bytes[1] === (LAYER | TAGGED) && bytes[2] === KIND.message;
      sim.check({ name: 'copies', packet: ({ name }, bytes) => void (name === 'n0' && isCopy(bytes) && copies++) });
      await sim.cluster('n0').broadcast('news');
      return copies;
    };
    const copies = await copiesOf(false);
    expect(copies).toBeGreaterThan(0);
    expect(await copiesOf(true)).toBeLessThan(1.5 * copies);
  });

  it('is refused and counted when its messages make no sense, and harms nobody', LONG_SWEEP, async () => {
    const sim = together(20);
    const random = new Prng(7);
    const valid = [
      message(idOf(2, 1), 'a message'),
      message(idOf(2, 2), 'a part', { isPart: true }),
      message(idOf(2, 3), 'a question', { isRequest: true, avoided: [1, 2, 3] }),
      message(idOf(2, 4), 'in order', { place: { before: 1, agoMs: 10 } }),
      encodeShort(KIND.ack, idOf(2, 1), 3),
      encodeShort(KIND.request, idOf(2, 1), 0),
      encodeShort(KIND.want, idOf(2, 1), 12),
      encodeReport(idOf(2, 1), 2, { delivered: 1, unconfirmed: 2, silent: 3, names: ['n5'], answer: bytesOf('xy') }),
    ];
    for (let i = 0; i < sweep(2000, 20_000); i++) {
      const body = (valid[random.below(valid.length)] as Uint8Array).slice();
      for (let n = random.below(4); n >= 0; n--) body[random.below(body.length)] = random.below(256);
      send(
        sim,
        `n${2 + random.below(18)}`,
        body.subarray(0, random.below(3) === 0 ? random.below(body.length) : body.length),
      );
      if (i % 100 === 0) sim.run(10);
    }
    sim.run(12_000);
    expect(sim.up.reduce((sum, node) => sum + faults(node), 0)).toBe(0);
    expect(sim.node('n2').engine.stats.layerMessagesRefused).toBeGreaterThan(100);
    expect(await sim.cluster('n0').broadcast('still here')).toMatchObject({ delivered: 19, silent: 0 });
  });
});

describe('a member keeps no more than its limits allow', () => {
  it('of parts of messages that never end', () => {
    let givenUp = 0;
    const assembly = new Assembly(() => givenUp++);
    const part = { index: 0, size: PART_BYTES + 1, bytes: new Uint8Array(PART_BYTES) };
    for (let i = 0; i < 3000; i++) {
      assembly.add(i, { ...part, first: idOf(i, 0) });
      expect(assembly.bytes).toBeLessThanOrEqual(ASSEMBLY_BYTES_MAX);
    }
    expect(assembly.bytes).toBe(ASSEMBLY_BYTES_MAX);
    assembly.tick(60_000);
    expect([assembly.bytes, givenUp, assembly.dueMs]).toEqual([0, 3000, Number.POSITIVE_INFINITY]);
  });

  it('of messages that never end, also when their parts are short', () => {
    let givenUp = 0;
    const assembly = new Assembly(() => givenUp++);
    const part = { index: 1, size: PART_BYTES + 1, bytes: new Uint8Array(1) };
    for (let i = 0; i < 3000; i++) assembly.add(i, { ...part, first: idOf(i, 0) });
    expect(givenUp).toBe(3000 - ASSEMBLIES_MAX);
  });

  it('of messages that wait for earlier ones, and gives them to the program in order', LONG, () => {
    const order = new OrderedReceiver();
    const passed: number[] = [];
    for (let i = 0; i < 3000; i++)
      order.add(10_000 + i, idOf(7, 2 * i + 1), { before: 2 * i, agoMs: 1 }, 100, () => passed.push(i));
    expect(passed).toHaveLength(3000 - ORDERED_MAX);
    order.tick(20_000);
    expect(passed).toEqual(Array.from({ length: 3000 }, (_, i) => i));
  });
});
