// Decodes every kind of message to an object. The product needs that only for those on streams.
import { MESSAGE, REJECT } from '../../../src/core/wire/constants.ts';
import { bytesOrNull, each, FIELDS, readAck, readCompress, readPing, text } from '../../../src/core/wire/decode.ts';
import type { Accusation, Ack, Alive, IndirectPing, Ping } from '../../../src/core/wire/messages.ts';
import { MsgpackReader } from '../../../src/core/wire/msgpack.ts';
import { parseRumor, type Rumor } from '../../../src/core/wire/rumor.ts';

export type Message =
  | ({ readonly type: 'ping' } & Required<Ping>)
  | ({ readonly type: 'indirectPing' } & IndirectPing)
  | ({ readonly type: 'ack' } & Required<Ack>)
  | { readonly type: 'nack'; readonly seqNo: number }
  | ({ readonly type: 'suspect' } & Accusation)
  | ({ readonly type: 'dead' } & Accusation)
  | ({ readonly type: 'alive' } & Required<Omit<Alive, 'startedMs' | 'offers'>>)
  | { readonly type: 'error'; readonly text: Uint8Array }
  | { readonly type: 'compress'; readonly algorithm: number; readonly data: Uint8Array }
  | { readonly type: 'user' | 'layer'; readonly payload: Uint8Array }
  | ({ readonly type: 'rumor' } & Rumor);

const U16 = 65535;
const U32 = 4294967295;
const EMPTY: Uint8Array = new Uint8Array(0);

/**
 * Decodes the message at `bytes[start, end)`, type byte included. Not for compound (compound.ts) or push/pull
 * (stream-body.ts).
 */
export function decodeMessage(bytes: Uint8Array, start = 0, end = bytes.length): Message | number {
  if (start >= end) return -REJECT.empty;
  const reader = new MsgpackReader(bytes, start + 1, end);
  const message = decodeBody(bytes[start] as number, reader);
  if (typeof message === 'number') return message;
  return reader.ok ? message : -reader.status;
}

function decodeBody(type: number, reader: MsgpackReader): Message | number {
  switch (type) {
    case MESSAGE.ping:
      return { type: 'ping', ...readPing(reader) };
    case MESSAGE.indirectPing:
      return readIndirectPing(reader);
    case MESSAGE.ack:
      return { type: 'ack', ...readAck(reader) };
    case MESSAGE.nack:
      return readNack(reader);
    case MESSAGE.suspect:
      return { type: 'suspect', ...readAccusation(reader) };
    case MESSAGE.dead:
      return { type: 'dead', ...readAccusation(reader) };
    case MESSAGE.alive:
      return readAlive(reader);
    case MESSAGE.error:
      return readError(reader);
    case MESSAGE.compress:
      return { type: 'compress', ...readCompress(reader) };
    case MESSAGE.user:
      return { type: 'user', payload: reader.bytes.subarray(reader.pos, reader.end) };
    case MESSAGE.layer:
      return { type: 'layer', payload: reader.bytes.subarray(reader.pos, reader.end) };
    case MESSAGE.rumor: {
      const rumor = parseRumor(reader.bytes, reader.pos - 1, reader.end);
      return typeof rumor === 'number' ? rumor : { type: 'rumor', ...rumor };
    }
    default:
      return -REJECT.unknownType;
  }
}

function readIndirectPing(reader: MsgpackReader): Message {
  let seqNo = 0;
  let target: Uint8Array | null = null;
  let port = 0;
  let node = EMPTY;
  let nack = false;
  let sourceAddr: Uint8Array | null = null;
  let sourcePort = 0;
  let sourceNode = EMPTY;
  each(reader, FIELDS.indirectPing, (field) => {
    if (field === 0) seqNo = reader.readUint(U32);
    else if (field === 1) target = bytesOrNull(reader);
    else if (field === 2) port = reader.readUint(U16);
    else if (field === 3) node = text(reader);
    else if (field === 4) nack = reader.readBool();
    else if (field === 5) sourceAddr = bytesOrNull(reader);
    else if (field === 6) sourcePort = reader.readUint(U16);
    else sourceNode = text(reader);
  });
  return { type: 'indirectPing', seqNo, target, port, node, nack, sourceAddr, sourcePort, sourceNode };
}

function readNack(reader: MsgpackReader): Message {
  let seqNo = 0;
  each(reader, FIELDS.nack, () => {
    seqNo = reader.readUint(U32);
  });
  return { type: 'nack', seqNo };
}

function readAccusation(reader: MsgpackReader): Accusation {
  let incarnation = 0;
  let node = EMPTY;
  let from = EMPTY;
  each(reader, FIELDS.accusation, (field) => {
    if (field === 0) incarnation = reader.readUint(U32);
    else if (field === 1) node = text(reader);
    else from = text(reader);
  });
  return { incarnation, node, from };
}

function readAlive(reader: MsgpackReader): Message {
  let incarnation = 0;
  let node = EMPTY;
  let addr: Uint8Array | null = null;
  let port = 0;
  let meta: Uint8Array | null = null;
  let vsn: Uint8Array | null = null;
  let ext = 0;
  let layers = 0;
  each(reader, FIELDS.alive, (field) => {
    if (field === 0) incarnation = reader.readUint(U32);
    else if (field === 1) node = text(reader);
    else if (field === 2) addr = bytesOrNull(reader);
    else if (field === 3) port = reader.readUint(U16);
    else if (field === 4) meta = bytesOrNull(reader);
    else if (field === 5) vsn = bytesOrNull(reader);
    else if (field === 6) ext = reader.readUint(U32);
    else layers = reader.readUint(U32);
  });
  return { type: 'alive', incarnation, node, addr, port, meta, vsn, ext, layers };
}

function readError(reader: MsgpackReader): Message {
  let value = EMPTY;
  each(reader, FIELDS.error, () => {
    value = text(reader);
  });
  return { type: 'error', text: value };
}
