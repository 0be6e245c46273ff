// Claims again and again that a live member is dead.
import { setTimeout as pause } from 'node:timers/promises';
import { encodeDead } from '../../../src/core/wire/messages.ts';
import { encoded } from '../wire.mjs';

const PAUSE_MS = 1000;

export const attackers = ['anybody', 'member'];
/** The cluster believes it until the member refutes it. */
export const isBelieved = true;

export async function prepare(attacker) {
  let incarnation = 1;
  return async () => {
    await attacker.send(encoded(encodeDead, { node: Buffer.from('member-1'), from: Buffer.from('member-2'), incarnation }));
    incarnation += 10;
    await pause(PAUSE_MS);
  };
}
