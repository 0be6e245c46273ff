import { bytesOf, textOf } from '../util/bytes.ts';
import { BATCH_KEY, EXT_KEY, LAYERS_KEY, MESSAGE } from './constants.ts';
import type { Ack, NodeState, Ping, PushPullHeader } from './messages.ts';
import { MsgpackReader, STRUCT } from './msgpack.ts';

/**
 * Decodes the messages that arrive on streams to objects; packets go through the codec kernel. Byte fields are
 * views of the input. A missing field is zero, empty or null (protocol §3.2). Nothing throws.
 */

const U8 = 255;
const U16 = 65535;
const U32 = 4294967295;
const EMPTY: Uint8Array = new Uint8Array(0);

const EXT = bytesOf(EXT_KEY);
const LAYERS = bytesOf(LAYERS_KEY);
const BATCH = bytesOf(BATCH_KEY);
/** hearsay's own fields. */
const OWN: readonly Uint8Array[] = [EXT, LAYERS, BATCH];

/**
 * Field names of every body in declaration order (protocol §4.2), which is the order of the list form (§3.2). hearsay's
 * own fields come last. They exist only in the map form, because readers of the list form skip all elements after
 * memberlist's fields.
 */
export const FIELDS = {
  ping: keys('SeqNo', 'Node', 'SourceAddr', 'SourcePort', 'SourceNode', EXT),
  indirectPing: keys('SeqNo', 'Target', 'Port', 'Node', 'Nack', 'SourceAddr', 'SourcePort', 'SourceNode'),
  ack: keys('SeqNo', 'Payload', EXT),
  nack: keys('SeqNo'),
  error: keys('Error'),
  /** For suspect and dead messages. */
  accusation: keys('Incarnation', 'Node', 'From'),
  alive: keys('Incarnation', 'Node', 'Addr', 'Port', 'Meta', 'Vsn', EXT, LAYERS),
  pushPullHeader: keys('Nodes', 'UserStateLen', 'Join', BATCH),
  nodeState: keys('Name', 'Addr', 'Port', 'Meta', 'Incarnation', 'State', 'Vsn', EXT, LAYERS),
  userHeader: keys('UserMsgLen', 'Node'),
  /** Algo 0 is LZW. */
  compress: keys('Algo', 'Buf'),
} as const;

/**
 * Identifies the next field of the struct that openStruct() has opened. `i` is the field's position in that struct. If
 * the struct is a map, this reads the field's key. Returns an index into `fields`, or -1 when the value has to be
 * skipped or reading failed.
 */
function nextField(reader: MsgpackReader, fields: readonly Uint8Array[], i: number): number {
  if (reader.structKind === STRUCT.list) return i < fields.length && !OWN.includes(fields[i] as Uint8Array) ? i : -1;
  if (!reader.readText()) return -1;
  for (let f = 0; f < fields.length; f++) if (reader.textIs(fields[f] as Uint8Array)) return f;
  return -1;
}

function keys(...names: (string | Uint8Array)[]): readonly Uint8Array[] {
  return names.map((name) => (typeof name === 'string' ? bytesOf(name) : name));
}

/** Reads a ping (behind its type byte); check reader.ok afterwards. */
export function readPing(reader: MsgpackReader): Required<Ping> {
  let seqNo = 0;
  let node = EMPTY;
  let sourceAddr: Uint8Array | null = null;
  let sourcePort = 0;
  let sourceNode = EMPTY;
  let ext = 0;
  each(reader, FIELDS.ping, (field) => {
    if (field === 0) seqNo = reader.readUint(U32);
    else if (field === 1) node = text(reader);
    else if (field === 2) sourceAddr = bytesOrNull(reader);
    else if (field === 3) sourcePort = reader.readUint(U16);
    else if (field === 4) sourceNode = text(reader);
    else ext = reader.readUint(U32);
  });
  return { seqNo, node, sourceAddr, sourcePort, sourceNode, ext };
}

/** Reads an ack (behind its type byte); check reader.ok afterwards. */
export function readAck(reader: MsgpackReader): Required<Ack> {
  let seqNo = 0;
  let payload: Uint8Array | null = null;
  let ext = 0;
  each(reader, FIELDS.ack, (field) => {
    if (field === 0) seqNo = reader.readUint(U32);
    else if (field === 1) payload = bytesOrNull(reader);
    else ext = reader.readUint(U32);
  });
  return { seqNo, payload, ext };
}

/** Reads a node state; check reader.ok afterwards. */
export function readNodeState(reader: MsgpackReader): Required<Omit<NodeState, 'startedMs'>> {
  let name = EMPTY;
  let addr: Uint8Array | null = null;
  let port = 0;
  let meta: Uint8Array | null = null;
  let incarnation = 0;
  let state = 0;
  let vsn: Uint8Array | null = null;
  let ext = 0;
  let layers = 0;
  each(reader, FIELDS.nodeState, (field) => {
    if (field === 0) name = text(reader);
    else if (field === 1) addr = bytesOrNull(reader);
    else if (field === 2) port = reader.readUint(U16);
    else if (field === 3) meta = bytesOrNull(reader);
    else if (field === 4) incarnation = reader.readUint(U32);
    else if (field === 5) state = reader.readMachineInt();
    else if (field === 6) vsn = bytesOrNull(reader);
    else if (field === 7) ext = reader.readUint(U32);
    else layers = reader.readUint(U32);
  });
  return { name, addr, port, meta, incarnation, state, vsn, ext, layers };
}

/** Reads a push/pull header (behind type byte 6); check reader.ok and the limits afterwards. */
export function readPushPullHeader(reader: MsgpackReader): PushPullHeader {
  let nodes = 0;
  let userStateLength = 0;
  let join = false;
  let batch = 0;
  each(reader, FIELDS.pushPullHeader, (field) => {
    if (field === 0) nodes = reader.readMachineInt();
    else if (field === 1) userStateLength = reader.readMachineInt();
    else if (field === 2) join = reader.readBool();
    else batch = reader.readUint(0xffffffff);
  });
  return { nodes, userStateLength, join, batch };
}

/**
 * Reads the header of a user message (after type byte 8 on a stream). Check reader.ok and the limit
 * afterwards. `from` is empty unless the sender runs hearsay.
 */
export function readUserHeader(reader: MsgpackReader): { length: number; from: Uint8Array } {
  let length = 0;
  let from = EMPTY;
  each(reader, FIELDS.userHeader, (field) => {
    if (field === 0) length = reader.readMachineInt();
    else from = text(reader);
  });
  return { length, from };
}

/** Reads a compress body; check reader.ok and the algorithm afterwards. */
export function readCompress(reader: MsgpackReader): { algorithm: number; data: Uint8Array } {
  let algorithm = 0;
  let data = EMPTY;
  each(reader, FIELDS.compress, (field) => {
    if (field === 0) algorithm = reader.readUint(U8);
    else data = reader.readBytes() ? reader.content() : EMPTY;
  });
  return { algorithm, data };
}

/**
 * Walks a struct in wire order. For each known field, it calls `read` with the reader positioned at the field's value.
 * Unknown fields are skipped.
 */
export function each(reader: MsgpackReader, fields: readonly Uint8Array[], read: (field: number) => void): void {
  if (!reader.openStruct()) return;
  for (let i = 0; i < reader.entries && reader.ok; i++) {
    const field = nextField(reader, fields, i);
    if (field >= 0) read(field);
    else reader.skip();
  }
}

export function text(reader: MsgpackReader): Uint8Array {
  return reader.readText() ? reader.content() : EMPTY;
}

export function bytesOrNull(reader: MsgpackReader): Uint8Array | null {
  return reader.readBytes() && !reader.wasNil ? reader.content() : null;
}

/** Returns undefined for any other message, and for an unreadable ack. */
export function ackIn(message: Uint8Array): Required<Ack> | undefined {
  if (message[0] !== MESSAGE.ack) return undefined;
  const reader = new MsgpackReader(message, 1);
  const ack = readAck(reader);
  return reader.ok ? ack : undefined;
}

/** The text of the error message with which the other side has answered a stream; undefined for any other answer. */
export function remoteErrorOf(answer: Uint8Array): string | undefined {
  if (answer[0] !== MESSAGE.error) return undefined;
  const reader = new MsgpackReader(answer, 1);
  let error = EMPTY;
  each(reader, FIELDS.error, () => {
    error = text(reader);
  });
  return reader.ok ? textOf(error) : 'unreadable';
}
