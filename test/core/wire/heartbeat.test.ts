import { expect, it } from 'vitest';
import { bytesOf } from '../../../src/core/util/bytes.ts';
import { encodeHeartbeatPing, pingSource } from '../../../src/core/wire/messages.ts';
import { decodeMessage } from './decode.ts';

const BYTES_MAX = 72;

it.for([false, true])('a heartbeat is a ping with the number 0, of at most 72 bytes (vouches: %s)', (isWatching) => {
  const out = new Uint8Array(256);
  const source = { sourceAddr: Uint8Array.of(10, 0, 0, 2), sourcePort: 7946, sourceNode: bytesOf('b') };
  const end = encodeHeartbeatPing(out, bytesOf('a'), 29, pingSource(source), {
    digests: new Uint8Array(5),
    isWatching,
  });
  expect(decodeMessage(out, 0, end)).toMatchObject({
    type: 'ping',
    seqNo: 0,
    node: bytesOf('a'),
    ext: 29,
    ...source,
  });
  expect(end).toBeLessThanOrEqual(BYTES_MAX);
});
