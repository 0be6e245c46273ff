import { describe, expect, it } from 'vitest';
import { lan } from '../../../src/core/protocol/base/config.ts';
import { fromHex } from '../../../src/core/util/bytes.ts';
import { STATUS } from '../../../src/core/wire/constants.ts';
import { encodeIndirectPing } from '../../../src/core/wire/messages.ts';
import { LONG } from '../../helpers/long.ts';
import { pingBytes } from '../../helpers/messages.ts';
import { formed, Group, type LinkRule, pair, single, type TestNode, text } from '../../helpers/pair.ts';
import { decodeMessage, type Message } from '../wire/decode.ts';
import { decodeCompound } from '../wire/decode-compound.ts';
import { encodeMessage } from '../wire/encode.ts';

const PLAIN = { compression: false, extensions: false } as const;

/** The messages in the datagrams of a trace, without CRC and compound. */
function sent(group: Group, from: string): { atMs: number; to: string; message: Message }[] {
  return group.trace.flatMap((line) => {
    const [atMs, hop, hex] = line.split(' ') as [string, string, string];
    const [name, to] = hop.split('>') as [string, string];
    if (name !== from) return [];
    let bytes = fromHex(hex);
    if (bytes[0] === 12) bytes = bytes.subarray(5);
    const compound = bytes[0] === 7 ? decodeCompound(bytes) : { parts: [bytes] };
    if (typeof compound === 'number') throw new Error('a compound of ours cannot be read');
    return compound.parts.map((part) => ({ atMs: Number(atMs), to, message: decodeMessage(part) as Message }));
  });
}

function kinds(group: Group, from: string): string[] {
  return sent(group, from).map(({ message }) => message.type);
}

/** Packets between two nodes are lost in both directions; streams pass. */
function cutPackets(one: string, other: string): LinkRule {
  return ({ from, to, via }) =>
    via === 'packet' && ((from === one && to === other) || (from === other && to === one)) ? 'drop' : undefined;
}
function cut(one: string, other: string): LinkRule {
  return ({ from, to }) => ((from === one && to === other) || (from === other && to === one) ? 'drop' : undefined);
}

describe('a probe', () => {
  it('the round trip of each probe is counted, and so are members that joined and failed', () => {
    const { group, a, b } = pair();
    group.run(10_000);
    const { memberEvents, probesAcked, roundTrips } = a.engine.stats;
    // A packet takes 1 ms in each direction. The fifth counter is for 1 to 2.5 ms.
    expect(roundTrips).toEqual({ counts: [0, 0, 0, 0, probesAcked, 0, 0, 0, 0, 0, 0, 0, 0], sumMs: 2 * probesAcked });
    group.crash(b.name);
    group.until(() => a.status('b') === STATUS.dead, 60_000);
    expect(memberEvents).toMatchObject({ join: 2, suspect: 1, dead: 1, leave: 0 });
  });

  it('a probe whose packets are all lost succeeds over a stream', () => {
    const { group, a, b } = pair();
    group.rule(cutPackets('a', 'b'));
    group.run(30_000);
    expect([a.status('b'), b.status('a')]).toEqual([STATUS.alive, STATUS.alive]);
    expect(a.engine.stats.probesAckedByStream).toBeGreaterThan(10);
    expect(a.engine.stats.probesFailed).toBe(0);
  });

  it('a probe whose packets are all lost fails when stream pings are off', () => {
    const { group, a } = pair({}, { disableTcpPings: true, pushPullIntervalMs: 0 });
    group.rule(cutPackets('a', 'b'));
    group.until(() => a.status('b') === STATUS.suspect, 5000);
    expect(a.engine.stats.probesAckedByStream).toBe(0);
  });

  it('an ack that comes after the nack is forwarded, and the probe succeeds', () => {
    const group = new Group();
    const [a, b, relay] = group.addMany(3, {
      ...PLAIN,
      gossipIntervalMs: 0,
      pushPullIntervalMs: 0,
      disableTcpPings: true,
    }) as [TestNode, TestNode, TestNode];
    group.joinAll();
    group.run(500);
    group.rule(cut('n0', 'n1'));
    group.rule(({ from, to }) => (from === 'n1' && to === 'n2' ? 420 : undefined));
    const request = group.act(a, (engine, now) => engine.forceProbe(now, 'n1'));
    group.until(() => a.done(request) !== undefined, 5000);
    expect(a.done(request)?.ok).toBe(true);
    expect(relay.engine.stats.nacksSent).toBeGreaterThan(0);
    expect(relay.engine.stats.acksForwarded).toBeGreaterThan(0);
    expect(a.engine.stats.nacksReceived).toBeGreaterThan(0);
    void b;
  });

  it('other members are asked at once when the system refuses to send to an address', () => {
    const group = new Group({ trace: true });
    const nodes = group.addMany(4, { ...PLAIN, gossipIntervalMs: 0, pushPullIntervalMs: 0 });
    const a = nodes[0] as TestNode;
    group.joinAll();
    group.run(500);
    group.crash('n3');
    group.trace.length = 0;
    group.act(a, (engine, now) => engine.forceProbe(now, 'n3'));
    group.act(a, (engine, now) => engine.handleUnreachable(now, (nodes[3] as TestNode).address));
    expect(kinds(group, 'n0').filter((kind) => kind === 'indirectPing')).toHaveLength(2);
  });

  it('a failed probe does not delay the next one', () => {
    const { group } = formed(
      8,
      { ...PLAIN, gossipIntervalMs: 0, pushPullIntervalMs: 0, awarenessMaxMultiplier: 1 },
      { trace: true },
    );
    group.run(1000);
    for (const name of ['n4', 'n5', 'n6', 'n7']) group.crash(name);
    group.trace.length = 0;
    group.run(20_000);
    const pings = sent(group, 'n0').filter(({ message, to }) => message.type === 'ping' && to.startsWith('10.0.'));
    const probed = pings.filter(({ message }) => message.type === 'ping' && message.sourceNode.length > 0);
    // One probe per period, although half of them last the whole period.
    expect(probed.length).toBeGreaterThanOrEqual(20);
  });

  it("a ping to a suspect carries the suspicion, so that its ack can refute it (Lifeguard's buddy system)", () => {
    const group = new Group({ trace: true });
    const [a, b] = group.addMany(5, { ...PLAIN, gossipIntervalMs: 0, pushPullIntervalMs: 0 }) as [TestNode, TestNode];
    group.joinAll();
    group.run(1000);
    const heal = group.rule(({ from }) => (from === 'n1' ? 'drop' : undefined));
    group.until(() => a.status('n1') === STATUS.suspect, 10_000);
    heal();
    group.trace.length = 0;
    group.act(a, (engine, now) => engine.forceProbe(now, 'n1'));
    expect(
      sent(group, 'n0')
        .slice(0, 2)
        .map(({ message }) => message.type),
    ).toEqual(['ping', 'suspect']);
    group.run(2);
    expect(a.status('n1')).toBe(STATUS.alive);
    expect(b.engine.stats.refutations).toBeGreaterThan(0);
  });

  it('a suspect that refuted long ago repeats its refutation when somebody who missed it sends a ping', () => {
    const group = new Group({ trace: true });
    const [a, , c] = group.addMany(5, { ...PLAIN, gossipIntervalMs: 0, pushPullIntervalMs: 0 }) as [
      TestNode,
      TestNode,
      TestNode,
    ];
    group.joinAll();
    group.run(1000);
    const heal = group.rule(({ from }) => (from === 'n1' ? 'drop' : undefined));
    group.until(() => [a, c].every((node) => node.status('n1') === STATUS.suspect), 20_000);
    heal();
    const probe = (node: TestNode): void => {
      group.act(node, (engine, now) => engine.forceProbe(now, 'n1'));
      group.run(2);
    };
    const reconnect = group.rule(({ to }) => (to === 'n2' ? 'drop' : undefined));
    // Each ack carries the update once, until it has been sent often enough.
    for (let i = 0; i < 20; i++) probe(a);
    reconnect();
    expect([a.status('n1'), c.status('n1')]).toEqual([STATUS.alive, STATUS.suspect]);
    probe(c);
    expect(c.status('n1')).toBe(STATUS.alive);
  });

  it('a node without other members sends no probes', () => {
    const { group, a } = single();
    group.run(60_000);
    expect([a.engine.stats.probesSent, group.packetsSent]).toEqual([0, 0]);
  });

  it('a node with probe interval 0 sends no probes', () => {
    const { group, a } = pair({ preset: (options) => lan({ ...options, probeIntervalMs: 0 }) });
    group.crash('b');
    group.run(60_000);
    expect([a.engine.stats.probesSent, a.status('b')]).toEqual([0, STATUS.alive]);
  });

  it('a probe of a member that leaves meanwhile does not change our health score', () => {
    const { group, a, b } = pair({}, { gossipIntervalMs: 20 });
    group.act(b, (engine, now) => engine.leave(now));
    group.rule(({ from, to }) => (from === 'a' && to === 'b' ? 'drop' : undefined));
    const request = group.act(a, (engine, now) => engine.forceProbe(now, 'b'));
    group.until(() => a.done(request) !== undefined, 5000);
    expect(a.status('b')).toBe(STATUS.left);
    expect([a.engine.stats.probesMoot, a.engine.stats.probesFailed, a.engine.healthScore]).toEqual([1, 0, 0]);
  });
});

describe('acks', () => {
  it('an ack with an unknown number is ignored and counted', () => {
    const { group, a } = pair();
    group.inject(
      { ip: Uint8Array.of(10, 0, 0, 2), port: 7946 },
      a,
      encodeMessage({ type: 'ack', seqNo: 1, payload: null }),
    );
    expect(a.engine.stats.acksUnknown).toBe(1);
  });

  it('an ack goes to the port that the ping names, on the host that sent the ping', () => {
    const { group, a } = single(PLAIN, { trace: true });
    const ping = pingBytes(7, 'a', { sourceAddr: Uint8Array.of(10, 0, 0, 2), sourcePort: 999, sourceNode: text('x') });
    group.inject({ ip: Uint8Array.of(10, 0, 0, 2), port: 1 }, a, ping);
    expect(sent(group, 'a')[0]).toMatchObject({ to: '10.0.0.2:999', message: { type: 'ack', seqNo: 7 } });
  });

  it('an ack goes back to the sender of the ping when the ping names no source', () => {
    const { group, a } = single(PLAIN, { trace: true });
    group.inject({ ip: Uint8Array.of(10, 0, 0, 2), port: 77 }, a, pingBytes(7, 'a'));
    expect(sent(group, 'a')[0]).toMatchObject({ to: '10.0.0.2:77', message: { type: 'ack', seqNo: 7 } });
  });

  it('a ping meant for another name is not answered', () => {
    const { group, a } = single();
    group.inject({ ip: Uint8Array.of(10, 0, 0, 2), port: 77 }, a, pingBytes(7, 'b'));
    expect([group.packetsSent, a.engine.stats.pingsForOthers]).toEqual([0, 1]);
  });

  it('an ack carries the payload of the ping hook, and a forwarded ack does not', () => {
    const group = new Group({ trace: true });
    const nodes = group.addMany(3, {
      ...PLAIN,
      pingPayload: () => text('payload'),
      gossipIntervalMs: 0,
      pushPullIntervalMs: 0,
      disableTcpPings: true,
    });
    group.joinAll();
    group.run(500);
    group.trace.length = 0;
    group.rule(cut('n0', 'n1'));
    const request = group.act(nodes[0] as TestNode, (engine, now) => engine.forceProbe(now, 'n1'));
    group.until(() => (nodes[0] as TestNode).done(request) !== undefined, 5000);
    const acks = [...sent(group, 'n1'), ...sent(group, 'n2')].flatMap(({ to, message }) =>
      message.type === 'ack' ? [{ to, message }] : [],
    );
    const forwarded = acks.filter(({ message }) => message.payload === null);
    expect(forwarded).toHaveLength(1);
    expect(forwarded[0]?.to).toBe('10.0.0.1:7946');
    expect(acks.length).toBeGreaterThan(1);
  });
});

describe('the ping command', () => {
  it('the ping command reports the round trip, or no answer after the probe timeout', () => {
    const { group, a } = pair({ latencyMs: 7 });
    const ok = group.act(a, (engine, now) => engine.ping(now, 'b'));
    group.run(20);
    expect(a.done(ok)).toEqual({ ok: true, detail: '14' });
    group.crash('b');
    const startMs = group.nowMs;
    const failed = group.act(a, (engine, now) => engine.ping(now, 'b'));
    group.until(() => a.done(failed) !== undefined, 5000);
    expect(a.done(failed)?.ok).toBe(false);
    expect(group.nowMs - startMs).toBe(500);
    expect(() => a.engine.ping(group.nowMs, 'nobody')).toThrow(/no member is named "nobody"/);
  });
});

describe('a process that slept', () => {
  it('a process that slept does not accuse others of what it missed', LONG, () => {
    const { group, nodes } = formed(6);
    group.run(5000);
    const sleeper = nodes[2] as TestNode;
    group.pause('n2', 3000);
    group.run(60_000);
    for (const node of nodes) {
      expect(node.story().filter((line) => line.startsWith('dead'))).toEqual([]);
    }
    expect(sleeper.story().filter((line) => line.startsWith('suspect'))).toEqual([]);
  });
});

describe('relays', () => {
  it('a member relays a limited number of probes, and refuses and counts the rest', () => {
    const { group, a, b } = pair();
    group.crash('b');
    const { relaysAsked } = a.engine.stats;
    const out = new Uint8Array(256);
    for (let i = 0; i < 1500; i++) {
      const ping = {
        seqNo: i,
        target: b.address.ip,
        port: b.address.port,
        node: text('b'),
        nack: true,
        sourceAddr: null,
        sourcePort: 0,
        sourceNode: text(''),
      };
      group.inject({ ip: Uint8Array.of(10, 0, 0, 2), port: 7 }, a, out.slice(0, encodeIndirectPing(out, 0, ping)));
    }
    expect([a.engine.stats.relaysAsked - relaysAsked, a.engine.stats.relaysRefused]).toEqual([1500, 476]);
    group.run(2000);
    expect(a.engine.stats.nacksSent).toBe(1024);
  });
});
