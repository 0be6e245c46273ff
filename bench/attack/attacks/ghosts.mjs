// Invents members, in as many datagrams as possible. All of them have the address of a third party.
import { aliveGhost, compound } from '../wire.mjs';

const MESSAGES = 255;

export const attackers = ['anybody', 'member'];
export const fillsTable = true;

export async function prepare(attacker) {
  const addr = Uint8Array.of(127, 0, 0, 66);
  const { port } = (await attacker.listen('127.0.0.66')).address();
  let ghosts = 0;
  return () => attacker.send(compound(Array.from({ length: MESSAGES }, () => aliveGhost(ghosts++, { addr, port }))));
}
