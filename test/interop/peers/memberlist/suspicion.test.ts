import { describe, expect, test } from 'vitest';
import { freePort } from '../../helpers/children.ts';
import { bench, GO_PEER, QUICK, unique, until } from '../../helpers/harness.ts';
import { GoNode } from '../go-peer.ts';
import { decode } from '../msgpack.ts';
import { DIRECTIONS, pair, SOON_MS } from '../pairs.ts';
import { type Peer, sees } from '../peer.ts';
import { exchange, message, RawSocket, TYPE } from '../raw-packets.ts';
import { TcpOnlyProxy } from './tcp-only-proxy.ts';

const nodes = bench();
const IP = Uint8Array.of(127, 0, 0, 1);

/** The accused member has enough time: with these settings a suspicion lasts about three seconds. */
const CALM = { probeIntervalMs: 1000 } as const;

async function rawSocket(): Promise<RawSocket> {
  const socket = await RawSocket.open();
  nodes.cleanup.add(() => socket.close());
  return socket;
}

for (const direction of DIRECTIONS) {
  describe.runIf(GO_PEER !== '')(`memberlist: ${direction.title}`, () => {
    test('a forged suspicion about the one is spread by the other and refuted', async () => {
      const [first, second] = await pair(nodes, direction, CALM);
      const socket = await rawSocket();
      for (const [indirectProber, accused] of [
        [first, second],
        [second, first],
      ] as const) {
        const Incarnation = await indirectProber.incarnation(accused.name);
        const mark = indirectProber.events.mark();
        socket.send(indirectProber.address, message(TYPE.suspect, { Incarnation, Node: accused.name, From: 'nobody' }));
        await sees(indirectProber, 'suspect', accused.name, SOON_MS, mark);
        await sees(indirectProber, 'alive', accused.name, SOON_MS, mark);
        expect(await indirectProber.incarnation(accused.name)).toBe(Incarnation + 1);
        expect(await accused.incarnation(accused.name)).toBe(Incarnation + 1);
        expect(indirectProber.events.filter((e) => e.type === 'dead')).toEqual([]);
      }
    });

    for (const what of ['suspect', 'dead'] as const) {
      test(`a forged ${what} message to the accused itself raises its incarnation everywhere`, async () => {
        const [first, second] = await pair(nodes, direction, CALM);
        const socket = await rawSocket();
        for (const [indirectProber, accused] of [
          [first, second],
          [second, first],
        ] as const) {
          const Incarnation = 41 + (await accused.incarnation(accused.name));
          socket.send(accused.address, message(TYPE[what], { Incarnation, Node: accused.name, From: 'nobody' }));
          await until(
            'the refutation arrives',
            SOON_MS,
            async () => (await indirectProber.incarnation(accused.name)) === Incarnation + 1,
          );
          expect(indirectProber.events.filter((e) => e.type === 'dead' || e.type === 'leave')).toEqual([]);
        }
      });
    }

    test('a forged alive message with other metadata is refuted', async () => {
      const [first, second] = await pair(nodes, direction, { ...CALM, meta: Buffer.from('true') });
      const socket = await rawSocket();
      for (const [indirectProber, accused] of [
        [first, second],
        [second, first],
      ] as const) {
        const Incarnation = 7 + (await accused.incarnation(accused.name));
        const Port = Number(accused.address.split(':')[1]);
        const Vsn = Uint8Array.of(1, 5, 2, 0, 0, 0);
        const forged = message(TYPE.alive, {
          Incarnation,
          Node: accused.name,
          Addr: IP,
          Port,
          Meta: Buffer.from('false'),
          Vsn,
        });
        socket.send(accused.address, forged);
        await until(
          'the refutation arrives',
          SOON_MS,
          async () => (await indirectProber.incarnation(accused.name)) === Incarnation + 1,
        );
        const seen = (await indirectProber.members()).find((m) => m.name === accused.name);
        expect(Buffer.from(seen?.meta ?? []).toString()).toBe('true');
      }
    });

    test('a member whose packets are lost is kept alive by the fallback ping over TCP', async () => {
      const proxy = await TcpOnlyProxy.open();
      nodes.cleanup.add(() => proxy.close());
      const bindPort = await freePort();
      proxy.target = bindPort;
      // The second node is only reachable through the proxy, so the first one gets no answer to its packets.
      const hidden = { port: bindPort, advertisePort: proxy.port };
      // A fallback ping has the rest of the probe interval, which must suffice on a busy machine.
      const [first, second] = await pair(nodes, direction, { probeIntervalMs: 2000 }, [{}, hidden]);
      expect((await first.members()).find((m) => m.name === second.name)?.address).toBe(`127.0.0.1:${proxy.port}`);
      const before = proxy.streams;
      await until('five fallback pings', 30_000, async () => proxy.streams >= before + 5);
      expect(proxy.swallowed).toBeGreaterThan(4);
      expect(first.events.filter((e) => e.type === 'suspect' || e.type === 'dead')).toEqual([]);
      if (first instanceof GoNode) {
        const warned = first.events.filter(
          (e) => e.type === 'log' && e.text.includes('over TCP but UDP probes failed'),
        );
        expect(warned.length).toBeGreaterThan(2);
      }
    });

    test('a member that one node cannot reach is probed through the other', async () => {
      // There is time for each answer, also on a busy machine. And the silent member must not be dead before
      // both were asked about it, because hearsay does not ask the dead.
      // The socket reads no compressed answers. An ack that carries updates would be one.
      const settings = { probeIntervalMs: 3000, probeTimeoutMs: 1500, suspicionMult: 100, compression: false };
      const [first, second] = await pair(nodes, direction, settings);
      const [socket, newcomer] = [await rawSocket(), await rawSocket()];
      // A member that answers its first ping and no other. hearsay asks only members, and a newcomer that
      // an unknown sender announces has to answer before it is one.
      const silent = { Incarnation: 1, Node: 'silent', Addr: IP, Port: newcomer.port, Meta: null };
      const ours = first instanceof GoNode ? second : first;
      socket.send(ours.address, message(TYPE.alive, { ...silent, Vsn: Uint8Array.of(1, 5, 2, 0, 0, 0) }));
      const { SeqNo = 0 } = await newcomer.next(TYPE.ping, SOON_MS);
      newcomer.send(ours.address, message(TYPE.ack, { SeqNo, Payload: null }));
      for (const peer of [first, second]) await sees(peer, 'join', 'silent', SOON_MS);
      // What a member that cannot reach the target itself would ask each of them.
      for (const [helper, target] of [
        [first, second],
        [second, first],
      ] as const) {
        const asked = {
          SeqNo: 77,
          Target: IP,
          Port: Number(target.address.split(':')[1]),
          Node: target.name,
          Nack: true,
        };
        const source = { SourceAddr: IP, SourcePort: socket.port, SourceNode: 'asker' };
        socket.send(helper.address, message(TYPE.indirectPing, { ...asked, ...source }));
        expect((await socket.next(TYPE.ack, SOON_MS))['SeqNo']).toBe(77);
        const inVain = { ...asked, Node: 'silent', SeqNo: 78, Port: newcomer.port };
        socket.send(helper.address, message(TYPE.indirectPing, { ...inVain, ...source }));
        expect((await socket.next(TYPE.nack, SOON_MS))['SeqNo']).toBe(78);
      }
    });
  });
}

describe.runIf(GO_PEER !== '')('memberlist: answers', () => {
  test('both kinds answer a bare ping by packet and by stream alike', async () => {
    const socket = await rawSocket();
    const compression = false;
    for (const kind of ['memberlist', 'ours'] as const) {
      const node: Peer = await nodes.start(kind, { ...QUICK, compression, name: unique('n') });
      const ping = {
        Node: node.name,
        SeqNo: 4_000_000_000,
        SourceAddr: IP,
        SourcePort: socket.port,
        SourceNode: 'asker',
      };
      socket.send(node.address, message(TYPE.ping, ping));
      expect(await socket.next(TYPE.ack, SOON_MS)).toMatchObject({ Payload: null, SeqNo: 4_000_000_000 });
      // Without the source fields, as releases before 0.2.0 send it, the answer goes to where the packet came
      // from.
      socket.send(node.address, message(TYPE.ping, { Node: '', SeqNo: 5 }));
      expect((await socket.next(TYPE.ack, SOON_MS))['SeqNo']).toBe(5);
      const answer = await exchange(node.address, message(TYPE.ping, { Node: node.name, SeqNo: 6 }), SOON_MS);
      expect(answer[0]).toBe(TYPE.ack);
      expect(decode(answer.subarray(1))).toMatchObject({ Payload: null, SeqNo: 6 });
      const refused = await exchange(node.address, message(TYPE.ping, { Node: 'somebody else', SeqNo: 7 }), SOON_MS);
      expect(refused.length).toBe(0);
    }
  });
});
