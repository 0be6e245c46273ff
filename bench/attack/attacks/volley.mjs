// Opens many streams, and then sends on all of them at the same moment. Each message is cheap to send and
// expensive to read, so the costs would add up in one pass of the event loop.
import { setTimeout as pause } from 'node:timers/promises';
import { LARGE_BYTES, pack } from '../../../src/core/wire/stream-job.ts';
import { listOf, NIL } from '../wire.mjs';

const STREAMS = 80;
/** The target accepts all streams in this time. */
const ACCEPT_MS = 200;

export const attackers = ['anybody', 'member'];

export async function prepare(attacker) {
  // The second message is just so small that the engine's own thread decompresses it.
  const messages = [listOf(NIL, 2 ** 19), pack({ kind: 'pack', message: listOf(NIL, LARGE_BYTES - 1024) }, {})];
  let round = 0;
  return async () => {
    const message = messages[round++ % messages.length];
    const sockets = Array.from({ length: STREAMS }, () => attacker.open());
    const ends = sockets.map((socket) => attacker.untilClosed(socket));
    await pause(ACCEPT_MS);
    for (const socket of sockets) attacker.write(socket, message);
    await Promise.all(ends);
  };
}
