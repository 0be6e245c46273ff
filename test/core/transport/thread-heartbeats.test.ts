import { expect, it } from 'vitest';
import { HeartbeatTable, ONE_ROW } from '../../../src/core/transport/heartbeat-table.ts';
import { ThreadHeartbeats } from '../../../src/core/transport/net-transport.ts';

it('the turns of other members send heartbeats while no timer fires, and the delay is still reported', () => {
  let nowMs = 0;
  const thread = new ThreadHeartbeats(() => nowMs);
  const members = [0, 5000, 0].map((offsetMs) => {
    const board = new HeartbeatTable(ONE_ROW);
    const sentMs: number[] = [];
    const socket = { send: () => void sentMs.push(nowMs), flush: () => {} };
    board.keeper(0).send(Uint8Array.of(1), { ip: Uint8Array.of(127, 0, 0, 1), port: 1 }, offsetMs + 95, 250);
    thread.add(socket, { board, now: () => nowMs + offsetMs, alarm: () => {} });
    return { board, socket, sentMs };
  });
  thread.delete(members[2].socket);
  for (; nowMs < 700; nowMs++) thread.sendOverdue();
  expect(members.map(({ sentMs }) => sentMs)).toEqual([[100, 350, 600], [100, 350, 600], []]);
  expect(members[0].board.tend(nowMs, () => expect.fail('a heartbeat was sent twice'))).toBe(true);
});
