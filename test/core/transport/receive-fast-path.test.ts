// Two equal engines get the same datagrams: one through the addon's socket, the other directly.

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { Confirmation } from '../../../src/core/calls/lease-port.ts';
import { chooseBackend } from '../../../src/core/kernels/backend.ts';
import { HEADER } from '../../../src/core/kernels/layout.ts';
import { PROFILES } from '../../../src/core/protocol/base/config.ts';
import { envelopeOptionsOf } from '../../../src/core/protocol/base/derived.ts';
import { GossipEngine } from '../../../src/core/protocol/engine.ts';
import { INDIRECT_PROBES_MAX } from '../../../src/core/protocol/probe/responder.ts';
import { HeartbeatTable, ONE_ROW } from '../../../src/core/transport/heartbeat-table.ts';
import { OffloadedProbes } from '../../../src/core/transport/indirect-probes.ts';
import { nativeUdp } from '../../../src/core/transport/native.ts';
import { BatchedSocket } from '../../../src/core/transport/udp-batched.ts';
import { bytesOf, toHex } from '../../../src/core/util/bytes.ts';
import { Prng } from '../../../src/core/util/prng.ts';
import { addonEnvelope } from '../../../src/core/wire/addon-envelope.ts';
import { EVIDENCE, EXT, MESSAGE, REPAIR_BIT } from '../../../src/core/wire/constants.ts';
import { systemNonces } from '../../../src/core/wire/crypto.ts';
import { encodeDigests } from '../../../src/core/wire/digests.ts';
import { Keyring } from '../../../src/core/wire/keyring.ts';
import {
  encodeAck,
  encodeHeartbeatPing,
  encodeIndirectPing,
  encodeLeasePing,
  encodePing,
  pingSource,
} from '../../../src/core/wire/messages.ts';
import { PacketEnvelope } from '../../../src/core/wire/packet.ts';
import { encodeTags } from '../../../src/core/wire/tags.ts';
import { zoneTags } from '../../../src/core/wire/zone.ts';
import { zones } from '../../../src/features/layers/zones/index.ts';
import { LONG } from '../../helpers/long.ts';
import { aliveBytes, deadBytes, suspectBytes, userBytes } from '../../helpers/messages.ts';
import { compound } from '../kernels/packet-codec.fixtures.ts';
import { decodeMessage } from '../wire/decode.ts';

const LOCALHOST = Uint8Array.of(127, 0, 0, 1);
const OUTSIDE = Uint8Array.of(127, 0, 0, 2);
const PRIVATE = { allowedCidrs: ['127.0.0.1/32'] };
const SELF = { ip: LOCALHOST, port: 1 };
const FAST = { ext: EXT.present | EXT.fast, layers: REPAIR_BIT };
/** Of it and the engine under test, it is the slice leader. */
const PEER = 'other';
const KEY = new Uint8Array(32).fill(1);
const NO_KEY = new Uint8Array(0);
const until = (check) => vi.waitFor(check, { interval: 1, timeout: 30_000 });
const member = (i, fields = {}) => aliveBytes(`m${i}`, LOCALHOST, { ...FAST, port: 100 + i, ...fields });
const inZone = (zone, text = '') => ({
  layers: REPAIR_BIT | (1 << zones.id),
  meta: encodeTags({ ...zoneTags(zone, 1), text }),
});
/** With zones, these members share the zone of the engines and their peer. None of them outranks the peer. */
const NEAR = [1, 3, 5, 7, 9, 13];
const zoneOf = (i) => (NEAR.includes(i) ? 'here' : 'there');

/** An engine whose clock stands. What it sends is only noted. */
function makeEngine(backendName, key, label, more) {
  const backend = chooseBackend(backendName);
  const kernels = backend.createEngineKernels({ rngSeed: 1 });
  const keyring = Keyring.create([], key).useCiphers(backend.createCipher);
  const heartbeatTable = new HeartbeatTable(ONE_ROW);
  const settings = {
    name: 'self',
    address: SELF,
    keyring,
    label,
    nonces: systemNonces(),
    heartbeats: heartbeatTable.keeper(0),
  };
  const engine = new GossipEngine(PROFILES.fast({ ...settings, ...more }), kernels);
  const options = envelopeOptionsOf(engine.config, kernels);
  const seen = { events: [], answers: [] };
  const drain = () => {
    for (let sent = engine.pollTransmit(); sent; sent = engine.pollTransmit()) seen.answers.push(sent.bytes.slice());
    for (let event = engine.pollEvent(); event; event = engine.pollEvent())
      seen.events.push(`${event.type} ${event.member?.name}`);
  };
  engine.start(0);
  return { engine, kernels, keyring, heartbeatTable, options, envelope: new PacketEnvelope(options), seen, drain };
}

async function socketAt(ip, port) {
  const socket = createSocket('udp4').bind(port, ip.join('.'));
  await once(socket, 'listening');
  onTestFinished(() => void socket.close());
  return { socket, address: { ip, port: socket.address().port } };
}

async function setUp(key, label, members, { hasZones = false, ...settings } = {}) {
  const own = { ...settings, ...(hasZones && { layers: [{ kind: zones }], meta: inZone('here').meta }) };
  const [native, twin] = ['native', 'js'].map((backend) => makeEngine(backend, key, label, own));
  // With a filter the table merges nothing by itself, so this engine applies its own rules to every update.
  const filtering = makeEngine('js', key, label, { ...own, aliveFilter: () => true });
  const counts = { sent: 0, passedOn: 0 };
  const handlers = {
    packet: (from, bytes, _, content) => {
      counts.passedOn++;
      if (content) native.engine.addOpenedPacket(0, from, bytes, content);
      else native.engine.addPacket(0, from, bytes);
    },
    turn: () => native.engine.handleInbox(0) && native.drain(),
    error: (error) => expect.fail(error.message),
  };
  const socket = new BatchedSocket({ ip: LOCALHOST, port: 0 }, handlers, nativeUdp());
  const { port } = await socket.open();
  socket.keepHeartbeats({ board: native.heartbeatTable, now: () => 0, alarm() {} });
  socket.useFastPath(0, native.kernels.table, addonEnvelope(native.options));
  onTestFinished(() => socket.close());
  const other = await socketAt(LOCALHOST, 0);
  other.socket.on('message', (bytes) => native.seen.answers.push(bytes));
  const peer = other.address;
  const all = Array.from({ length: members }, (_, i) => member(i, hasZones ? inZone(zoneOf(i)) : {}));
  const leader = aliveBytes(PEER, LOCALHOST, { ...FAST, ...(hasZones && inZone('here')), port: peer.port });
  for (const { engine, kernels, envelope, drain, seen } of [native, twin, filtering]) {
    engine.handlePacket(0, SELF, envelope.encode(compound(leader, ...all), true));
    engine.tableWritten(0);
    // While updates wait for gossip, the engine answers pings itself.
    for (let nameId = 1; nameId <= members + 2; nameId++) kernels.queue.invalidate(nameId);
    drain();
    seen.answers.length = 0;
  }
  /** Resolves with true when the addon's socket has finished the datagram. */
  const send = async (datagram, from = other, twinsDatagram = datagram) => {
    const { passedOn } = counts;
    from.socket.send(datagram, port, '127.0.0.1');
    for (const { engine, drain } of [twin, filtering]) {
      engine.handlePacket(0, from.address, twinsDatagram);
      drain();
    }
    counts.sent++;
    await until(() => {
      expect(socket.stats.packetsReceived).toBe(counts.sent);
      expect(native.seen.answers.length).toBe(twin.seen.answers.length);
    });
    return counts.passedOn === passedOn;
  };
  /** Puts an outdated update about the peer first, which makes the peer the origin of the datagram. */
  const fromPeer = (update) =>
    compound(aliveBytes(PEER, LOCALHOST, { ...FAST, port: peer.port, incarnation: 0 }), update);
  const ping = (seqNo, digests) => {
    const out = new Uint8Array(256);
    const source = pingSource({ sourceAddr: peer.ip, sourcePort: peer.port, sourceNode: bytesOf(PEER) });
    const end = digests
      ? encodeHeartbeatPing(out, bytesOf('self'), FAST.ext, source, { digests, isWatching: false })
      : encodePing(out, 0, seqNo, bytesOf('self'), FAST.ext, source);
    return out.slice(0, end);
  };
  /** Sends datagrams together. Resolves with the number of turns of the event loop in which the socket read some. */
  const turnsFor = async (datagrams) => {
    const totals = new Set([socket.stats.packetsReceived]);
    counts.sent += datagrams.length;
    for (const datagram of datagrams) other.socket.send(datagram, port, '127.0.0.1');
    while (!totals.has(counts.sent)) totals.add(await setImmediate().then(() => socket.stats.packetsReceived));
    return totals.size - 1;
  };
  return { native, twin, filtering, counts, peer, send, turnsFor, ping, fromPeer, socket };
}

const rejectedBy = ({ engine }) => Object.values(engine.stats.rejected).reduce((sum, count) => sum + count);

const stateOf = ({ engine, envelope, seen }) => ({
  members: engine.members(),
  stats: engine.stats,
  events: seen.events,
  answers: seen.answers.map((bytes) => toHex(envelope.open(bytes))),
});

/**
 * The bytes of the member table and its interners, without the table's sequence lock. That counts attempts to write,
 * and the engine tries again to merge a datagram that the socket has given up on.
 */
function arenasOf({ kernels: { table, names, profiles } }) {
  const arenas = [table, names, profiles].map(({ arena }) => new Uint8Array(arena).slice());
  arenas[0].fill(0, HEADER.seq, HEADER.seq + 4);
  return arenas;
}

function expectSameBytes(native, twin) {
  const expected = arenasOf(twin);
  const firstDifferences = arenasOf(native).map((bytes, i) =>
    Buffer.compare(bytes, expected[i]) === 0 ? 'none' : bytes.findIndex((byte, at) => byte !== expected[i][at]),
  );
  expect(firstDifferences).toEqual(['none', 'none', 'none']);
}

describe.runIf(nativeUdp() !== undefined)("the addon's socket", () => {
  it.each([
    ['a key and a label', KEY, 'blue', {}],
    ['a key', KEY, '', {}],
    ['a label', NO_KEY, 'blue', {}],
    ['neither', NO_KEY, '', {}],
    ['a key and zones', KEY, '', { hasZones: true }],
    ['a key and allowedCidrs', KEY, '', PRIVATE],
  ])(
    'with %s finishes the usual datagrams, with the same result as the engine',
    LONG,
    async (_, key, label, options) => {
      const { native, twin, filtering, counts, send, ping, fromPeer } = await setUp(key, label, 12, options);
      /** The updates that the socket has merged, by the zone of their subject. */
      const merged = { here: 0, there: 0 };
      const prng = new Prng(key.length + label.length);
      let last = twin.envelope.encode(ping(1), false);
      for (let step = 0; step < 250; step++) {
        const i = prng.below(14);
        const { incarnation = 1 } = twin.engine.member(`m${i}`) ?? {};
        const text = 'x'.repeat(step);
        const fields = options.hasZones ? inZone(zoneOf(i), text) : { meta: bytesOf(text) };
        const alive = member(i, { incarnation: incarnation + 1, ...fields });
        const message = [
          ping(prng.next() >>> prng.below(32) || 1),
          deadBytes(`m${i}`, incarnation, PEER, EVIDENCE.confirmed),
          // With zones the peer is the slice leader, and the table leaves updates about that member to the engine.
          options.hasZones ? alive : fromPeer(alive),
          prng.below(4) === 0 ? suspectBytes(`m${i}`, incarnation, PEER) : deadBytes(`m${i}`, incarnation, PEER),
        ][prng.below(prng.below(4) === 0 ? 4 : 3)];
        const datagram = twin.envelope.encode(message, message[0] !== MESSAGE.ping).slice();
        const harm = prng.below(12);
        if (harm === 0) datagram[prng.below(datagram.length)] ^= 1 << prng.below(8);
        last = harm === 1 ? datagram.subarray(0, 1 + prng.below(datagram.length)) : harm === 2 ? last : datagram;
        const events = native.seen.events.length;
        if ((await send(last)) && native.seen.events.length > events) merged[zoneOf(i)]++;
        expectSameBytes(native, twin);
      }
      expect(stateOf(native)).toEqual(stateOf(twin));
      expect([native.engine.members(), native.seen.events]).toEqual([
        filtering.engine.members(),
        filtering.seen.events,
      ]);
      expect(rejectedBy(twin)).toBeGreaterThan(10);
      expect(counts.sent - counts.passedOn).toBeGreaterThan(60);
      expect(Math.min(merged.here, merged.there)).toBeGreaterThan(10);
    },
  );

  it(
    'with allowedCidrs passes on all joins and all datagrams from outside, for the engine to check',
    LONG,
    async () => {
      const { native, twin, filtering, peer, send, ping, fromPeer } = await setUp(KEY, '', 12, PRIVATE);
      const outsider = await socketAt(OUTSIDE, peer.port);
      const death = deadBytes('m1', 2, PEER, EVIDENCE.confirmed);
      const outsideAlive = (name) => fromPeer(aliveBytes(name, OUTSIDE, { ...FAST, port: 101, incarnation: 3 }));
      const steps = [
        ['the ping that verifies the peer', ping(1), 'passed on'],
        ['a ping', ping(2), 'finished'],
        ['a ping from outside', ping(3), 'refused', outsider],
        ['an update', fromPeer(member(1, { incarnation: 2, meta: bytesOf('new') })), 'finished'],
        ['a death from outside', death, 'refused', outsider],
        ['a death', death, 'finished'],
        ['a return at an address outside', outsideAlive('m1'), 'refused'],
        ['a join at an address outside', outsideAlive('stranger'), 'refused'],
        ['a join from outside', fromPeer(member(12)), 'refused', outsider],
        ['a join', fromPeer(member(13)), 'passed on'],
      ];
      native.seen.events.length = twin.seen.events.length = filtering.seen.events.length = 0;
      for (const [what, message, outcome, from] of steps) {
        const { refusedByCidr } = native.engine.stats;
        const isFinished = await send(twin.envelope.encode(message, message[0] !== MESSAGE.ping).slice(), from);
        const isRefused = native.engine.stats.refusedByCidr > refusedByCidr;
        expect(isFinished ? 'finished' : isRefused ? 'refused' : 'passed on', what).toBe(outcome);
        expectSameBytes(native, twin);
      }
      expect(native.seen.events).toEqual(['update m1', 'dead m1', 'join m13']);
      expect(stateOf(native)).toEqual(stateOf(twin));
      const resultOf = ({ engine, seen }) => [engine.members(), engine.stats.refusedByCidr, seen.events];
      expect(resultOf(native)).toEqual(resultOf(filtering));
    },
  );

  it.each([
    ['answers the pings of the ring successor', 0, true],
    ['leaves the pings of other members to the engine', 12, false],
  ])('with zones %s', async (_, members, isFinished) => {
    const { native, twin, send, ping } = await setUp(KEY, '', members, { hasZones: true });
    await send(twin.envelope.encode(ping(1), false));
    expect(await send(twin.envelope.encode(ping(2), false))).toBe(isFinished);
    expect(stateOf(native)).toEqual(stateOf(twin));
  });

  it('draws the nonces of its acks from the source of the engine', async () => {
    const { native, twin, counts, send, ping } = await setUp(KEY, '', 0);
    for (let seqNo = 1; seqNo <= 4; seqNo++) await send(twin.envelope.encode(ping(seqNo), seqNo === 3));
    // The first ping verifies its sender, and the third has a CRC.
    expect(counts.passedOn).toBe(2);
    const nonces = native.seen.answers.map((bytes) => BigInt(`0x${toHex(bytes.subarray(1, 13))}`));
    const steps = nonces.slice(1).map((nonce, i) => BigInt.asUintN(64, nonce - nonces[i]));
    expect(new Set(nonces.map((nonce) => nonce >> 64n)).size).toBe(1);
    expect([steps[1], steps.every((step) => step > 0n && step < 2n ** 53n)]).toEqual([1n, true]);
  });

  it('follows the keyring at once: no plain text after the first key, and no key that was removed', async () => {
    const { native, twin, counts, send, ping } = await setUp(NO_KEY, '', 0);
    const next = new Uint8Array(16).fill(2);
    const onBoth = (change) => [native, twin].map(({ keyring }) => change(keyring));
    for (const seqNo of [1, 2]) await send(ping(seqNo));
    onBoth((keyring) => keyring.add(KEY));
    await send(ping(3));
    const old = twin.envelope.encode(ping(4), false);
    await send(old);
    onBoth((keyring) => [keyring.add(next), keyring.use(next), keyring.remove(KEY)]);
    await send(old);
    await send(twin.envelope.encode(ping(5), false));
    expect([native.seen.answers.length, rejectedBy(native), counts.passedOn]).toEqual([4, 2, 3]);
    expect(native.envelope.open(native.seen.answers[3])).toEqual(twin.envelope.open(twin.seen.answers[3]));
  });

  it('takes a heartbeat with a new digest, and lets the engine repair a difference', async () => {
    const { native, twin, counts, send, ping } = await setUp(KEY, '', 0);
    const heartbeat = (members) =>
      twin.envelope.encode(ping(0, encodeDigests({ members, checksums: new Map() })), false);
    for (const digest of [1, 2, 3]) await send(heartbeat(digest));
    expect([counts.passedOn, native.engine.stats.ringBeatsReceived]).toEqual([1, 3]);
    expect(stateOf(native)).toEqual(stateOf(twin));
    expect(native.engine.pollTimeout()).toBe(twin.engine.pollTimeout());
  });
});

it.runIf(nativeUdp())('the engine does not decrypt again what the socket passes on', async () => {
  const { native, twin, send } = await setUp(KEY, 'label', 3);
  const open = vi.spyOn(PacketEnvelope.prototype, 'open');
  for (const text of ['one', 'two', 'two']) await send(twin.envelope.encode(userBytes(text), true));
  // Those of the two engines that have no socket.
  expect(open).toHaveBeenCalledTimes(2 * 3);
  expect(native.engine.stats.userMessagesReceived).toBe(3);
  expect(stateOf(native)).toEqual(stateOf(twin));
});

describe.runIf(nativeUdp()).each([KEY, NO_KEY])('lease pings, with a key of $length bytes', (key) => {
  const withNumber = (start, number) => Buffer.from(`${toHex(start)}ce${(number >>> 0).toString(16)}`, 'hex');
  const ack = (number) => withNumber(Uint8Array.of(MESSAGE.ack, 0x81, 0xa5, ...bytesOf('SeqNo')), number);

  it('are confirmed for a live member, and not for a dead one', async () => {
    const { native, twin, peer, send, ping } = await setUp(key, '', 0);
    const out = new Uint8Array(256);
    const source = pingSource({ sourceAddr: peer.ip, sourcePort: peer.port, sourceNode: bytesOf(PEER) });
    const start = out.subarray(0, encodeLeasePing(out, bytesOf('self'), FAST.ext, source));
    const isConfirmed = async (number) => {
      await send(twin.envelope.encode(withNumber(start, number), false));
      return stateOf(native).answers.includes(toHex(ack(~number)));
    };
    await send(twin.envelope.encode(ping(1), false));
    expect(await isConfirmed(0x4000_0001)).toBe(true);
    await send(twin.envelope.encode(deadBytes(PEER, 1, 'accuser', EVIDENCE.confirmed), false));
    expect(native.engine.aliveCount).toBe(1);
    expect(await isConfirmed(0x4000_0002)).toBe(false);
  });

  it('count only the confirmation of the latest round, from the member itself', async () => {
    const { native, twin, send, socket } = await setUp(key, '', 0);
    const [target, confirmation] = [await socketAt(LOCALHOST, 0), new Confirmation()];
    const { start } = native.engine.leasePing(PEER);
    socket.leaseOffload.addLeasePing(LOCALHOST, target.address.port, start, new Uint8Array(confirmation.memory));
    socket.leaseOffload.startLeasePings(0, 400, 501, 6);
    const [datagram] = await once(target.socket, 'message');
    expect(toHex(twin.envelope.open(datagram))).toBe(toHex(withNumber(start, 0x4000_0007)));
    const answer = (number, from) => send(twin.envelope.encode(ack(number), false), from);
    await answer(0x4000_0007, target);
    await answer(~0x4000_0006, target);
    await answer(~0x4000_0007);
    expect(confirmation.sentMs).toBe(Number.NEGATIVE_INFINITY);
    expect(await answer(~0x4000_0007, target)).toBe(true);
    expect(confirmation.sentMs).toBe(500);
  });
});

describe.runIf(nativeUdp())('an indirect ping', () => {
  const encoded = (encode) => {
    const out = new Uint8Array(256);
    return out.slice(0, encode(out));
  };

  async function withTarget(key = KEY, { name = 'target', ...settings } = {}) {
    const world = await setUp(key, key.length > 0 ? 'blue' : '', 0, settings);
    const { native, twin, peer, send } = world;
    const target = await socketAt(LOCALHOST, 0);
    target.socket.on('message', (bytes) => native.seen.answers.push(bytes));
    const { port } = target.address;
    const zone = settings.hasZones && inZone('here');
    const members = compound(
      aliveBytes(name, LOCALHOST, { ...FAST, ...zone, port }),
      aliveBytes('slow', LOCALHOST, { ...zone, ext: EXT.present, port }),
    );
    for (const { engine, kernels, envelope, drain, seen } of [native, twin]) {
      engine.handlePacket(0, SELF, envelope.encode(members, true));
      for (let nameId = 1; nameId <= 4; nameId++) kernels.queue.invalidate(nameId);
      drain();
      seen.answers.length = 0;
    }
    const source = { sourceAddr: peer.ip, sourcePort: peer.port, sourceNode: bytesOf(PEER) };
    const request = (fields) =>
      encoded((out) =>
        encodeIndirectPing(out, 0, {
          ...{ seqNo: 7, target: LOCALHOST, port, node: bytesOf(name), nack: true, ...source },
          ...fields,
        }),
      );
    const sealed = (message) => twin.envelope.encode(message, false).slice();
    const lastOf = ({ envelope, seen }) => Uint8Array.from(envelope.open(seen.answers.at(-1)));
    /** The target answers the last ping of each engine. */
    const acker = () => {
      const seqNos = [native, twin].map((one) => decodeMessage(lastOf(one)).seqNo);
      return (wrap = (ack) => ack, from = target) => {
        const [first, second] = seqNos.map((seqNo) =>
          sealed(wrap(encoded((out) => encodeAck(out, 0, { seqNo, payload: bytesOf('payload'), ext: FAST.ext })))),
        );
        return send(first, from, second);
      };
    };
    const expectSame = () => {
      expect(lastOf(native)).toEqual(lastOf(twin));
      expect(native.engine.stats).toEqual(twin.engine.stats);
    };
    const ask = (fields, from) => send(sealed(request(fields)), from);
    return { ...world, target, request, sealed, ask, acker, lastOf, expectSame };
  }

  it.each([
    ['a key', KEY, 'target'],
    ['no key and a long name', NO_KEY, 't'.repeat(40)],
  ])('with %s is sent, and its ack forwarded once, as the engine would', async (_, key, name) => {
    const { native, twin, ask, acker, lastOf, expectSame } = await withTarget(key, { name });
    for (const seqNo of [1, 200, 60_000, 2 ** 32 - 1]) {
      expect(await ask({ seqNo })).toBe(true);
      const source = pingSource({ sourceAddr: SELF.ip, sourcePort: SELF.port, sourceNode: bytesOf('self') });
      const [own, { ext }] = [native, twin].map((one) => decodeMessage(lastOf(one)));
      expect(lastOf(native)).toEqual(encoded((out) => encodePing(out, 0, own.seqNo, bytesOf(name), ext, source)));
      const ack = acker();
      expect([await ack(), await ack()]).toEqual([true, false]);
      expectSame();
    }
    expect(native.engine.stats).toMatchObject({ relaysAsked: 4, acksForwarded: 4, acksUnknown: 4 });
  });

  it('does not cost a turn of the event loop in a burst, and neither does a ping', async () => {
    const { request, ping, sealed, send, turnsFor, counts } = await withTarget();
    // The first ping verifies the peer.
    await send(sealed(ping(1)));
    for (const message of [(seqNo) => request({ seqNo }), ping])
      expect(await turnsFor(Array.from({ length: 40 }, (_, i) => sealed(message(i + 1))))).toBeLessThan(20);
    expect(counts.passedOn).toBe(1);
  });

  it('gets one nack if it has asked for one, and a later ack still', async () => {
    const { native, twin, ask, acker, lastOf } = await withTarget();
    await ask({ seqNo: 6, nack: false });
    await ask();
    const ack = acker();
    const nacksAt = async (nowMs) => {
      native.heartbeatTable.setClock(nowMs, false);
      // After each datagram that it finishes, the socket sends what is due.
      await ask({ nack: false });
      return native.engine.stats.nacksSent;
    };
    expect(await nacksAt(47)).toBe(0);
    native.heartbeatTable.setClock(48, false);
    await until(() => expect(decodeMessage(lastOf(native))).toMatchObject({ type: 'nack', seqNo: 7 }));
    twin.seen.answers.push('the nack');
    expect(await nacksAt(99)).toBe(1);
    expect(await ack()).toBe(true);
    expect(lastOf(native)).toEqual(lastOf(twin));
  });

  it('is finished by the engine if the ack has company or another sender, or the target is unreachable', async () => {
    const { native, twin, target, ask, acker, expectSame } = await withTarget();
    await ask();
    expect(await acker()((ack) => compound(ack, userBytes('more')))).toBe(false);
    expectSame();
    await ask();
    expect(await acker()(undefined, await socketAt(LOCALHOST, 0))).toBe(false);
    expectSame();
    await ask();
    for (const { engine, drain } of [native, twin]) {
      for (let i = 0; i < 2; i++) engine.handleUnreachable(0, target.address);
      drain();
    }
    expectSame();
    expect(native.engine.stats).toMatchObject({ acksForwarded: 2, nacksSent: 1 });
  });

  it('is left to the engine whenever it needs a decision', async () => {
    const { native, twin, peer, send, request, sealed, ask } = await withTarget();
    const stranger = await socketAt(LOCALHOST, 0);
    const finished = {
      'from another address': await ask({}, stranger),
      'from an unknown member': await ask({ sourceNode: bytesOf('nobody') }),
      'with another reply address': await ask({ sourcePort: stranger.address.port }),
      'for an unknown member': await ask({ node: bytesOf('nobody'), port: 9 }),
      'for another address': await ask({ port: peer.port }),
      'for another profile': await ask({ node: bytesOf('slow') }),
      'for ourselves': await ask({ node: bytesOf('self'), port: SELF.port }),
      'with a connection': await ask({ evidence: EVIDENCE.crashed }),
      'many in a datagram': await send(sealed(compound(...new Array(5).fill(request())))),
    };
    await send(sealed(member(1)));
    finished['while updates are queued'] = await ask();
    expect(Object.keys(finished).filter((what) => finished[what])).toEqual([]);
    expect(native.engine.stats).toEqual(twin.engine.stats);
  });

  it('is left to the engine with zones', async () => {
    const { ask } = await withTarget(KEY, { hasZones: true });
    expect(await ask()).toBe(false);
  });

  it('is left to the engine just after a pause', async () => {
    const { native, ask } = await withTarget();
    native.engine.config.heartbeats.send(Uint8Array.of(1), SELF, 1, 250);
    native.heartbeatTable.setClock(1000, false);
    expect([await ask({ nack: false }), await ask({ nack: false })]).toEqual([false, false]);
    native.heartbeatTable.setClock(1100, false);
    expect(await ask()).toBe(true);
  });

  it('counts towards the limit of open probes', LONG, async () => {
    const { native, twin, peer, request, sealed, ask } = await withTarget();
    for (let i = 0; i < OffloadedProbes.MAX; i++) expect(await ask()).toBe(true);
    expect(await ask()).toBe(false);
    for (const { engine } of [native, twin])
      for (let i = 0; i < INDIRECT_PROBES_MAX; i++) engine.handlePacket(0, peer, sealed(request()));
    expect(native.engine.stats.relaysRefused).toBe(twin.engine.stats.relaysRefused);
  });
});
