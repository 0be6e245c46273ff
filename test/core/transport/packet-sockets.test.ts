import { Socket } from 'node:dgram';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { freePort } from '../../../scripts/helpers/programs.mjs';
import { nativeUdp } from '../../../src/core/transport/native.ts';
import { PASS_MS, TURN_BYTES } from '../../../src/core/transport/packet-socket.ts';
import { BatchedSocket } from '../../../src/core/transport/udp-batched.ts';
import { DgramSocket } from '../../../src/core/transport/udp-dgram.ts';
import { Ear, hasIpv6, ip, listenerOf, packetSocketContract } from './packet-socket.contract.ts';

packetSocketContract('dgram', (bind, handlers) => new DgramSocket(bind, handlers));

it('a dgram socket receives again after an error at which libuv stops reading, as on Windows', async () => {
  const listen = listenerOf((bind, handlers) => new DgramSocket(bind, handlers));
  const binds = vi.spyOn(Socket.prototype, 'bind');
  const [a, b] = [await listen(), await listen()];
  binds.mock.contexts[0].removeAllListeners('message').emit('error', Object.assign(new Error(), { code: 'ENOBUFS' }));
  b.socket.send(a.address, Uint8Array.of(1));
  a.socket.send(b.address, Uint8Array.of(2));
  for (const { ear } of [a, b]) await ear.until(() => ear.received.length === 1);
  expect([a.ear.received[0].from, b.ear.received[0].from]).toEqual([b.address, a.address]);
});

const native = nativeUdp();
// Without the addon (another system, or HEARSAY_BACKEND=js) there is no batched socket.
describe.runIf(native !== undefined)('batched sockets', () => {
  if (native === undefined) return;
  packetSocketContract('batched', (bind, handlers) => new BatchedSocket(bind, handlers, native));

  describe('a batched packet socket', () => {
    const listen = listenerOf((bind, handlers) => new BatchedSocket(bind, handlers, native));

    it('a socket bound to 0.0.0.0 sees the destination of a packet and answers from that address', async () => {
      const many = await listen('0.0.0.0');
      const client = await listen('127.0.0.9');
      for (const host of ['127.1.2.3', '127.4.5.6']) {
        client.socket.send({ ip: ip(host), port: many.address.port }, new Uint8Array([1]));
      }
      client.socket.flush();
      await many.ear.until(() => many.ear.received.length === 2);
      expect(many.ear.received.map((packet) => packet.localIp)).toEqual(['127.1.2.3', '127.4.5.6']);
      for (const packet of many.ear.received) many.socket.send(packet.from, packet.bytes, ip(packet.localIp as string));
      many.socket.flush();
      await client.ear.until(() => client.ear.received.length === 2);
      expect(client.ear.received.map((packet) => packet.from)).toEqual([
        { ip: ip('127.1.2.3'), port: many.address.port },
        { ip: ip('127.4.5.6'), port: many.address.port },
      ]);
    });

    it('a socket for many nodes delivers its share of a burst before timers fire, however long it takes', async () => {
      const datagrams = 60;
      const heard: number[] = [];
      const ear = new Ear();
      const packet = (): void => {
        heard.push(1);
        if (heard.length === 1) setTimeout(() => heard.push(-1), 0);
        for (const endMs = performance.now() + PASS_MS / 5; performance.now() < endMs; );
      };
      const handlers = { packet, turn: () => ear.turn(), error: (error: Error) => ear.error(error) };
      const options = { passPackets: datagrams };
      const socket = new BatchedSocket({ ip: ip('127.0.0.1'), port: 0 }, handlers, native, options);
      onTestFinished(() => socket.close());
      const address = await socket.open();
      for (let i = 0; i < datagrams; i++) socket.send(address, new Uint8Array(TURN_BYTES / 4));
      socket.flush();
      await ear.until(() => heard.length >= datagrams);
      expect(heard).not.toContain(-1);
    });

    it('says between two passes that the rest of a batch is undelivered, although it receives nothing', async () => {
      const datagrams = 60;
      const ear = new Ear();
      let heard = 0;
      let between: { heard: number; hasUndelivered: boolean } | undefined;
      const packet = (): void => {
        if (++heard > 1) return;
        setImmediate(() => {
          between = { heard, hasUndelivered: socket.hasUndelivered };
        });
        for (const endMs = performance.now() + PASS_MS; performance.now() < endMs; );
      };
      const handlers = { packet, turn: () => ear.turn(), error: (error: Error) => ear.error(error) };
      const socket = new BatchedSocket({ ip: ip('127.0.0.1'), port: 0 }, handlers, native);
      onTestFinished(() => socket.close());
      const address = await socket.open();
      for (let i = 0; i < datagrams; i++) socket.send(address, new Uint8Array(TURN_BYTES / 4));
      socket.flush();
      await ear.until(() => heard >= datagrams);
      expect([between, socket.hasUndelivered]).toEqual([{ heard: 4, hasUndelivered: true }, false]);
    });

    it('a refused packet names its receiver, and packets to others are still sent', async () => {
      const a = await listen('127.0.0.1');
      const gone = { ip: Uint8Array.of(127, 0, 0, 7), port: await freePort() };
      a.socket.send(gone, new Uint8Array([1]));
      a.socket.flush();
      await a.ear.until(() => a.ear.unreached.length > 0);
      expect(a.ear.unreached).toEqual([`127.0.0.7:${gone.port}`]);
      for (let i = 0; i < 20; i++) {
        a.socket.send(gone, new Uint8Array([2]));
        a.socket.send(a.address, new Uint8Array([3]));
        a.socket.flush();
      }
      await a.ear.until(() => a.ear.received.length === 20);
      expect(a.ear.errors).toEqual([]);
      expect(a.socket.stats.packetsDropped).toBe(0);
    });

    it.runIf(hasIpv6)('a refused packet names its receiver over IPv6', async () => {
      const a = await listen('::1');
      const gone = { ...a.address, port: await freePort() };
      a.socket.send(gone, new Uint8Array([1]));
      a.socket.flush();
      await a.ear.until(() => a.ear.unreached.length > 0);
      expect(a.ear.unreached).toEqual([`[::1]:${gone.port}`]);
    });
  });
});
