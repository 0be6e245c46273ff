// Sends datagrams as fast as possible, each full of user messages. For each message the node looks up its
// sender.
import { encodeUser } from '../../../src/core/wire/messages.ts';
import { compound, encoded } from '../wire.mjs';

const MESSAGES = 255;

export const attackers = ['anybody', 'stranger'];

export async function prepare(attacker) {
  const datagram = compound(new Array(MESSAGES).fill(encoded(encodeUser, Buffer.from('x'))));
  return () => attacker.send(datagram);
}
