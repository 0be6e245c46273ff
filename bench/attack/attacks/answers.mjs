// Invents members. Then asks for the whole list on many connections at the same time, and reads no answer.
import { setTimeout as pause } from 'node:timers/promises';
import { pushPull } from '../wire.mjs';

const MEMBERS = 100_000;
const AT_A_TIME = 10_000;
const REQUESTS = 120;
const HOLD_MS = 3000;

export const attackers = ['anybody', 'member'];
export const fillsTable = true;

export async function prepare(attacker) {
  for (let first = 0; first < MEMBERS; first += AT_A_TIME) await attacker.exchange(pushPull(AT_A_TIME, { metaBytes: 500, first }));
  return async () => {
    const sockets = Array.from({ length: REQUESTS }, () => attacker.open());
    for (const socket of sockets) attacker.write(socket, pushPull(0));
    await pause(HOLD_MS);
    for (const socket of sockets) socket.destroy();
  };
}
