// @module-tag long
// What unknown senders can do to core members and leaves with the messages of the layer `leaves`.

import { describe, expect, it } from 'vitest';
import type { Address } from '../../../src/core/util/address.ts';
import { bytesOf } from '../../../src/core/util/bytes.ts';
import { Prng } from '../../../src/core/util/prng.ts';
import { MESSAGE } from '../../../src/core/wire/constants.ts';
import { idOf } from '../../../src/features/layers/broadcast/message.ts';
import { ATTACHED_LEAVES_MAX, LEASE_MS } from '../../../src/features/layers/leaves/attached-leaves.ts';
import { FRAMES_MAX, LeafChannel } from '../../../src/features/layers/leaves/channel.ts';
import {
  encodeFrame,
  encodeLeafMessage,
  FRAME,
  LEAF_MESSAGE,
  parseLeafMessage,
} from '../../../src/features/layers/leaves/message.ts';
import { RetransmitTimeout } from '../../../src/features/layers/leaves/retransmit-timeout.ts';
import { UPDATE_BYTES_MAX, UPDATES_MAX, UpdateLog } from '../../../src/features/layers/leaves/update-log.ts';
import { NOTICES_PER_SECOND, PEER } from '../../../src/features/leaf/neighbours.ts';
import { Simulation } from '../../../src/lab/sim/index.ts';
import { SWEEP, sweep } from '../../helpers/sweep.ts';

const LAYER = 7;

/** One core member, and what it sends in answer to an unknown sender. */
class Target {
  readonly sim = new Simulation({ seed: 3, profile: 'lan' });
  #answer: Uint8Array | undefined;

  constructor() {
    this.sim.addNode('n0');
    this.sim.check({
      name: 'answer',
      packet: (_, bytes) => {
        this.#answer = bytes.slice(2);
      },
    });
  }

  /** Returns the last packet of the answer. */
  send(from: Address, body: Uint8Array): Uint8Array | undefined {
    this.#answer = undefined;
    const packet = Uint8Array.of(MESSAGE.layer, LAYER, ...body);
    this.sim.act('n0', (engine, now) => engine.handlePacket(now, from, packet));
    return this.#answer;
  }

  /** A whole attachment, with the cookie. Returns the kind of the last answer. */
  attach(from: Address, name: string, life = 1, attempt = 1): number | undefined {
    const words = [life, attempt, 0];
    const proof = parseLeafMessage(
      this.send(from, encodeLeafMessage(LEAF_MESSAGE.hello, 0, words, bytesOf(name))) as Uint8Array,
    );
    return this.send(from, encodeLeafMessage(LEAF_MESSAGE.hello, proof?.number ?? 0, words, bytesOf(name)))?.[0];
  }

  get leaves(): number {
    const request = this.sim.act('n0', (engine, now) => engine.commandLayer(now, 'leaves', 'count'));
    const done = this.sim.node('n0').events.findLast((event) => event.type === 'done' && event.request === request);
    return done?.type === 'done' ? (done.value as number) : Number.NaN;
  }

  get refused(): number {
    return this.sim.node('n0').engine.stats.layerMessagesRefused;
  }
}

function address(index: number): Address {
  return { ip: Uint8Array.of(12, index >> 16, (index >> 8) & 255, index & 255), port: 1 };
}

describe('a core member', () => {
  it('keeps one leaf for one address, though it attaches again and again', SWEEP, () => {
    const target = new Target();
    for (let i = 0; i < sweep(1000, 10_000); i++)
      expect(target.attach(address(1), `leaf${i}`, i, i)).toBe(LEAF_MESSAGE.welcome);
    expect(target.leaves).toBe(1);
  });

  it('takes a limited number of leaves, counts the others, and forgets them when their lease is over', () => {
    const target = new Target();
    for (let i = 0; i < 6000; i++) target.attach(address(i), `leaf${i}`);
    expect(target.leaves).toBe(ATTACHED_LEAVES_MAX);
    expect(target.refused).toBe(6000 - ATTACHED_LEAVES_MAX);
    target.sim.run(LEASE_MS + 2000);
    expect(target.leaves).toBe(0);
  });

  it('keeps nothing for a forged address, and sends no more there than it got', () => {
    const target = new Target();
    for (let i = 0; i < 1000; i++) {
      const hello = encodeLeafMessage(LEAF_MESSAGE.hello, i, [1, 1, 0], bytesOf('x'));
      const answer = target.send(address(i), hello) as Uint8Array;
      expect(answer[0]).toBe(LEAF_MESSAGE.proof);
      expect(answer.length).toBeLessThanOrEqual(hello.length);
    }
    expect(target.leaves).toBe(0);
  });

  it('does not give the name of a living leaf to another one', () => {
    const target = new Target();
    expect(target.attach(address(1), 'phone', 1)).toBe(LEAF_MESSAGE.welcome);
    expect(target.attach(address(2), 'phone', 2)).toBe(LEAF_MESSAGE.refused);
    // The same process at another address: it has changed its network.
    expect(target.attach(address(3), 'phone', 1)).toBe(LEAF_MESSAGE.welcome);
    expect(target.leaves).toBe(1);
  });

  it('drops and counts noise, from unknown senders and from an attached leaf', () => {
    const target = new Target();
    target.attach(address(1), 'leaf');
    const random = new Prng(5);
    const before = target.refused;
    for (let i = 0; i < 20_000; i++) {
      const body = Uint8Array.from({ length: random.next() % 60 }, () => random.next() & 255);
      if (body.length > 0) body[0] = random.next() % 40;
      target.send(address(i % 3), body);
    }
    expect(target.refused).toBeGreaterThan(before + 10_000);
    expect(target.sim.node('n0').engine.stats.layersStopped).toBe(0);
    expect(target.leaves).toBe(1);
  });
});

describe('a leaf', () => {
  it('ignores and counts what does not come from its core members', () => {
    const sim = new Simulation({ seed: 3, profile: 'lan' });
    sim.addNode('n0');
    const leaf = sim.addLeaf('leaf', ['n0']);
    sim.run(5000);
    const random = new Prng(6);
    const before = leaf.engine.stats.packetsRefused;
    for (let i = 0; i < 10_000; i++) {
      const body = Uint8Array.from({ length: random.next() % 60 }, () => random.next() & 255);
      if (body.length > 0) body[0] = [PEER.partial, PEER.cores][random.next() % 14] ?? random.next() % 12;
      leaf.addPacket(i % 2 === 0 ? address(1) : sim.node('n0').address, Uint8Array.of(MESSAGE.layer, LAYER, ...body));
    }
    // Other leaves are told where the core members are.
    expect(leaf.engine.stats.packetsRefused).toBeGreaterThanOrEqual(before + 10_000 - NOTICES_PER_SECOND);
    expect(leaf.engine.cores).toHaveLength(1);
  });
});

describe('letters', () => {
  it('that never become whole take a limited room', () => {
    let taken = 0;
    const channel = new LeafChannel(
      1,
      { random: () => 0, send: () => {}, take: () => taken++ },
      new RetransmitTimeout(),
      70_000,
    );
    const part = (number: number, index: number, count: number, length: number): boolean => {
      const place = (index | (count << 16)) >>> 0;
      const body = encodeLeafMessage(LEAF_MESSAGE.part, 1, [number, place], new Uint8Array(length));
      return channel.onPart(0, parseLeafMessage(body) as NonNullable<ReturnType<typeof parseLeafMessage>>);
    };
    const accepted = Array.from({ length: 10_000 }, (_, i) => part(2 * i + 2, 0, 50, 1200)).filter(Boolean);
    expect(accepted.length).toBeLessThan(10);
    expect(part(1, 0, 60_000, 1200)).toBe(false);
    expect(part(1, 5, 3, 1200)).toBe(false);
    expect(Array.from({ length: 10_000 }, (_, i) => part(2 * i + 101, 0, 1, 5)).filter(Boolean).length).toBe(1024);
    expect(taken).toBe(1024);
  });

  it('are given up when nobody acknowledges them', () => {
    const outcomes: boolean[] = [];
    const channel = new LeafChannel(
      1,
      { random: () => 0, send: () => {}, take: () => {} },
      new RetransmitTimeout(),
      70_000,
    );
    for (let i = 0; i < FRAMES_MAX; i++)
      channel.post(0, encodeFrame(FRAME.find, i), (isThere) => outcomes.push(isThere));
    for (let now = 0; Number.isFinite(channel.dueMs); now = channel.dueMs) channel.tick(now);
    expect(outcomes).toEqual(Array(FRAMES_MAX).fill(false));
  });

  it('of broadcasts are kept up to a number, a size and an age', () => {
    const log = new UpdateLog();
    const add = (atMs: number, bytes: number): void =>
      log.add({ atMs, bootId: 1, count: log.last, origin: 'a', data: new Uint8Array(bytes) });
    for (let i = 0; i < 5000; i++) add(i, 10);
    expect(log.last - log.first + 1).toBe(UPDATES_MAX);
    for (let i = 0; i < 10; i++) add(5000, UPDATE_BYTES_MAX / 4);
    expect(log.last - log.first + 1).toBe(4);
    log.forget(60_000);
    expect(log.first).toBe(log.last + 1);
  });

  it('of broadcasts are found by their ids while they are kept', () => {
    const log = new UpdateLog();
    const add = (count: number): void => log.add({ atMs: 0, bootId: 1, count, origin: 'a', data: new Uint8Array(1) });
    for (let count = 0; count < 10; count++) add(count);
    expect(log.numberOf(idOf(1, 3))).toBe(4);
    for (let count = 10; count < UPDATES_MAX + 20; count++) add(count);
    expect([3, 19, 20].map((count) => log.numberOf(idOf(1, count)))).toEqual([undefined, undefined, 21]);
  });
});
