// The bytes of a topic link (docs/internals/topics.md). A publisher opens a request link, and sends one empty request of
// SERVICE.topics. All further frames have the kind `message`, and a SIGNAL in place of the service.
import { bytesOf, concatBytes, textOf } from '../../core/util/bytes.ts';
import type { InterestChange } from './topic-index.ts';

export const SIGNAL = {
  // From the publisher:
  /**
   * A chunk of messages, each `length of the rest u32 LE | length of the topic u8 | topic | data`. With the top bit of
   * the u32 set, a leaf has published the message, and `length u16 LE | name of the leaf` precedes the topic's length.
   */
  messages: 0,
  /**
   * Messages were lost. The frame's id is the age of the latest, ms. The body is `1 after an overflow, else 0 u8`, and
   * then the losses (encodeLosses()). Without those, any topic may be concerned.
   */
  gap: 1,
  /** Answers `sync`, with its id. With the id 0, it only fills a record that asks for a receipt. */
  synced: 2,
  /** No message follows. */
  end: 3,
  // From the subscriber:
  /** Changes of subscriptions, each `1 (wanted) + 2 (prefix) u8 | length u8 | topic`. */
  changes: 4,
  /** The changes so far are the whole list. */
  ready: 5,
  /** There are no subscriptions. The publisher closes the link, and gets NOTICE.subscribed with the first one. */
  none: 6,
  sync: 7,
  /** Asks for `end`. */
  retire: 8,
  /** Answers `end`: nothing was lost. */
  ended: 9,
} as const;
export type Signal = (typeof SIGNAL)[keyof typeof SIGNAL];

/** What members tell each other without a link, as a request in a packet. */
export const NOTICE = {
  subscribed: 0,
  /** The losses follow, as in SIGNAL.gap. */
  gap: 1,
  /** `length u16 LE | name of a member | a gap notice for it`. The answer is 1 if the receiver passes it on. */
  relay: 2,
  /** Asks whether the sender has missed something in an outage. The engine's thread answers (runtime/absences.ts). */
  missed: 3,
  /** The sender is about to end its subscriptions, so owners() must choose others (calls/leavers.ts). */
  leaving: 4,
} as const;

/** A member may have missed messages of this topic, the latest of them `ageMs` ago. '' stands for any topic. */
export interface Loss {
  readonly topic: string;
  readonly ageMs: number;
}

const LENGTH_BYTES = 4;
const TOPIC_BYTES_MAX = 255;
const FROM_LEAF = 0x8000_0000;
/** The most bytes that a message needs beside its data and the name of a leaf. */
export const HEAD_BYTES_MAX = LENGTH_BYTES + 1 + TOPIC_BYTES_MAX;
const CHANGES_PER_FRAME = 1024;
const LOSSES_MAX = 4096;

/** Writes a message with a valid topic. `leaf` comes from nameField(). Returns the message's end. */
export function writeMessage(out: Uint8Array, at: number, topic: string, data: Uint8Array, leaf?: Uint8Array): number {
  if (leaf) out.set(leaf, at + LENGTH_BYTES);
  const dataAt = writeText(out, at + LENGTH_BYTES + (leaf?.length ?? 0), topic);
  const length = (dataAt + data.length - at - LENGTH_BYTES) | (leaf ? FROM_LEAF : 0);
  for (let i = 0; i < LENGTH_BYTES; i++) out[at + i] = length >>> (8 * i);
  out.set(data, dataAt);
  return dataAt + data.length;
}

function writeText(out: Uint8Array, at: number, text: string): number {
  let length = 0;
  for (; length < text.length; length++) {
    const code = text.charCodeAt(length);
    if (code > 127) break;
    out[at + 1 + length] = code;
  }
  if (length < text.length) {
    const bytes = bytesOf(text);
    out.set(bytes, at + 1);
    length = bytes.length;
  }
  out[at] = length;
  return at + 1 + length;
}

/** The text that begins, with its length, at this offset. */
export function textAt(bytes: Uint8Array, at: number): string {
  return textOf(bytes.subarray(at + 1, at + 1 + (bytes[at] as number)));
}

/** Where the message at this offset has the length of its topic. */
export function startOfTopic(chunk: Uint8Array, at: number): number {
  const next = at + LENGTH_BYTES;
  return (chunk[next - 1] ?? 0) < 128 ? next : next + 2 + (chunk[next] ?? 0) + 256 * (chunk[next + 1] ?? 0);
}

export function nameField(name: string): Uint8Array {
  const bytes = bytesOf(name);
  return concatBytes([Uint8Array.of(bytes.length, bytes.length >> 8), bytes]);
}

/** The leaf that has published the message at this offset, if any. */
export function leafOf(chunk: Uint8Array, at: number): string | undefined {
  const end = startOfTopic(chunk, at);
  return end === at + LENGTH_BYTES ? undefined : textOf(chunk.subarray(at + LENGTH_BYTES + 2, end));
}

export function endOfMessage(chunk: Uint8Array, at: number): number {
  let length = 0;
  for (let i = 0; i < LENGTH_BYTES; i++) length |= (chunk[at + i] ?? 0) << (8 * i);
  return at + LENGTH_BYTES + (length & ~FROM_LEAF);
}

/** The number of messages in a chunk; 0 when it is malformed. */
export function countMessages(chunk: Uint8Array): number {
  let count = 0;
  for (let at = 0; at < chunk.length; count++) {
    const end = endOfMessage(chunk, at);
    const topicAt = startOfTopic(chunk, at);
    const topicBytes = chunk[topicAt] ?? 0;
    if (end > chunk.length || topicBytes === 0 || topicAt + topicBytes >= end) return 0;
    at = end;
  }
  return count;
}

/** The messages of a valid chunk, as views. */
export function* messagesOf(chunk: Uint8Array): Generator<Uint8Array> {
  for (let at = 0; at < chunk.length; at = endOfMessage(chunk, at)) yield chunk.subarray(at, endOfMessage(chunk, at));
}

export function topicOf(message: Uint8Array): string {
  return textAt(message, startOfTopic(message, 0));
}

/** The bodies of the frames that carry these changes. */
export function* encodeChanges(changes: Iterable<InterestChange>): Generator<Uint8Array> {
  const pieces: Uint8Array[] = [];
  for (const { topic, isPrefix, isWanted } of changes) {
    const name = bytesOf(topic);
    pieces.push(Uint8Array.of(Number(isWanted) + 2 * Number(isPrefix), name.length), name);
    if (pieces.length === 2 * CHANGES_PER_FRAME) yield concatBytes(pieces.splice(0));
  }
  if (pieces.length > 0) yield concatBytes(pieces);
}

/** undefined when the body is malformed. */
export function parseChanges(body: Uint8Array): InterestChange[] | undefined {
  const changes: InterestChange[] = [];
  for (let at = 0; at < body.length; ) {
    const [flags, length] = [body[at] as number, body[at + 1] ?? 0];
    at += 2 + length;
    if (flags > 3 || length === 0 || at > body.length || changes.length === CHANGES_PER_FRAME) return undefined;
    changes.push({ topic: textOf(body.subarray(at - length, at)), isPrefix: flags >= 2, isWanted: (flags & 1) === 1 });
  }
  return changes;
}

/** An age as a u32. */
export function wholeAge(ageMs: number): number {
  return Math.min(2 ** 32 - 1, Math.floor(ageMs));
}

/** Each loss is `age u32 LE | length u8 | topic`. */
export function encodeLosses(losses: readonly Loss[]): Uint8Array {
  return concatBytes(
    losses.flatMap(({ topic, ageMs }) => {
      const [name, age] = [bytesOf(topic), wholeAge(ageMs)];
      return [Uint8Array.of(age, age >>> 8, age >>> 16, age >>> 24, name.length), name];
    }),
  );
}

/** A list that is absent or malformed stands for any topic, with the age `ageMs`. */
export function parseLosses(body: Uint8Array, ageMs: number): Loss[] {
  const view = new DataView(body.buffer, body.byteOffset, body.length);
  const losses: Loss[] = [];
  let at = 0;
  for (; at + 5 <= body.length && losses.length < LOSSES_MAX; at += 5 + (body[at + 4] as number))
    losses.push({ topic: textAt(body, at + 4), ageMs: view.getUint32(at, true) });
  return at > 0 && at === body.length ? losses : [{ topic: '', ageMs }];
}

export function encodeRelay(member: string, notice: Uint8Array): Uint8Array {
  return concatBytes([Uint8Array.of(NOTICE.relay), nameField(member), notice]);
}

export function parseRelay(body: Uint8Array): { member: string; notice: Uint8Array } | undefined {
  const end = 3 + (body[1] ?? 0) + 256 * (body[2] ?? 0);
  return body[end] === NOTICE.gap ? { member: textOf(body.subarray(3, end)), notice: body.slice(end) } : undefined;
}
