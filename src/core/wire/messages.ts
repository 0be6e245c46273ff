import { bytesOf } from '../util/bytes.ts';
import {
  BATCH_KEY,
  DIGEST_KEY,
  EXT_KEY,
  LAYERS_KEY,
  MESSAGE,
  OFFERS_MARK,
  OFFERS_TRAILER_BYTES,
  START_BYTES,
  START_KEY,
  WATCHING_KEY,
} from './constants.ts';
import { MsgpackWriter } from './msgpack.ts';

/**
 * Message bodies (protocol §4.2) and their encoders. Every encoder writes one message with its type byte into
 * `out` from `at`. It returns the end offset, or -(bytes needed in all) when `out` is too small. Names are
 * bytes, because they need not be UTF-8.
 *
 * A byte field that is null is written as nil, an empty one as an empty raw. Readers treat both alike;
 * memberlist sends nil for "none". `ext` is hearsay's capability flags, and `layers` the set of layers that a
 * member runs (docs/internals/wire.md §4). `startedMs` is when its process started. All three are written
 * only when they are not 0.
 */

export interface Ping {
  /** u32. The ack repeats it. */
  readonly seqNo: number;
  /** Name of the intended receiver. Empty: any node at this address. */
  readonly node: Uint8Array;
  /** The prober's IP, 4 or 16 bytes. It is omitted from the message when it is null or empty. */
  readonly sourceAddr: Uint8Array | null;
  /** The prober's port. It is omitted from the message when it is 0. */
  readonly sourcePort: number;
  /** The prober's name. It is omitted from the message when it is empty. */
  readonly sourceNode: Uint8Array;
  readonly ext?: number;
}

type Sourced = Pick<Ping, 'sourceAddr' | 'sourceNode' | 'sourcePort'>;

export interface IndirectPing extends Omit<Ping, 'ext'> {
  /** The prober's sequence number. The indirect prober puts it into the ack or nack that it returns. */
  readonly seqNo: number;
  readonly target: Uint8Array | null;
  /** The target's port. If it is 0, the indirect prober assumes the port on which it listens itself. */
  readonly port: number;
  /** Whether the prober wants a nack. */
  readonly nack: boolean;
  /** EVIDENCE bits: what the indirect prober should also test, such as whether the target refuses connections. */
  readonly evidence?: number;
}

export interface Ack {
  readonly seqNo: number;
  readonly payload: Uint8Array | null;
  readonly ext?: number;
}

/** A suspect or a dead message. In a dead message, `from` equal to `node` means that the member left. */
export interface Accusation {
  readonly incarnation: number;
  readonly node: Uint8Array;
  readonly from: Uint8Array;
  /** EVIDENCE bits: what supports the accusation, such as a refused connection. */
  readonly evidence?: number;
}

export interface Alive {
  readonly incarnation: number;
  readonly node: Uint8Array;
  /** 4 or 16 bytes. */
  readonly addr: Uint8Array | null;
  readonly port: number;
  readonly meta: Uint8Array | null;
  /** Protocol min, max, current; delegate min, max, current. Always send all six bytes. */
  readonly vsn: Uint8Array | null;
  readonly ext?: number;
  readonly layers?: number;
  readonly startedMs?: number;
  /** Written only together with `startedMs`. */
  readonly offers?: Uint8Array;
}

export interface NodeState extends Omit<Alive, 'node' | 'offers'> {
  readonly name: Uint8Array;
  /** STATUS. Unknown values are passed on unchanged. */
  readonly state: number;
}

export interface PushPullHeader {
  readonly nodes: number;
  readonly userStateLength: number;
  readonly join: boolean;
  /**
   * The number of members that this list omits because they are joining in a burst of many joins (protocol §24.5). They
   * follow in a separate list.
   */
  readonly batch?: number;
}

const KEY = {
  addr: key('Addr'),
  algo: key('Algo'),
  buf: key('Buf'),
  batch: key(BATCH_KEY),
  digest: key(DIGEST_KEY),
  error: key('Error'),
  ext: key(EXT_KEY),
  from: key('From'),
  incarnation: key('Incarnation'),
  join: key('Join'),
  layers: key(LAYERS_KEY),
  start: key(START_KEY),
  meta: key('Meta'),
  lease: key('Hq'),
  watching: key(WATCHING_KEY),
  nack: key('Nack'),
  name: key('Name'),
  node: key('Node'),
  nodes: key('Nodes'),
  payload: key('Payload'),
  port: key('Port'),
  seqNo: key('SeqNo'),
  sourceAddr: key('SourceAddr'),
  sourceNode: key('SourceNode'),
  sourcePort: key('SourcePort'),
  state: key('State'),
  target: key('Target'),
  userMsgLen: key('UserMsgLen'),
  userStateLen: key('UserStateLen'),
  vsn: key('Vsn'),
} as const;

// One writer per thread is enough: no encoder calls another one, or code that could.
const writer = new MsgpackWriter(new Uint8Array(0));

/** An upper bound on the bytes that the keys and headers of pingSource()'s fields take. */
const SOURCE_KEYS_BYTES = 64;

/** The fields of a ping that identify its sender. They are the same in all pings of a member. */
export interface PingSource {
  readonly count: number;
  readonly bytes: Uint8Array;
}

/** Encodes the fields of a ping that identify its sender. */
export function pingSource(ping: Sourced): PingSource {
  const out = new Uint8Array(SOURCE_KEYS_BYTES + (ping.sourceAddr?.length ?? 0) + ping.sourceNode.length);
  const w = writer.reset(out);
  source(w, ping);
  return { count: sourceCount(ping), bytes: out.subarray(0, w.finish()) };
}

export function encodePing(
  out: Uint8Array,
  at: number,
  seqNo: number,
  node: Uint8Array,
  ext: number,
  from: PingSource,
): number {
  const w = writer.reset(out, at).byte(MESSAGE.ping);
  w.mapHeader(2 + (ext === 0 ? 0 : 1) + from.count);
  extWord(w, ext);
  w.verbatim(KEY.node).raw(node).verbatim(KEY.seqNo).uint(seqNo).verbatim(from.bytes);
  return w.finish();
}

/** What a heartbeat says beyond a ping. */
export interface HeartbeatContent {
  /** See digests.ts. */
  readonly digests: Uint8Array;
  /** The sender vouches for its ring successor (protocol §24.13). */
  readonly isWatching: boolean;
}

/** A heartbeat is a ping with the sequence number 0. Readers take an absent field for 0, so it is left out. */
export function encodeHeartbeatPing(
  out: Uint8Array,
  node: Uint8Array,
  ext: number,
  from: PingSource,
  { digests, isWatching }: HeartbeatContent,
): number {
  const w = writer.reset(out, 0).byte(MESSAGE.ping);
  w.mapHeader(2 + (isWatching ? 1 : 0) + (ext === 0 ? 0 : 1) + from.count);
  w.verbatim(KEY.digest).raw(digests);
  extWord(w, ext);
  if (isWatching) w.verbatim(KEY.watching).bool(true);
  return w.verbatim(KEY.node).raw(node).verbatim(from.bytes).finish();
}

/** A ping that asks for the confirmation of a lease, up to the sequence number, which the addon's socket appends. */
export function encodeLeasePing(out: Uint8Array, node: Uint8Array, ext: number, from: PingSource): number {
  const w = writer.reset(out, 0).byte(MESSAGE.ping);
  w.mapHeader(3 + (ext === 0 ? 0 : 1) + from.count);
  w.verbatim(KEY.lease).bool(true);
  extWord(w, ext);
  return w.verbatim(KEY.node).raw(node).verbatim(from.bytes).verbatim(KEY.seqNo).finish();
}

export function encodeIndirectPing(out: Uint8Array, at: number, ping: IndirectPing): number {
  const w = writer.reset(out, at).byte(MESSAGE.indirectPing);
  w.mapHeader((ping.evidence ? 6 : 5) + sourceCount(ping));
  extWord(w, ping.evidence ?? 0);
  w.verbatim(KEY.nack).bool(ping.nack);
  w.verbatim(KEY.node).raw(ping.node);
  w.verbatim(KEY.port).uint(ping.port);
  w.verbatim(KEY.seqNo).uint(ping.seqNo);
  source(w, ping);
  bytesField(w, KEY.target, ping.target);
  return w.finish();
}

export function encodeAck(out: Uint8Array, at: number, ack: Ack): number {
  const ext = ack.ext ?? 0;
  const w = writer.reset(out, at).byte(MESSAGE.ack);
  w.mapHeader(ext === 0 ? 2 : 3);
  extWord(w, ext);
  bytesField(w, KEY.payload, ack.payload);
  w.verbatim(KEY.seqNo).uint(ack.seqNo);
  return w.finish();
}

export function encodeNack(out: Uint8Array, at: number, seqNo: number, evidence = 0): number {
  const w = writer.reset(out, at).byte(MESSAGE.nack);
  extWord(w.mapHeader(evidence === 0 ? 1 : 2), evidence);
  return w.verbatim(KEY.seqNo).uint(seqNo).finish();
}

export function encodeSuspect(out: Uint8Array, at: number, suspect: Accusation): number {
  return accusation(out, at, MESSAGE.suspect, suspect);
}

export function encodeDead(out: Uint8Array, at: number, dead: Accusation): number {
  return accusation(out, at, MESSAGE.dead, dead);
}

export function encodeAlive(out: Uint8Array, at: number, alive: Alive): number {
  const w = writer.reset(out, at).byte(MESSAGE.alive);
  memberFields(w, 6, alive);
  w.verbatim(KEY.node).raw(alive.node);
  w.verbatim(KEY.port).uint(alive.port);
  bytesField(w, KEY.vsn, alive.vsn);
  return w.finish();
}

/** Where the parts of a received alive message are in `bytes`. */
export interface AliveParts {
  readonly bytes: Uint8Array;
  readonly addrAt: number;
  readonly addrLength: number;
  readonly metaAt: number;
  readonly metaLength: number;
  readonly nodeAt: number;
  readonly nodeLength: number;
  readonly vsnAt: number;
  readonly vsnLength: number;
  /** The start field, with the start time and the offers. Its length is 0 when the message has none. */
  readonly fromAt: number;
  readonly startFieldLength: number;
}

/**
 * Encodes a received alive message again, to pass it on. Unlike encodeAlive(), it takes offsets and so needs no
 * subarray for each field. That matters because a node forwards thousands of these messages when many members join.
 */
export function encodeAliveAgain(
  out: Uint8Array,
  at: number,
  parts: AliveParts,
  incarnation: number,
  port: number,
  ext: number,
  layers: number,
): number {
  const { bytes, metaLength, startFieldLength, vsnLength } = parts;
  const w = writer.reset(out, at).byte(MESSAGE.alive);
  w.mapHeader(6 + (startFieldLength === 0 ? 0 : 1) + (layers === 0 ? 0 : 1) + (ext === 0 ? 0 : 1));
  w.verbatim(KEY.addr).rawFrom(bytes, parts.addrAt, parts.addrLength);
  if (startFieldLength > 0) w.verbatim(KEY.start).rawFrom(bytes, parts.fromAt, startFieldLength);
  if (layers !== 0) w.verbatim(KEY.layers).uint(layers);
  extWord(w, ext);
  w.verbatim(KEY.incarnation).uint(incarnation).verbatim(KEY.meta);
  if (metaLength === 0) w.nil();
  else w.rawFrom(bytes, parts.metaAt, metaLength);
  w.verbatim(KEY.node).rawFrom(bytes, parts.nodeAt, parts.nodeLength);
  w.verbatim(KEY.port).uint(port).verbatim(KEY.vsn);
  if (vsnLength === 0) w.nil();
  else w.rawFrom(bytes, parts.vsnAt, vsnLength);
  return w.finish();
}

/** The error answer on a stream (§7.4): free text for the log of the other side. */
export function encodeError(out: Uint8Array, at: number, text: Uint8Array): number {
  return writer.reset(out, at).byte(MESSAGE.error).mapHeader(1).verbatim(KEY.error).raw(text).finish();
}

/** Type byte and header of a push/pull (§7.6); node states and user state follow. */
export function encodePushPullHeader(out: Uint8Array, at: number, header: PushPullHeader): number {
  const w = writer
    .reset(out, at)
    .byte(MESSAGE.pushPull)
    .mapHeader(header.batch ? 4 : 3);
  if (header.batch) w.verbatim(KEY.batch).int(header.batch);
  w.verbatim(KEY.join).bool(header.join);
  w.verbatim(KEY.nodes).int(header.nodes);
  w.verbatim(KEY.userStateLen).int(header.userStateLength);
  return w.finish();
}

/** One node state of a push/pull. It has no type byte. */
export function encodeNodeState(out: Uint8Array, at: number, node: NodeState): number {
  const w = writer.reset(out, at);
  memberFields(w, 7, node);
  w.verbatim(KEY.name).raw(node.name);
  w.verbatim(KEY.port).uint(node.port);
  w.verbatim(KEY.state).int(node.state);
  bytesField(w, KEY.vsn, node.vsn);
  return w.finish();
}

/**
 * Encodes the type byte and header of a user message on a stream (§7.7). The caller appends `length` bytes of payload.
 * With another `type` this is the header of a layer's message, whose payload begins with the layer's id.
 *
 * `from` is the sender's name, which is needed because the port of a stream does not identify the sender. It is written
 * under the key "Node", which memberlist ignores.
 */
export function encodeUserHeader(
  out: Uint8Array,
  at: number,
  length: number,
  from?: Uint8Array,
  type: number = MESSAGE.user,
): number {
  const w = writer
    .reset(out, at)
    .byte(type)
    .mapHeader(from ? 2 : 1);
  if (from) w.verbatim(KEY.node).raw(from);
  return w.verbatim(KEY.userMsgLen).int(length).finish();
}

/**
 * A user message in a packet (§4.1): the type byte, then the payload unchanged. With another `type` this is
 * the message of a layer, whose first byte is the layer's id.
 */
export function encodeUser(out: Uint8Array, at: number, payload: Uint8Array, type: number = MESSAGE.user): number {
  return writer.reset(out, at).byte(type).verbatim(payload).finish();
}

/** A compress message around bytes that are already LZW-encoded (§6.2). */
export function encodeCompress(out: Uint8Array, at: number, lzw: Uint8Array): number {
  return writer
    .reset(out, at)
    .byte(MESSAGE.compress)
    .mapHeader(2)
    .verbatim(KEY.algo)
    .uint(0)
    .verbatim(KEY.buf)
    .raw(lzw)
    .finish();
}

/** How many bytes of a compress message precede `length` bytes of LZW. */
export function compressHeaderBytes(length: number): number {
  return 13 + (length < 32 ? 0 : length < 65536 ? 2 : 4);
}

function accusation(out: Uint8Array, at: number, type: number, message: Accusation): number {
  const w = writer.reset(out, at).byte(type);
  w.mapHeader(message.evidence ? 4 : 3);
  w.verbatim(KEY.from).raw(message.from);
  extWord(w, message.evidence ?? 0);
  w.verbatim(KEY.incarnation).uint(message.incarnation);
  w.verbatim(KEY.node).raw(message.node);
  return w.finish();
}

/** Counts the Source fields that a ping has. They are the only fields that are omitted when they are empty (§3.1). */
function sourceCount(ping: Sourced): number {
  return (hasBytes(ping.sourceAddr) ? 1 : 0) + (ping.sourcePort === 0 ? 0 : 1) + (ping.sourceNode.length === 0 ? 0 : 1);
}

function source(w: MsgpackWriter, ping: Sourced): void {
  if (hasBytes(ping.sourceAddr)) w.verbatim(KEY.sourceAddr).raw(ping.sourceAddr);
  if (ping.sourceNode.length > 0) w.verbatim(KEY.sourceNode).raw(ping.sourceNode);
  if (ping.sourcePort !== 0) w.verbatim(KEY.sourcePort).uint(ping.sourcePort);
}

function hasBytes(bytes: Uint8Array | null): bytes is Uint8Array {
  return bytes !== null && bytes.length > 0;
}

function bytesField(w: MsgpackWriter, name: Uint8Array, bytes: Uint8Array | null): void {
  w.verbatim(name);
  if (bytes === null) w.nil();
  else w.raw(bytes);
}

function startField(w: MsgpackWriter, { startedMs = 0, offers }: Pick<Alive, 'startedMs' | 'offers'>): void {
  if (startedMs === 0) return;
  const field = new Uint8Array(offers?.length ? offers.length + OFFERS_TRAILER_BYTES : START_BYTES);
  const start = field.length - START_BYTES;
  for (let i = 0; i < START_BYTES; i++) field[start + i] = (startedMs / 256 ** (START_BYTES - 1 - i)) % 256;
  if (offers?.length) {
    field.set(offers);
    field.set([offers.length >>> 8, offers.length], offers.length);
    field[start] = (field[start] as number) | OFFERS_MARK;
  }
  w.verbatim(KEY.start).raw(field);
}

function extWord(w: MsgpackWriter, ext: number): void {
  if (ext !== 0) w.verbatim(KEY.ext).uint(ext);
}

/** A map key with its msgpack header. All keys are shorter than 32 bytes. */
function key(name: string): Uint8Array {
  const text = bytesOf(name);
  const out = new Uint8Array(1 + text.length);
  out[0] = 0xa0 | text.length;
  out.set(text, 1);
  return out;
}

/** Begins an alive message or a node state, which has `count` fields of memberlist, with the fields that both have. */
function memberFields(w: MsgpackWriter, count: number, member: Alive | NodeState): void {
  const { ext = 0, layers = 0 } = member;
  w.mapHeader(count + (member.startedMs ? 1 : 0) + (layers === 0 ? 0 : 1) + (ext === 0 ? 0 : 1));
  bytesField(w, KEY.addr, member.addr);
  startField(w, member);
  if (layers !== 0) w.verbatim(KEY.layers).uint(layers);
  extWord(w, ext);
  w.verbatim(KEY.incarnation).uint(member.incarnation);
  bytesField(w, KEY.meta, member.meta);
}
