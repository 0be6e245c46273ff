// The longest messages that a node accepts: for its program, for a layer, and a list. Each is sent as it is,
// and compressed to some KB.
import { MESSAGE } from '../../../src/core/wire/constants.ts';
import { encodeUserHeader } from '../../../src/core/wire/messages.ts';
import { STREAM_LIMITS } from '../../../src/core/wire/stream-limits.ts';
import { pack } from '../../../src/core/wire/stream-job.ts';
import { listOf } from '../wire.mjs';

/** An encrypted frame must have room for the headers, too. */
const BYTES = STREAM_LIMITS.userBytes - 1024;
/** { "X": 64,000 bytes }: an entry of a list with a field that readers skip. */
const ENTRY = Buffer.concat([Buffer.from([0x81, 0xa1, 0x58, 0xda, 0xfa, 0]), Buffer.alloc(64_000)]);
const AT_ONCE = 3;

export const attackers = ['anybody', 'member'];

function letter(type) {
  const out = new Uint8Array(BYTES + 64);
  return out.subarray(0, encodeUserHeader(out, 0, BYTES, Buffer.from('member-1'), type) + BYTES);
}

export async function prepare(attacker) {
  const list = (bytes) => listOf(ENTRY, Math.floor(bytes / ENTRY.length));
  const plain = [letter(MESSAGE.user), letter(MESSAGE.layer), list(STREAM_LIMITS.decompressedBytes - 1024)];
  const messages = [...plain, ...plain.map((message) => pack({ kind: 'pack', message }, {})), list(STREAM_LIMITS.statesBytes)];
  return async () => {
    for (const message of messages) await Promise.all(Array.from({ length: AT_ONCE }, () => attacker.exchange(message)));
  };
}
