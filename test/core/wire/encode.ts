import { bytesOf, fromHex, toHex } from '../../../src/core/util/bytes.ts';
import { MESSAGE } from '../../../src/core/wire/constants.ts';
import {
  encodeAck,
  encodeAlive,
  encodeCompress,
  encodeDead,
  encodeError,
  encodeIndirectPing,
  encodeNack,
  encodePing as encodePingFrom,
  encodeSuspect,
  encodeUser,
  type Ping,
  pingSource,
} from '../../../src/core/wire/messages.ts';
import { encodeRumor } from '../../../src/core/wire/rumor.ts';
import type { Message } from './decode.ts';

/**
 * Fields as in the vector files: names as in Go, texts as strings (or hex if they are not UTF-8), bytes as
 * {hex} or null.
 */
const scratch = new Uint8Array(70_000);

/** Bytes in the vector files: {"hex": "..."}, or null for nil. */
export interface HexValue {
  readonly hex: string;
}

export type Fields = Readonly<Record<string, string | number | boolean | HexValue | null>>;

/** Runs an encoder into a buffer that is large enough. */
export function encoded(write: (out: Uint8Array, at: number) => number, room?: number): Uint8Array {
  const out = room === undefined ? scratch : new Uint8Array(room);
  return out.slice(0, write(out, 0));
}

export function encodePing(out: Uint8Array, at: number, ping: Ping): number {
  return encodePingFrom(out, at, ping.seqNo, ping.node, ping.ext ?? 0, pingSource(ping));
}

/** Encodes a decoded message again. */
export function encodeMessage(message: Message): Uint8Array {
  return encoded((out, at) => {
    switch (message.type) {
      case 'ping':
        return encodePing(out, at, message);
      case 'indirectPing':
        return encodeIndirectPing(out, at, message);
      case 'ack':
        return encodeAck(out, at, message);
      case 'nack':
        return encodeNack(out, at, message.seqNo);
      case 'suspect':
        return encodeSuspect(out, at, message);
      case 'dead':
        return encodeDead(out, at, message);
      case 'alive':
        return encodeAlive(out, at, message);
      case 'error':
        return encodeError(out, at, message.text);
      case 'compress':
        return encodeCompress(out, at, message.data);
      case 'user':
        return encodeUser(out, at, message.payload);
      case 'layer':
        return encodeUser(out, at, message.payload, MESSAGE.layer);
      case 'rumor':
        return encodeRumor(out, at, message);
    }
  });
}

/** A decoded message (or header, or node state) with the names and formats of the vector files. */
export function asFields(message: object): Fields {
  const out: Record<string, string | number | boolean | HexValue | null> = {};
  for (const [name, value] of Object.entries(message)) {
    const field = GO_NAMES[name];
    if (field === undefined) continue;
    out[field] = TEXTS.has(name) ? textOrHex(value) : value instanceof Uint8Array ? { hex: toHex(value) } : value;
  }
  return out;
}

/** The bytes of a field in the vector files. */
export function bytesField(fields: Fields, name: string): Uint8Array | null {
  const value = fields[name];
  if (value === null || value === undefined) return null;
  return typeof value === 'string' ? bytesOf(value) : fromHex((value as HexValue).hex);
}

function textOrHex(bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes);
}

const TEXTS = new Set(['node', 'name', 'from', 'sourceNode', 'text']);
const GO_NAMES: Readonly<Record<string, string>> = {
  seqNo: 'SeqNo',
  node: 'Node',
  sourceAddr: 'SourceAddr',
  sourcePort: 'SourcePort',
  sourceNode: 'SourceNode',
  target: 'Target',
  port: 'Port',
  nack: 'Nack',
  payload: 'Payload',
  incarnation: 'Incarnation',
  from: 'From',
  addr: 'Addr',
  meta: 'Meta',
  vsn: 'Vsn',
  name: 'Name',
  state: 'State',
  nodes: 'Nodes',
  userStateLength: 'UserStateLen',
  join: 'Join',
  text: 'Error',
  algorithm: 'Algo',
  data: 'Buf',
};
