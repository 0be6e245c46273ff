// Invents members, and gives their metadata another length again and again. Each length leaves free blocks of
// its size in the memory for metadata.
import { pushPull } from '../wire.mjs';

const MEMBERS = 60_000;
const AT_A_TIME = 20_000;
const META_BYTES = [500, 480, 460, 440, 420, 400, 230, 100];

export const attackers = ['member'];
export const fillsTable = true;
export const changesMembers = true;

export async function prepare(attacker) {
  let incarnation = 0;
  const round = async () => {
    const metaBytes = META_BYTES[incarnation++ % META_BYTES.length];
    for (let first = 0; first < MEMBERS; first += AT_A_TIME) await attacker.exchange(pushPull(AT_A_TIME, { metaBytes, isNoise: true, first, incarnation }));
  };
  while (incarnation < META_BYTES.length) await round();
  return round;
}
