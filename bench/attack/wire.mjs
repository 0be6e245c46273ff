// Messages of an attacker, made with the encoders of the library.
import { randomFillSync } from 'node:crypto';
import { encodeCompound } from '../../src/core/wire/compound.ts';
import { encodeAlive, encodeNodeState, encodePing, encodePushPullHeader, pingSource } from '../../src/core/wire/messages.ts';

const VERSIONS = Uint8Array.of(1, 5, 2, 0, 0, 0);
const NOBODY = { addr: Uint8Array.of(127, 100, 0, 1), port: 9 };

const ghost = (i) => Buffer.from(`ghost-${i}`);

/** Room for the largest datagram. */
const out = new Uint8Array(65_507);

/** Encodes a message with the given encoder. */
export function encoded(encode, fields) {
  return out.slice(0, encode(out, 0, fields));
}

/** A ping with the given fields. */
export const ping = (fields) => encoded((into, at) => encodePing(into, at, fields.seqNo, fields.node, 0, pingSource(fields)));

/** Claims that the invented member number i has this address. */
export function aliveGhost(i, { addr, port } = NOBODY) {
  return encoded(encodeAlive, { node: ghost(i), addr, port, meta: null, incarnation: 1, vsn: VERSIONS });
}

/** A push/pull with `count` invented members. With 0 it only asks for the state of the other side. */
export function pushPull(count, { metaBytes = 0, isNoise = false, first = 0, incarnation = 1, addressOf = () => NOBODY } = {}) {
  const list = new Uint8Array(64 + count * (160 + metaBytes));
  const meta = new Uint8Array(metaBytes).fill(65);
  let end = encodePushPullHeader(list, 0, { nodes: count, userStateLength: 0, join: false });
  for (let i = first; i < first + count; i++) {
    if (isNoise) randomFillSync(meta);
    end = encodeNodeState(list, end, { name: ghost(i), ...addressOf(i), meta, incarnation, state: 0, vsn: VERSIONS });
  }
  return list.subarray(0, end);
}

/** Puts these messages into one datagram. */
export const compound = (parts) => encoded(encodeCompound, parts);

/** The shortest value of msgpack. */
export const NIL = Buffer.from([0xc0]);

/** A push/pull whose list has the same entry so many times. */
export function listOf(entry, count) {
  const out = Buffer.alloc(64 + count * entry.length);
  const end = encodePushPullHeader(out, 0, { nodes: count, userStateLength: 0, join: false });
  return out.fill(entry, end, end + count * entry.length).subarray(0, end + count * entry.length);
}
