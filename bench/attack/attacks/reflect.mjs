// Datagrams full of questions whose answers should go to somebody else.
import { setTimeout as pause } from 'node:timers/promises';
import { encodeIndirectPing } from '../../../src/core/wire/messages.ts';
import { compound, encoded, ping } from '../wire.mjs';

const MESSAGES = 255;
const PAUSE_MS = 10;

export const attackers = ['anybody', 'member'];

export async function prepare(attacker) {
  const victim = { ip: Uint8Array.of(127, 0, 0, 66), port: (await attacker.listen('127.0.0.66')).address().port };
  const source = { sourceAddr: victim.ip, sourcePort: victim.port, sourceNode: Buffer.from('x') };
  const question = ping({ seqNo: 1, node: Buffer.from('member-0'), ...source });
  const relay = { seqNo: 1, node: Buffer.from('x'), target: victim.ip, port: victim.port, nack: true, ...source };
  const datagrams = [question, encoded(encodeIndirectPing, relay)].map((message) => compound(new Array(MESSAGES).fill(message)));
  return async () => {
    for (const datagram of datagrams) await attacker.send(datagram);
    await pause(PAUSE_MS);
  };
}
