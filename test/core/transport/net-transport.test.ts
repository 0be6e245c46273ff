import { type BindOptions, Socket as PacketSocket } from 'node:dgram';
import { connect as netConnect, type Socket } from 'node:net';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { freePort } from '../../../scripts/helpers/programs.mjs';
import { nativeUdp } from '../../../src/core/transport/native.ts';
import { NetTransport, type NetTransportOptions } from '../../../src/core/transport/net-transport.ts';
import { STREAMS_PER_HOST_MAX } from '../../../src/core/transport/stream-slots.ts';
import type { StreamConnection, TransportHandlers } from '../../../src/core/transport/transport.ts';
import type { Address } from '../../../src/core/util/address.ts';
import { concatBytes } from '../../../src/core/util/bytes.ts';
import { IDLE_HANDLERS } from '../../helpers/fake-transport.ts';
import { LONG } from '../../helpers/long.ts';
import { HAS_LOOPBACK_RANGE } from '../../helpers/loopback.ts';
import { ip } from './packet-socket.contract.ts';

const loopback: Address = { ip: ip('127.0.0.1'), port: 0 };

/** Returns the events of a transport, one per call. Waits if there is none yet. */
class Inbox<T> {
  readonly #items: T[] = [];
  readonly #waiters: ((item: T) => void)[] = [];
  push(item: T): void {
    const waiter = this.#waiters.shift();
    if (waiter === undefined) this.#items.push(item);
    else waiter(item);
  }
  next(): Promise<T> {
    const item = this.#items.shift();
    return item === undefined ? new Promise((resolve) => this.#waiters.push(resolve)) : Promise.resolve(item);
  }
}

async function start(options: Partial<NetTransportOptions> = {}, onStream?: (stream: StreamConnection) => void) {
  const packets = new Inbox<{ from: Address; bytes: Uint8Array }>();
  const streams = new Inbox<StreamConnection>();
  const errors: Error[] = [];
  const handlers: TransportHandlers = {
    packet: (from, bytes) => packets.push({ from, bytes: bytes.slice() }),
    turn: () => undefined,
    stream: (stream) => {
      onStream?.(stream);
      streams.push(stream);
    },
    error: (error) => errors.push(error),
  };
  const transport = new NetTransport({ bind: loopback, ...options });
  const address = await transport.start(handlers);
  onTestFinished(() => transport.close());
  return { transport, address, packets, streams, errors };
}

/** Reads until the other side ends. Rejects when the stream fails. */
function readAll(stream: StreamConnection): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    const parts: Uint8Array[] = [];
    stream.onData((chunk) => parts.push(chunk.slice()));
    stream.onEnd((error) => (error === undefined ? resolve(concatBytes(parts)) : reject(error)));
  });
}

const ended = (stream: StreamConnection): Promise<Error | undefined> => new Promise((resolve) => stream.onEnd(resolve));

async function rawClient(to: Address, localAddress = '127.0.0.1'): Promise<Socket> {
  const socket = netConnect({ host: '127.0.0.1', port: to.port, allowHalfOpen: true, localAddress });
  socket.on('error', () => undefined);
  onTestFinished(() => closed(socket.destroy()));
  // The connection may be refused before it is reported.
  await new Promise((resolve) => socket.once('connect', resolve).once('close', resolve));
  return socket;
}

/** A client that has sent a byte, and the server's side of its stream. */
async function talkative(
  server: Awaited<ReturnType<typeof start>>,
): Promise<{ client: Socket; stream: StreamConnection }> {
  const client = await rawClient(server.address);
  const stream = await server.streams.next();
  const heard = new Promise((resolve) => stream.onData(resolve));
  client.write('x');
  await heard;
  return { client, stream };
}

const closed = (socket: Socket): Promise<unknown> =>
  socket.closed ? Promise.resolve() : new Promise((resolve) => socket.once('close', resolve));

for (const udp of nativeUdp() === undefined ? (['dgram'] as const) : (['dgram', 'batched'] as const)) {
  describe(`the network transport with ${udp} UDP`, () => {
    it('one free port serves packets and streams', async () => {
      const a = await start({ udp });
      const b = await start({ udp });
      expect(a.transport.udp).toBe(udp);
      expect(a.transport.address).toEqual(a.address);
      a.transport.send(b.address, new Uint8Array([1]));
      a.transport.flush();
      expect(await b.packets.next()).toEqual({ from: a.address, bytes: new Uint8Array([1]) });
      const stream = await a.transport.connect(b.address, 2000);
      stream.write(new Uint8Array([2]));
      stream.end();
      expect(await readAll(await b.streams.next())).toEqual(new Uint8Array([2]));
      expect(b.transport.stats).toMatchObject({ packetsReceived: 1, streamsAccepted: 1 });
      expect(a.transport.stats).toMatchObject({ packetsSent: 1, streamsOpened: 1 });
    });

    it('a port that is taken is refused, and nothing stays open', async () => {
      const a = await start({ udp });
      const second = new NetTransport({ bind: a.address, udp });
      await expect(second.start(IDLE_HANDLERS)).rejects.toMatchObject({ code: 'ERR_BIND_FAILED' });
      await second.close();
    });
  });
}

describe('streams', () => {
  it('a stream carries a question and an answer over a half-open connection', async () => {
    const server = await start({}, (stream) => {
      void readAll(stream).then((question) => {
        stream.write(question.map((byte) => byte + 1));
        stream.end();
      });
    });
    const client = await start();
    const stream = await client.transport.connect(server.address, 2000);
    const answer = readAll(stream);
    stream.write(new Uint8Array([1, 2, 3]));
    stream.end();
    expect(await answer).toEqual(new Uint8Array([2, 3, 4]));
  });

  it('a stream carries megabytes both ways, whole and in order', async () => {
    const big = new Uint8Array(3_000_000).map((_, i) => i * 31 + (i >> 8));
    const server = await start({}, (stream) => {
      void readAll(stream).then((all) => {
        stream.write(all);
        stream.end();
      });
    });
    const stream = await server.transport.connect(server.address, 2000);
    const echo = readAll(stream);
    for (let at = 0; at < big.length; at += 100_000) stream.write(big.subarray(at, at + 100_000));
    stream.end();
    expect(Buffer.compare(await echo, big)).toBe(0);
  });

  it('a stream fails with ERR_STREAM_FAILED when nobody listens', async () => {
    const gone = { ...loopback, port: await freePort() };
    const a = await start();
    await expect(a.transport.connect(gone, 2000)).rejects.toMatchObject({ code: 'ERR_STREAM_FAILED' });
    await expect(a.transport.connect({ ip: ip('127.0.0.1'), port: 70000 }, 2000)).rejects.toMatchObject({
      code: 'ERR_STREAM_FAILED',
    });
    expect(a.transport.stats.streamsOpened).toBe(0);
  });

  it('a stream fails with ERR_STREAM_TIMEOUT when the connection takes too long', async () => {
    const a = await start();
    const b = await start();
    const attempt = a.transport.connect(b.address, 5);
    // Node checks timers before sockets. So after a pause that is longer than the limit, the timeout wins.
    const from = performance.now();
    while (performance.now() - from < 20);
    await expect(attempt).rejects.toMatchObject({ code: 'ERR_STREAM_TIMEOUT' });
    expect(a.transport.stats.streamsOpened).toBe(0);
  });

  it('a stream ends with ERR_STREAM_TIMEOUT when the other side falls silent', async () => {
    const server = await start({ idleTimeoutMs: 40 });
    const client = await rawClient(server.address);
    client.write('half a mess');
    const error = await ended(await server.streams.next());
    expect(error).toMatchObject({ code: 'ERR_STREAM_TIMEOUT' });
  });

  it('a reset stream reports one error', async () => {
    const server = await start();
    const client = await rawClient(server.address);
    const stream = await server.streams.next();
    let calls = 0;
    const error = await new Promise<Error | undefined>((resolve) => {
      stream.onData(() => undefined);
      stream.onEnd((reason) => {
        calls++;
        resolve(reason);
      });
      client.resetAndDestroy();
    });
    expect(error).toMatchObject({ code: 'ECONNRESET' });
    stream.write(new Uint8Array(10));
    stream.end();
    stream.destroy();
    expect(calls).toBe(1);
  });

  it('streams above the limit are refused and counted, and accepted again when one has closed', async () => {
    const server = await start({ streamsAcceptedMax: 2 });
    const first = await talkative(server);
    first.stream.onEnd(() => first.stream.end());
    await talkative(server);
    await closed(await rawClient(server.address));
    expect(server.transport.stats).toMatchObject({ streamsAccepted: 2, streamsRefused: 1 });
    const gone = new Promise((resolve) => first.client.once('close', resolve));
    first.client.on('data', () => undefined);
    first.client.end();
    await gone;
    // The server may notice the close a moment later than the client, so refused clients try again.
    const accepted = server.streams.next().then(() => true);
    for (let isIn = false; !isIn; ) {
      const next = await rawClient(server.address);
      isIn = await Promise.race([accepted, closed(next).then(() => false)]);
    }
    expect(server.transport.stats.streamsAccepted).toBe(3);
  });

  it('streams that have sent nothing are closed for new ones when there are too many', async () => {
    const server = await start({ streamsAcceptedMax: 2 });
    const silent = await rawClient(server.address);
    await rawClient(server.address);
    await rawClient(server.address);
    await closed(silent);
    expect(server.transport.stats).toMatchObject({ streamsAccepted: 3, streamsRefused: 1 });
  });

  it.runIf(HAS_LOOPBACK_RANGE)(
    'streams above the limit of one address are refused, and other addresses are still accepted',
    async () => {
      const server = await start({ streamsPerHostMax: 1 });
      const { client } = await talkative(server);
      await closed(await rawClient(server.address));
      const other = await rawClient(server.address, '127.0.0.2');
      expect((await server.streams.next()).remote.ip).toEqual(ip('127.0.0.2'));
      expect(server.transport.stats).toMatchObject({ streamsAccepted: 2, streamsRefused: 1 });
      expect([client.destroyed, other.destroyed]).toEqual([false, false]);
    },
  );

  it('streams from loopback have no limit of their own by default, because whole clusters run there', async () => {
    const server = await start();
    for (let i = 0; i < STREAMS_PER_HOST_MAX + 1; i++) {
      await rawClient(server.address);
      await server.streams.next();
    }
    expect(server.transport.stats).toMatchObject({ streamsAccepted: STREAMS_PER_HOST_MAX + 1, streamsRefused: 0 });
  });

  it('streams that arrive before the transport is ready are refused, and no handler hears of them', async () => {
    const bind = PacketSocket.prototype.bind;
    const early = vi.spyOn(PacketSocket.prototype, 'bind').mockImplementation(function (
      this: PacketSocket,
      ...args: unknown[]
    ) {
      // TCP already listens when somebody connects. Packets are bound only after this caller was refused.
      const caller = netConnect((args[0] as BindOptions).port as number, '127.0.0.1').on('error', () => undefined);
      caller.resume().once('close', () => bind.apply(this, args as Parameters<typeof bind>));
      return this;
    });
    let heard = 0;
    const { transport, address, streams } = await start({ udp: 'dgram' }, () => heard++);
    early.mockRestore();
    expect(heard).toBe(0);
    await transport.connect(address, 5000);
    await streams.next();
    expect(heard).toBe(1);
  });

  it('a stream reads no more than its user asks for', LONG, async () => {
    const server = await start();
    const client = await rawClient(server.address);
    const stream = await server.streams.next();
    const total = 32 * 1024 * 1024;
    client.write(Buffer.alloc(total, 7));
    client.end();
    // Only the system's buffers can have accepted something.
    expect(client.writableLength).toBeGreaterThan(total / 2);
    expect((await readAll(stream)).length).toBe(total);
  });

  it('all streams end when the transport closes', async () => {
    const a = await start();
    const b = await start();
    const outgoing = await a.transport.connect(b.address, 2000);
    const incoming = await b.streams.next();
    const ends = Promise.all([ended(outgoing), ended(incoming)]);
    await a.transport.close();
    await b.transport.close();
    expect((await ends)[0]).toMatchObject({ code: 'ERR_STREAM_FAILED' });
    await expect(a.transport.connect(b.address, 100)).rejects.toMatchObject({ code: 'ERR_STREAM_FAILED' });
  });
});
