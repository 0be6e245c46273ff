// Invents members whose metadata cannot be compressed, and asks for the whole list again and again. So the
// answers are as long as they can be, and each has to be encrypted.
import { pushPull } from '../wire.mjs';

const MEMBERS = 60_000;
const AT_A_TIME = 10_000;

export const attackers = ['anybody', 'member'];
export const fillsTable = true;

export async function prepare(attacker) {
  const lists = Array.from({ length: MEMBERS / AT_A_TIME }, (_, i) => pushPull(AT_A_TIME, { metaBytes: 500, isNoise: true, first: i * AT_A_TIME }));
  await Promise.all(lists.map((list) => attacker.exchange(list)));
  let next = MEMBERS;
  // One more member makes the last answer useless.
  return () => attacker.exchange(pushPull(1, { first: next++ }));
}
