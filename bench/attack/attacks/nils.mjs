// Push/pulls with a million empty or nearly empty entries, compressed to a few KB.
import { pack } from '../../../src/core/wire/stream-job.ts';
import { listOf, NIL } from '../wire.mjs';

const STREAMS = 60;
const ENTRIES = 2 ** 20;
/** { "Name": 14 bytes }: the shortest entry that is accepted. */
const SHORT = Buffer.concat([Buffer.from([0x81, 0xa4]), Buffer.from('Name'), Buffer.from([0xae]), Buffer.alloc(14, 'x')]);

export const attackers = ['anybody', 'member'];

export async function prepare(attacker) {
  const messages = [NIL, SHORT].map((entry) => pack({ kind: 'pack', message: listOf(entry, ENTRIES) }, {}));
  return () => Promise.all(Array.from({ length: STREAMS }, (_, i) => attacker.exchange(messages[i % 2])));
}
