import { ByteReader } from '../../../core/util/byte-reader.ts';
import { ByteWriter } from '../../../core/util/byte-writer.ts';
import { bytesOf, concatBytes } from '../../../core/util/bytes.ts';

/** Id of the layer `leaves` on the wire. */
export const LEAVES_LAYER = 7;

/**
 * What a leaf and its core members say to each other in the layer `leaves` (docs/internals/wire.md §18), all
 * little-endian:
 *
 *   kind u8 | number f64 | words u32 x n | bytes
 *
 * The table shows what each kind has in `number`, in `words` and in `bytes`:
 *
 *   hello     cookie  | bootId, attempt, away | name   "I want to attach"; the cookie is 0 at first
 *   proof     cookie  | core                           "Say that again with this cookie": it proves the address
 *   welcome   session | position
 *   refused   bootId  | why
 *   heartbeat session | position, flags                every 2 s; the position is that of the last pulse
 *   pulse     session | position, ids                  answers a heartbeat with the ids of the next broadcasts, and
 *                                                      the position of the last of them
 *   gone      session | | farewell                     "I do not know you", or with a farewell "I have left"
 *   part      session | frame, index and count u16 each | bytes
 *   got       session | frame, index
 *   bye       session
 *
 * `bootId` is a random number that identifies the leaf's process, and `core` is the same for the core member's process.
 * `attempt` is a random number for each attachment. `away` says for how many ms the leaf may have missed broadcasts. A
 * position counts the broadcasts that the core member has received. An id takes two words, and a part has at most 1,200
 * bytes.
 *
 * A hello without the right cookie is answered with the cookie, which depends on the leaf's address. Once a heartbeat
 * has asked for all broadcasts, the leaf gets them until the session ends. A heartbeat without that flag does not
 * cancel this, because heartbeats may be reordered.
 */
export const LEAF_MESSAGE = {
  hello: 0,
  proof: 1,
  welcome: 2,
  refused: 3,
  heartbeat: 4,
  pulse: 5,
  gone: 6,
  part: 7,
  got: 8,
  bye: 9,
} as const;
const LEAF_MESSAGE_MAX = LEAF_MESSAGE.bye;
/** The minimum number of u32 words in a message, indexed by its kind (LEAF_MESSAGE). */
const WORDS: readonly number[] = [3, 1, 1, 1, 2, 1, 0, 2, 2, 0];

/** The reasons why a core member refuses a leaf that wants to attach. */
export const REFUSED = { full: 0, nameTaken: 1 } as const;

export const HEARTBEAT = {
  /** Asks the core member to send the leaf all broadcasts. A leaf sets this flag for only one of its core members. */
  eager: 1,
  /** Requests the ids of the latest broadcasts. */
  ids: 2,
  /** Requests the addresses of other core members. */
  places: 4,
} as const;

/** Maximum number of ids per pulse, so that it fits into one packet. The next pulse carries the following ones. */
export const PULSE_IDS_MAX = 128;

const HEADER_BYTES = 9;

export interface LeafMessage {
  readonly kind: number;
  /** Depending on `kind`: the session id, the cookie or the leaf's boot id (see LEAF_MESSAGE). */
  readonly number: number;
  word(index: number): number;
  /** Returns the bytes that follow the first `words` words. */
  after(words: number): Uint8Array;
}

export function encodeLeafMessage(
  kind: number,
  number: number,
  words: readonly number[],
  bytes?: Uint8Array,
): Uint8Array {
  const out = new ByteWriter(HEADER_BYTES + 4 * words.length + (bytes?.length ?? 0)).u8(kind).f64(number);
  for (const word of words) out.u32(word);
  return (bytes ? out.bytes(bytes) : out).finish();
}

/** Returns undefined when the message is invalid. */
export function parseLeafMessage(body: Uint8Array): LeafMessage | undefined {
  const kind = body[0] ?? LEAF_MESSAGE_MAX + 1;
  if (kind > LEAF_MESSAGE_MAX || body.length < HEADER_BYTES + 4 * (WORDS[kind] as number)) return undefined;
  return {
    kind,
    number: new ByteReader(body, 1).f64(),
    word: (index) => new ByteReader(body, HEADER_BYTES + 4 * index).u32(),
    after: (words) => body.subarray(HEADER_BYTES + 4 * words),
  };
}

/**
 * The types of frame. A frame is a message that LeafChannel splits into parts and delivers reliably. It begins with its
 * type (one byte) and a request number (four bytes; 0 if there is none). The fields of that type follow. A text field
 * has its length in front (u16), and a bytes field runs to the end of the frame.
 */
export const FRAME = {
  /** A leaf asks its core member to broadcast a message. Fields: id (two u32) | data. */
  broadcast: 0,
  /** A leaf asks its core member to send a message to one receiver. Fields: name of the receiver | data. */
  send: 1,
  /** A leaf asks which core members another leaf is attached to. Field: that leaf's name. */
  find: 2,
  /** A leaf sends a request to its core member's program. Fields: length u32 | JSON | bytes. */
  ask: 3,
  /** A leaf requests broadcasts that it has missed. Fields: their ids (two u32 each). It gets no `answer` frame. */
  want: 4,
  /** A core member answers a leaf's request. Fields: OUTCOME u8 | data. */
  answer: 5,
  /**
   * A core member delivers a direct message to a leaf. Fields: name of the sender | data. The frame's request number
   * holds the id of the message.
   */
  message: 6,
  /** A core member delivers a broadcast to a leaf. Fields: id (two u32) | name of the sender | data. */
  update: 7,
  /** Addresses of other core members: length u8 | ip | port u16. */
  places: 8,
} as const;
const FRAME_HEADER_BYTES = 5;

/** The outcome of a leaf's request. */
export const OUTCOME = { done: 0, failed: 1 } as const;

export interface Frame {
  readonly type: number;
  readonly requestId: number;
  readonly fields: ByteReader;
}

export function encodeFrame(type: number, requestId: number, ...fields: readonly Uint8Array[]): Uint8Array {
  return concatBytes([Uint8Array.of(type), words(requestId), ...fields]);
}

/** Returns undefined when the frame has no header. */
export function parseFrame(bytes: Uint8Array): Frame | undefined {
  if (bytes.length < FRAME_HEADER_BYTES) return undefined;
  const fields = new ByteReader(bytes.subarray(1));
  return { type: bytes[0] as number, requestId: fields.u32(), fields };
}

export function words(...numbers: readonly number[]): Uint8Array {
  const out = new ByteWriter(4 * numbers.length);
  for (const number of numbers) out.u32(number);
  return out.finish();
}

/** Encodes a text field of a frame: its length in bytes (u16), then the text. */
export function textField(text: string): Uint8Array {
  const bytes = bytesOf(text);
  return new ByteWriter(2 + bytes.length).text(bytes).finish();
}

/** The kinds of message between core members. Their values are higher than those of LEAF_MESSAGE. */
export const CORE = {
  /** A request. Layout: request id u32 | SUBJECT u8 | the fields of that subject. */
  ask: 32,
  /** The answer to an `ask`. Layout: request id u32 | data. */
  answer: 33,
  /** Announces that leaves have attached to the sender (1) or detached from it (0). Layout: 1 or 0 as u8 | names. */
  notice: 34,
} as const;

export const SUBJECT = {
  /** Asks which core members a leaf is attached to. The request holds the leaf's name, and the answer their names. */
  find: 0,
  /**
   * Asks a member to deliver a message to its program, or to a leaf that is attached to it. The answer is a byte of
   * DELIVERY.
   *
   * The fields are `empty name | sender | receiver | id u32 | data`.
   */
  deliver: 1,
} as const;

/** The outcome of sending a message to one receiver. When several routes fail, the highest value is reported. */
export const DELIVERY = {
  arrived: 1,
  absent: 2,
  /** The message was not sent, because too many frames are already waiting for the leaf. */
  full: 3,
  /** The message was not confirmed in time, but may have arrived. */
  unknown: 4,
} as const;

/**
 * The number of ids of received messages that are remembered. They need not be kept for long, because a duplicate on
 * another route arrives within seconds.
 */
export const UNICAST_IDS_MAX = 65_536;
