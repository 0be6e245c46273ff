import { bytesOf, concatBytes, textOf } from '../../util/bytes.ts';

/** Id of the layer `leaves` on the wire. */
export const LEAVES_LAYER = 7;

/**
 * What a leaf and its core members say to each other in the layer `leaves` (docs/internals/wire.md §18), all
 * little-endian:
 *
 *   kind u8 | number f64 | words u32 x n | bytes
 *
 *   hello    cookie  | life, attempt, away | name   "I want to attach"; the cookie is 0 at first
 *   proof    cookie  | core            "Say that again with this cookie": it proves the address
 *   welcome  session | position
 *   refused  life    | why
 *   beat     session | position, flags  every 2 s; the position is that of the last pulse
 *   pulse    session | position, ids    the ids of the next broadcasts, and the position of the last one
 *   gone     session                    "I do not know you"
 *   part     session | frame, index and count u16 each | bytes
 *   got      session | frame, index
 *   bye      session
 */
export const LEAF_MESSAGE = {
  hello: 0,
  proof: 1,
  welcome: 2,
  refused: 3,
  beat: 4,
  pulse: 5,
  gone: 6,
  part: 7,
  got: 8,
  bye: 9,
} as const;
const LEAF_MESSAGE_MAX = LEAF_MESSAGE.bye;
/** How many words a message has at least, by its kind. */
const WORDS: readonly number[] = [3, 1, 1, 1, 2, 1, 0, 2, 2, 0];

/** Why a core member does not take a leaf. */
export const REFUSED = { full: 0, nameTaken: 1 } as const;

export const HEARTBEAT = {
  /** "Send me all broadcasts." Only one of the core members does this. */
  eager: 1,
  /** "Tell me the ids of the latest broadcasts." */
  ids: 2,
  /** "Tell me other core members." */
  places: 4,
} as const;

/** Ids on a pulse. They fit into one packet. The next pulse tells the following ones. */
export const PULSE_IDS_MAX = 128;

const HEADER_BYTES = 9;

export interface LeafMessage {
  readonly kind: number;
  /** A session, a cookie or the life of a leaf. */
  readonly number: number;
  word(index: number): number;
  /** Everything behind so many words. */
  after(words: number): Uint8Array;
}

export function encodeLeafMessage(
  kind: number,
  number: number,
  words: readonly number[],
  bytes?: Uint8Array,
): Uint8Array {
  const end = HEADER_BYTES + 4 * words.length;
  const out = new Uint8Array(end + (bytes?.length ?? 0));
  const view = new DataView(out.buffer);
  out[0] = kind;
  view.setFloat64(1, number, true);
  for (let i = 0; i < words.length; i++) view.setUint32(HEADER_BYTES + 4 * i, words[i] as number, true);
  if (bytes) out.set(bytes, end);
  return out;
}

/** Returns undefined when the message is invalid. */
export function parseLeafMessage(body: Uint8Array): LeafMessage | undefined {
  const kind = body[0] ?? LEAF_MESSAGE_MAX + 1;
  if (kind > LEAF_MESSAGE_MAX || body.length < HEADER_BYTES + 4 * (WORDS[kind] as number)) return undefined;
  const view = new DataView(body.buffer, body.byteOffset, body.length);
  return {
    kind,
    number: view.getFloat64(1, true),
    word: (index) => view.getUint32(HEADER_BYTES + 4 * index, true),
    after: (words) => body.subarray(HEADER_BYTES + 4 * words),
  };
}

/**
 * Frames travel in parts and arrive (Channel). Their first byte is one of these, the next four the number of
 * a question or 0. The fields follow: texts with their length in front (u16), and bytes up to the end.
 */
export const LETTER = {
  /** A leaf's broadcast: id (two words) | data. */
  broadcast: 0,
  /** Name of the receiver | data. */
  send: 1,
  /** "Where is the leaf with this name?" */
  find: 2,
  /** A question to the program of the core member. */
  ask: 3,
  /** Ids (two words each) of broadcasts that the leaf lacks. No answer. */
  want: 4,
  /** Outcome u8 | data. */
  answer: 5,
  /** Name of the sender | data. */
  message: 6,
  /** Id (two words) | name of the sender | data. */
  news: 7,
  /** Addresses of other core members: length u8 | ip | port u16. */
  places: 8,
} as const;
const LETTER_HEADER_BYTES = 5;

/** What became of a leaf's question. */
export const OUTCOME = { done: 0, failed: 1 } as const;

export interface Letter {
  readonly type: number;
  readonly question: number;
  readonly fields: Fields;
}

export function encodeLetter(type: number, question: number, ...fields: readonly Uint8Array[]): Uint8Array {
  return concatBytes([Uint8Array.of(type), words(question), ...fields]);
}

/** Returns undefined when the frame has no header. */
export function parseLetter(bytes: Uint8Array): Letter | undefined {
  if (bytes.length < LETTER_HEADER_BYTES) return undefined;
  const fields = new Fields(bytes.subarray(1));
  return { type: bytes[0] as number, question: fields.word(), fields };
}

export function words(...numbers: readonly number[]): Uint8Array {
  const view = new DataView(new ArrayBuffer(4 * numbers.length));
  for (const [i, number] of numbers.entries()) view.setUint32(4 * i, number, true);
  return new Uint8Array(view.buffer);
}

/** A text with its length in front. */
export function textField(text: string): Uint8Array {
  const bytes = bytesOf(text);
  return concatBytes([Uint8Array.of(bytes.length & 255, bytes.length >> 8), bytes]);
}

/** Reads fields one after the other. What lies behind the end is 0 or empty, and then `isWhole` is false. */
export class Fields {
  readonly #bytes: Uint8Array;
  #at = 0;
  isWhole = true;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#bytes.length;
  }

  byte(): number {
    return this.#next(1)[0] ?? 0;
  }

  word(): number {
    const [a = 0, b = 0, c = 0, d = 0] = this.#next(4);
    return (a | (b << 8) | (c << 16) | (d << 24)) >>> 0;
  }

  text(): string {
    const [low = 0, high = 0] = this.#next(2);
    return textOf(this.#next(low | (high << 8)));
  }

  bytes(length: number): Uint8Array {
    return this.#next(length);
  }

  rest(): Uint8Array {
    return this.#next(this.#bytes.length - this.#at);
  }

  #next(length: number): Uint8Array {
    const end = this.#at + length;
    if (end > this.#bytes.length) {
      this.isWhole = false;
      this.#at = this.#bytes.length;
      return this.#bytes.subarray(0, 0);
    }
    const field = this.#bytes.subarray(this.#at, end);
    this.#at = end;
    return field;
  }
}

/** What core members say to each other. The numbers are above those of Leaf. */
export const CORE = {
  /** Question u32 | subject u8 | fields. */
  ask: 32,
  /** Question u32 | the answer. */
  answer: 33,
  /** 1 or 0 u8 | names: "These leaves are attached to me", or no longer. */
  told: 34,
} as const;

export const SUBJECT = {
  /** Name of a leaf. The answer has the names of its core members. */
  find: 0,
  /** Receiver | sender | data. The answer is one byte, 1 if it has arrived. */
  deliver: 1,
} as const;
