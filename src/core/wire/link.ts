import { RECORD_DATA_BYTES } from '../calls/link-port.ts';
import { bytesOf, concatBytes, textOf, toHex, totalLength } from '../util/bytes.ts';
import { allocateRecord } from '../util/record-pool.ts';
import { SpareBuffer } from '../util/spare-buffer.ts';
import { MESSAGE, NAME_BYTES_MAX, REJECT } from './constants.ts';
import { decrypt, encryptedBytes, encryptPiecesInto, hmac, NONCE_BYTES, type NonceSource } from './crypto.ts';
import type { Keyring } from './keyring.ts';

/**
 * The bytes of a link (docs/internals/wire.md, "Links"). The initiator sends a hello as an ordinary stream
 * message. The acceptor answers with its nonce. From then on both sides send records.
 *
 *   hello   cd | length u32 | kind u8 | nonce 12 B | length u16 | from | to
 *   record  flags u8 | length u32 | sequence f64 | credit u32 | data, or its envelope
 *
 * Numbers are big-endian. The acceptor closes the stream unless the hello's `from` is a live
 * member and `to` is its own name. Each side begins with an empty record, at sequence 0.
 *
 * Encrypted data is an AES-GCM envelope of version 1. Data has at most 256 KiB. For flow control, a side may send 2 MiB
 * of data plus the credit that it has received. A side that has sent nothing for 2 s sends an empty record as a
 * keepalive.
 */

/** What a link carries. All kinds but the first are opened only to members that announce MESSAGING_BIT. */
export const LINK = {
  /** Carries the messages of programs. It also carries their requests if the peer supports no other kind of link. */
  program: 1,
  /** Messages of layers, which the engines handle. */
  layers: 2,
  /**
   * Carries the requests of programs. A side that encrypts sends a session key in its first record. It encrypts all
   * further records with that key, and restarts their sequence at 0. The session key lets another thread take over the
   * link without needing the keyring. A side writes nothing between its first record and the end of its handshake.
   */
  requests: 3,
} as const;
export type LinkKind = (typeof LINK)[keyof typeof LINK];

const HELLO_NONCE_AT = 6;
const HELLO_NAMES_AT = HELLO_NONCE_AT + NONCE_BYTES + 2;
const HEAD_BYTES = 17;
const BODY_BYTES_MAX = encryptedBytes(1, RECORD_DATA_BYTES);

export const RECORD_FLAG = { encrypted: 1, wantsReceipt: 2, receipt: 4 } as const;
const FLAGS_MAX = 7;

/**
 * Buffers that all links of a thread share: for the record being written, and for a record that arrives in several
 * chunks.
 */
const outgoing = new SpareBuffer();
const incoming = new SpareBuffer();

export const SESSION_KEY_BYTES = 32;

export interface LinkHello {
  readonly kind: LinkKind;
  readonly nonce: Uint8Array;
  readonly from: string;
  readonly to: string;
}

export interface LinkRecord {
  readonly flags: number;
  readonly credit: number;
  readonly data: Uint8Array;
}

/**
 * The encryption settings of a link. The keyring is read for each record, so a key rotation also applies to open links.
 */
export interface LinkKeys {
  readonly keyring: Keyring | undefined;
  readonly verifyIncoming: boolean;
  readonly verifyOutgoing: boolean;
  readonly nonces: NonceSource;
}

/** Derives the session key for one direction of a LINK.requests link. It is empty when this side does not encrypt. */
export function sessionKeyOf(
  { keyring, verifyOutgoing }: LinkKeys,
  senderNonce: Uint8Array,
  receiverNonce: Uint8Array,
): Uint8Array {
  const key = verifyOutgoing ? keyring?.primary : undefined;
  return Uint8Array.from(key ? hmac(key, `hearsay link ${toHex(senderNonce)} ${toHex(receiverNonce)}`) : []);
}

export function encodeHello({ kind, nonce, from, to }: LinkHello): Uint8Array {
  const name = bytesOf(from);
  const out = concatBytes([new Uint8Array(HELLO_NAMES_AT), name, bytesOf(to)]);
  const view = new DataView(out.buffer);
  out[0] = MESSAGE.link;
  view.setUint32(1, out.length - 5);
  out[5] = kind;
  out.set(nonce, HELLO_NONCE_AT);
  view.setUint16(HELLO_NAMES_AT - 2, name.length);
  return out;
}

/** undefined when the message is malformed or of an unknown kind. */
export function parseHello(message: Uint8Array): LinkHello | undefined {
  if (message.length < HELLO_NAMES_AT || message.length > HELLO_NAMES_AT + 2 * NAME_BYTES_MAX) return undefined;
  const toAt = HELLO_NAMES_AT + new DataView(message.buffer, message.byteOffset).getUint16(HELLO_NAMES_AT - 2);
  const kind = Object.values(LINK).find((known) => known === message[5]);
  if (kind === undefined || toAt >= message.length) return undefined;
  return {
    kind,
    nonce: message.slice(HELLO_NONCE_AT, HELLO_NONCE_AT + NONCE_BYTES),
    from: textOf(message.subarray(HELLO_NAMES_AT, toAt)),
    to: textOf(message.subarray(toAt)),
  };
}

/**
 * Writes the records of one direction. An encrypted record is authenticated together with its header and the nonces of
 * both sides, the sender's first. So it cannot be replayed at another position, in the other direction, or on another
 * link.
 */
export class RecordWriter {
  readonly #keys: LinkKeys;
  readonly #aad: Uint8Array;
  readonly #head: DataView;
  readonly #headBytes: Uint8Array;
  #sequence = 0;

  constructor(keys: LinkKeys, senderNonce: Uint8Array, receiverNonce: Uint8Array) {
    this.#keys = keys;
    this.#aad = concatBytes([new Uint8Array(HEAD_BYTES), senderNonce, receiverNonce]);
    this.#head = new DataView(this.#aad.buffer);
    this.#headBytes = this.#aad.subarray(0, HEAD_BYTES);
  }

  write(flags: number, credit: number, pieces: readonly Uint8Array[]): Uint8Array {
    const { keyring, verifyOutgoing, nonces } = this.#keys;
    const key = verifyOutgoing ? keyring?.primary : undefined;
    const dataBytes = totalLength(pieces);
    const length = key ? encryptedBytes(1, dataBytes) : dataBytes;
    const out = outgoing.take(HEAD_BYTES + length);
    const head = this.#head;
    head.setUint8(0, key ? flags | RECORD_FLAG.encrypted : flags);
    head.setUint32(1, length);
    head.setFloat64(5, this.#sequence++);
    head.setUint32(13, credit);
    out.set(this.#headBytes);
    if (key) encryptPiecesInto(out, HEAD_BYTES, key, nonces, pieces, this.#aad);
    else concatBytes(pieces, out.subarray(HEAD_BYTES));
    return out;
  }

  /** Call this when the operating system has copied a record, so that its memory can be reused for another one. */
  recycle(record: Uint8Array): void {
    outgoing.giveBack(record);
  }
}

/** Reads the records of one direction, from chunks of any size. It holds at most one record. Never throws. */
export class RecordReader {
  readonly #keys: LinkKeys;
  /** The additional authenticated data (AAD). It begins with the header of the current record. */
  readonly #aad: Uint8Array;
  readonly #head: DataView;
  /** Length of the current record's body; -1 while its header is read. */
  #bodyBytes = -1;
  /** Collects a body that arrives in several chunks. */
  #body: Uint8Array | undefined;
  /** Bytes of the header, or of the body, that have arrived. */
  #filled = 0;
  /** Set when `onRecord` has stopped the reading by returning 'last': the rest of the chunk after that record. */
  unread: Uint8Array | undefined;
  /** Keys that have left the keyring, and may have encrypted records that are still on their way. */
  formerKeys: readonly Uint8Array[] = [];
  #sequence = 0;
  #problem: number = REJECT.none;

  constructor(keys: LinkKeys, senderNonce: Uint8Array, receiverNonce: Uint8Array) {
    this.#keys = keys;
    this.#aad = concatBytes([new Uint8Array(HEAD_BYTES), senderNonce, receiverNonce]);
    this.#head = new DataView(this.#aad.buffer);
  }

  /**
   * Reads a chunk, and calls `onRecord` for each complete record until it returns 'last'. Returns a REJECT code
   * (REJECT.none on success). After an error it reads nothing more.
   */
  push(chunk: Uint8Array, onRecord: (record: LinkRecord) => unknown): number {
    for (let at = 0; this.#problem === REJECT.none && !this.unread; ) {
      const isHeader = this.#bodyBytes < 0;
      const missing = (isHeader ? HEAD_BYTES : this.#bodyBytes) - this.#filled;
      if (at === chunk.length && missing > 0) break;
      const piece = chunk.subarray(at, at + missing);
      at += piece.length;
      if (!isHeader && piece.length < missing) this.#body ??= incoming.take(this.#bodyBytes);
      (isHeader ? this.#aad : this.#body)?.set(piece, this.#filled);
      this.#filled += piece.length;
      if (piece.length < missing) break;
      this.#filled = 0;
      const outcome = isHeader ? this.#endHeader() : this.#endRecord(piece);
      if (typeof outcome === 'number') this.#problem = outcome;
      else if (onRecord(outcome) === 'last') this.unread = new Uint8Array(chunk.subarray(at));
    }
    return this.#problem;
  }

  #endHeader(): number {
    const head = this.#head;
    const flags = head.getUint8(0);
    if (flags > FLAGS_MAX) return REJECT.unknownType;
    if (head.getUint32(1) > (flags & RECORD_FLAG.encrypted ? BODY_BYTES_MAX : RECORD_DATA_BYTES))
      return REJECT.oversized;
    if (head.getFloat64(5) !== this.#sequence++) return REJECT.fieldInvalid;
    this.#bodyBytes = head.getUint32(1);
    return REJECT.none;
  }

  /**
   * Completes the current record. `piece` is the last part of its body, a view of the received chunk. Returns the
   * record, or a REJECT code.
   */
  #endRecord(piece: Uint8Array): LinkRecord | number {
    const body = this.#body ?? piece;
    this.#body = undefined;
    this.#bodyBytes = -1;
    const current = this.#keys.keyring?.keys ?? [];
    const keys = this.formerKeys.length > 0 ? [...current, ...this.formerKeys] : current;
    const flags = this.#head.getUint8(0);
    const isEncrypted = (flags & RECORD_FLAG.encrypted) !== 0;
    if (!isEncrypted && keys.length > 0 && this.#keys.verifyIncoming) return REJECT.notEncrypted;
    const credit = this.#head.getUint32(13);
    // Accept only envelope version 1. The version byte is not authenticated, so an attacker could change it to 0, and
    // decryption would then strip the end of the data as padding.
    const data = !isEncrypted
      ? new Uint8Array(body)
      : body[0] === 1
        ? decrypt(keys, body, this.#aad, allocateRecord)
        : undefined;
    if (body !== piece) incoming.giveBack(body);
    return typeof data === 'object' ? { flags, credit, data } : REJECT.decryptFailed;
  }
}
