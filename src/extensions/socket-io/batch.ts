import { type ClusterMessage, type ClusterResponse, MessageType } from 'socket.io-adapter';
import { jsonOrNothing } from '../../core/util/bytes.ts';

/**
 * The messages of Socket.IO servers, several at a time (docs/internals/wire.md §23):
 *
 *   length of the text u32 LE | text | attachments
 *   text   [version 1, sender, sequence, entry, ...]
 *   entry  [head, body, [path, length], ...]
 *
 * An entry's head has three forms. With the head 0, the body is a whole message of socket.io-adapter's cluster adapter.
 * With the head [uid, namespace, rooms, except, flags], the body is the arguments of an event without acknowledgement.
 * The head null stands for the previous entry's head.
 *
 * Values are JSON, as between Socket.IO and its clients. A binary value is replaced by null and sent as an attachment.
 * Its entry lists its path within the body, so no value of a program can be mistaken for a placeholder. Attachments
 * follow the text in the order in which they are listed.
 */
export type Envelope = ClusterMessage | ClusterResponse;

export interface Batch {
  /** Random for each server, so it identifies the sender's process. */
  readonly sender: string;
  /** The number of this batch among the sender's broadcasts, starting at 1. 0 for a batch of responses. */
  readonly sequence: number;
  readonly messages: readonly Envelope[];
}

/** A message that is ready to be sent. */
export interface Entry {
  /**
   * For a plain event, the JSON of its sender and recipients. It is kept apart because consecutive events often share
   * it. For other messages, NO_HEAD.
   */
  readonly head: string;
  /** JSON text: the body (an event's arguments, or the whole message), then the path and length of each attachment. */
  readonly text: string;
  readonly attachments: readonly Uint8Array[];
  /** The approximate size of `text` and `attachments`, in bytes. */
  readonly bytes: number;
}

type Path = readonly string[];
type Fields = Record<string, unknown>;
const VERSION = 1;
const HEADER_BYTES = 4;
const NO_HEAD = '0';
/** The type of a Socket.IO packet that carries an event. */
const EVENT = 2;

/**
 * Serializes a message for a batch. It copies all values, because the program may change them afterwards. Throws what
 * JSON.stringify() throws.
 */
export function entryOf(message: Envelope): Entry {
  const found: [path: Path, bytes: Uint8Array][] = [];
  const [head, body] = split(message);
  const plain = withoutBinary(body, [], found);
  if (found.length === 0) {
    const text = JSON.stringify(plain) ?? 'null';
    return { head, text, attachments: [], bytes: text.length };
  }
  const text = JSON.stringify([plain, ...found.map(([path, { length }]) => [path, length])]).slice(1, -1);
  const attachments = found.map(([, bytes]) => bytes);
  return { head, text, attachments, bytes: attachments.reduce((sum, { length }) => sum + length, text.length) };
}

/**
 * Returns a deep copy of the arguments, in the form in which another server would receive them. Throws what
 * JSON.stringify() throws.
 */
export function copyOf(args: readonly unknown[]): unknown[] {
  const found: [Path, Uint8Array][] = [];
  const copy = JSON.parse(JSON.stringify(withoutBinary(args, [], found))) as unknown[];
  for (const [path, bytes] of found) attach(copy, path, bytes);
  return copy;
}

/**
 * Splits a message into a head and a body, so that repeated heads can be omitted. Most messages are plain events, whose
 * envelope is usually longer than their arguments.
 */
function split(message: Envelope): [head: string, body: unknown] {
  if (message.type !== MessageType.BROADCAST || message.data.requestId !== undefined) return [NO_HEAD, message];
  const { opts, packet } = message.data;
  const { type, data } = packet as Fields;
  if (type !== EVENT) return [NO_HEAD, message];
  return [JSON.stringify([message.uid, message.nsp, opts.rooms, opts.except, opts.flags]), data];
}

/** The reverse of split(). The result has not been checked. */
function joined(head: unknown, body: unknown): unknown {
  if (!Array.isArray(head)) return head === 0 ? body : undefined;
  const [uid, nsp, rooms, except, flags] = head as unknown[];
  const data = { packet: { type: EVENT, data: body }, opts: { rooms, except, flags } };
  return { type: MessageType.BROADCAST, uid, nsp, data };
}

/**
 * Returns `value` with each binary value in it replaced by null, and adds those binary values to `found` with their
 * paths. It copies `value` only when there is something to replace.
 */
function withoutBinary(value: unknown, path: string[], found: [Path, Uint8Array][], callsToJson = true): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (value instanceof ArrayBuffer || ArrayBuffer.isView(value)) {
    const view = ArrayBuffer.isView(value) ? value : new Uint8Array(value);
    found.push([[...path], new Uint8Array(view.buffer, view.byteOffset, view.byteLength).slice()]);
    return null;
  }
  const fields = value as Fields;
  const { toJSON } = fields;
  let copy: Fields | undefined;
  if (typeof toJSON === 'function') {
    if (callsToJson) return withoutBinary(toJSON.call(value, path.at(-1) ?? ''), path, found, false);
    // The value is already the result of a toJSON(), so remove that method to keep JSON.stringify() from calling it
    // again.
    copy = (Array.isArray(value) ? [...value] : { ...value, toJSON: undefined }) as Fields;
  }
  for (const key of Object.keys(fields)) {
    const field = fields[key];
    if (typeof field !== 'object') continue;
    path.push(key);
    const plain = withoutBinary(field, path, found);
    path.pop();
    if (plain === field) continue;
    copy ??= (Array.isArray(value) ? [...value] : { ...value }) as Fields;
    copy[key] = plain;
  }
  return copy ?? value;
}

export function encodeBatch(sender: string, sequence: number, entries: readonly Entry[]): Uint8Array {
  const texts = entries.map(({ head, text }, i) => `[${head === entries[i - 1]?.head ? null : head},${text}]`);
  // The spaces make room for the header.
  const start = Buffer.from(`    [${VERSION},"${sender}",${sequence},${texts.join(',')}]`);
  start.writeUInt32LE(start.length - HEADER_BYTES);
  if (entries.every(({ attachments }) => attachments.length === 0)) return start;
  return Buffer.concat([start, ...entries.flatMap((entry) => entry.attachments)]);
}

/** Returns undefined when any part of the batch is invalid. */
export function parseBatch(data: Uint8Array): Batch | undefined {
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.length);
  if (bytes.length < HEADER_BYTES) return undefined;
  let at = HEADER_BYTES + bytes.readUInt32LE(0);
  const parsed = at <= bytes.length ? jsonOrNothing(bytes.toString('utf8', HEADER_BYTES, at)) : undefined;
  if (!Array.isArray(parsed)) return undefined;
  const [version, sender, sequence, ...entries] = parsed as unknown[];
  if (version !== VERSION || !isId(sender) || !Number.isSafeInteger(sequence)) return undefined;
  const messages: Envelope[] = [];
  let head: unknown;
  for (const entry of entries) {
    if (!Array.isArray(entry)) return undefined;
    head = entry[0] ?? head;
    for (const attachment of entry.slice(2)) {
      const [path, length] = Array.isArray(attachment) ? attachment : [];
      if (!Array.isArray(path) || !Number.isInteger(length) || length < 0 || at + length > bytes.length)
        return undefined;
      if (!attach(entry[1], path, Buffer.from(bytes.subarray(at, at + length)))) return undefined;
      at += length;
    }
    const message = joined(head, entry[1]);
    if (!isEnvelope(message)) return undefined;
    messages.push(message);
  }
  return at === bytes.length ? { sender, sequence: sequence as number, messages } : undefined;
}

/** Puts an attachment at its path. It follows own properties only, so a path cannot reach a prototype. */
function attach(root: unknown, path: readonly unknown[], bytes: Uint8Array): boolean {
  let holder = root;
  for (const [i, key] of path.entries()) {
    if (!isObject(holder) || typeof key !== 'string' || !Object.hasOwn(holder, key)) return false;
    if (i < path.length - 1) holder = holder[key];
    else if (holder[key] === null) return Reflect.set(holder, key, bytes);
  }
  return false;
}

/** Validates the fields of a message that the adapter's base class reads without validating them itself. */
function isEnvelope(message: unknown): message is Envelope {
  if (!isObject(message) || !isId(message['uid']) || typeof message['nsp'] !== 'string') return false;
  const data = isObject(message['data']) ? message['data'] : undefined;
  const { opts, packet, rooms, sockets } = data ?? {};
  const hasTargets = isObject(opts) && Array.isArray(opts['rooms']) && Array.isArray(opts['except']);
  switch (message['type']) {
    case MessageType.INITIAL_HEARTBEAT:
    case MessageType.HEARTBEAT:
    case MessageType.ADAPTER_CLOSE:
      return true;
    case MessageType.BROADCAST:
      return hasTargets && isObject(packet) && Array.isArray(packet['data']);
    case MessageType.SOCKETS_JOIN:
    case MessageType.SOCKETS_LEAVE:
      return hasTargets && Array.isArray(rooms);
    case MessageType.DISCONNECT_SOCKETS:
    case MessageType.FETCH_SOCKETS:
      return hasTargets;
    case MessageType.FETCH_SOCKETS_RESPONSE:
      return Array.isArray(sockets) && sockets.every(isObject);
    case MessageType.SERVER_SIDE_EMIT:
      return Array.isArray(packet);
    case MessageType.SERVER_SIDE_EMIT_RESPONSE:
    case MessageType.BROADCAST_CLIENT_COUNT:
    case MessageType.BROADCAST_ACK:
      return data !== undefined;
    default:
      return false;
  }
}

function isId(value: unknown): value is string {
  return typeof value === 'string' && value.length <= 64;
}

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null;
}
