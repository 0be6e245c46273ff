// The addon's heartbeat table beside its twin, on loopback. The heartbeat table's clock stands, and the test moves it.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { HEARTBEAT_HEADER } from '../../../src/core/transport/heartbeat-layout.ts';
import { HeartbeatTable, type HeartbeatTableShape, ONE_ROW } from '../../../src/core/transport/heartbeat-table.ts';
import { type NativeUdpConstructor, nativeUdp } from '../../../src/core/transport/native.ts';
import { BatchedSocket } from '../../../src/core/transport/udp-batched.ts';
import { Prng } from '../../../src/core/util/prng.ts';
import { LONG } from '../../helpers/long.ts';

const LOCALHOST = Uint8Array.of(127, 0, 0, 1);
const THREE_ROWS = { rows: 3, packetBytes: 16, firstIp: 0x7f000001, stepMs: 1 };
const plainHeartbeat = (bytes) => ({ datagram: bytes, plain: bytes, digestAt: 0 });
const until = (check: () => void) => vi.waitFor(check, { interval: 1, timeout: 10_000 });

async function setUp(shape: HeartbeatTableShape, onAlarm = () => {}) {
  const seen = { passed: [] as string[], sent: [] as string[], alarms: 0, turns: 0 };
  const handlers = {
    packet: (_: unknown, bytes: Uint8Array) => seen.passed.push(`${bytes}`),
    turn: () => seen.turns++,
    error: (error: Error) => expect.fail(error.message),
  };
  const bind = { ip: shape.firstIp === 0 ? LOCALHOST : new Uint8Array(4), port: 0 };
  const socket = new BatchedSocket(bind, handlers, nativeUdp() as NativeUdpConstructor);
  const { port } = await socket.open();
  const heartbeatTable = new HeartbeatTable(shape);
  const alarm = () => {
    seen.alarms++;
    onAlarm();
  };
  socket.keepHeartbeats({ board: heartbeatTable, now: () => 0, alarm });
  const other = createSocket('udp4').bind(0, '127.0.0.1');
  await once(other, 'listening');
  other.on('message', (bytes, { address }) => seen.sent.push(`${address} ${[...bytes]}`));
  onTestFinished(() => socket.close().then(() => void other.close()));
  const send = (row: number, bytes: Uint8Array) => other.send(bytes, port, `127.0.0.${row + 1}`);
  return { socket, heartbeatTable, seen, send, peer: { ip: LOCALHOST, port: other.address().port } };
}

describe.runIf(nativeUdp() !== undefined && process.platform === 'linux')(
  "the addon's heartbeat heartbeatTable",
  () => {
    it.each([ONE_ROW, THREE_ROWS])('with $rows rows does what its twin does', LONG, async (shape) => {
      const { socket, heartbeatTable, seen, send, peer } = await setUp(shape);
      const twin = new HeartbeatTable(shape);
      const keepers = Array.from({ length: shape.rows }, (_, row) => [heartbeatTable.keeper(row), twin.keeper(row)]);
      const expected = { passed: [] as string[], sent: [] as string[], received: 0 };
      const prng = new Prng(shape.rows);
      let nowMs = 0;
      for (let step = 0; step < 300; step++) {
        const row = prng.below(shape.rows);
        const bytes = new Uint8Array(1 + prng.below(2)).fill(prng.below(2));
        const from = prng.below(5) === 0 ? { ...peer, port: 1 } : peer;
        const choice = prng.below(8);
        for (const offload of keepers[row] ?? []) {
          if (choice === 0) offload.send(bytes, peer, nowMs + 1, 3);
          else if (choice === 1) offload.listen(plainHeartbeat(bytes), from, nowMs, 5);
          else if (choice === 2 && step % 4 === 0) offload.rest();
        }
        if (choice === 3) heartbeatTable.setClock(++nowMs, false);
        else if (choice > 3) {
          send(row, bytes);
          expected.received++;
          if (!twin.take(row, nowMs, peer, bytes)) expected.passed.push(`${bytes}`);
        }
        twin.tend(nowMs, (from, _, packet) => expected.sent.push(`127.0.0.${from + 1} ${packet}`));
        await until(() => {
          expect({ passed: seen.passed, sent: seen.sent, received: socket.stats.packetsReceived }).toEqual(expected);
          expect(
            Buffer.compare(
              heartbeatTable.memory.subarray(HEARTBEAT_HEADER.headerBytes),
              twin.memory.subarray(HEARTBEAT_HEADER.headerBytes),
            ),
          ).toBe(0);
        });
      }
      expect(socket.stats.packetsSent).toBe(expected.sent.length);
      expect(expected.sent.length).toBeGreaterThan(5);
      expect(expected.received - expected.passed.length).toBeGreaterThan(5);
    });

    it('calls JavaScript only for a silence, a pause or another datagram', async () => {
      const { heartbeatTable, seen, send, peer } = await setUp(ONE_ROW);
      const offload = heartbeatTable.keeper(0);
      offload.listen(plainHeartbeat(Uint8Array.of(1)), peer, 0, 5);
      for (let i = 0; i < 10; i++) send(0, Uint8Array.of(1));
      await until(() => expect(offload.taken).toBe(10));
      expect(seen).toMatchObject({ turns: 0, alarms: 0 });
      send(0, new Uint8Array(9000).fill(1));
      await until(() => expect(seen.passed.map(({ length }) => length)).toEqual([2 * 9000 - 1]));
      heartbeatTable.setClock(7, false);
      await until(() => expect(seen.alarms).toBeGreaterThan(0));
      expect([heartbeatTable.alarmMs, heartbeatTable.endSilence(0, 7), offload.isListening]).toEqual([5, true, false]);
      seen.alarms = 0;
      offload.send(Uint8Array.of(2), peer, 8, 250);
      heartbeatTable.setClock(1000, false);
      // The earlier alarm repeats until it is handled, so on a busy machine a repeat can still arrive.
      await until(() => expect([seen.alarms > 0, seen.sent]).toEqual([true, ['127.0.0.1 2']]));
      expect(heartbeatTable.alarmMs).toBe(8);
    });

    it('lets the event loop read sockets while slow alarms follow each other', async () => {
      const LIMIT = 100;
      const { heartbeatTable, seen, send, peer } = await setUp(ONE_ROW, () => {
        for (const endMs = performance.now() + 4; performance.now() < endMs; );
        // As at the end of an engine's turn. It advances the loop's clock, so the next alarm is due.
        clearTimeout(setTimeout(() => {}, 1000));
        if (seen.alarms === 2) send(0, Uint8Array.of(2));
        if (seen.alarms === LIMIT || seen.passed.length > 0) heartbeatTable.stop(0);
      });
      heartbeatTable.keeper(0).listen(plainHeartbeat(Uint8Array.of(1)), peer, 0, 1);
      heartbeatTable.setClock(0);
      await until(() => expect(seen.passed).toEqual(['2']));
      expect(seen.alarms).toBeLessThan(LIMIT);
    });

    it('refuses memory that is too small for its rows, and a second heartbeat table', async () => {
      const socket = new (nativeUdp() as NativeUdpConstructor)(LOCALHOST, 0, 65536, () => {});
      onTestFinished(() => socket.close());
      const { memory } = new HeartbeatTable(THREE_ROWS);
      for (const [rows, packetBytes] of [
        [4, 16],
        [3, 24],
        [0, 16],
        [2 ** 32 - 1, 16],
        [1, 2 ** 32 - 1],
      ] as const)
        expect(() => socket.keepHeartbeats(memory, rows, packetBytes, 1)).toThrow(/memory: expected/);
      socket.keepHeartbeats(memory, 3, 16, 1);
      expect(() => socket.keepHeartbeats(memory, 3, 16, 1)).toThrow(/memory: expected/);
    });
  },
);
