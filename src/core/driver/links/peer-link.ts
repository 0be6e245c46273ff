import { type LinkEvent, WINDOW_BYTES } from '../../calls/link-port.ts';
import type { StreamConnection } from '../../transport/stream-connection.ts';
import { concatBytes, totalLength } from '../../util/bytes.ts';
import { REJECT } from '../../wire/constants.ts';
import { NONCE_BYTES } from '../../wire/crypto.ts';
import {
  type LinkKeys,
  type LinkRecord,
  RECORD_FLAG,
  RecordReader,
  RecordWriter,
  SESSION_KEY_BYTES,
  sessionKeyOf,
} from '../../wire/link.ts';
import { whyFailed } from '../stream-problems.ts';

/** Interval of the keepalive timer, ms. It runs only while there are links. */
export const TICK_MS = 1000;
/** A side that has written nothing for this many ticks sends an empty record. */
const KEEPALIVE_TICKS = 2;
/** The silence that an outage of 5 s can cause: TCP's backoff doubles it, and it may begin just before a keepalive. */
const OUTAGE_TICKS = 13;
/** The limit on unsent bytes in the socket. A sender that respects its flow-control window never reaches it. */
const UNSENT_BYTES_MAX = 2 * WINDOW_BYTES;
/** Bytes added to each unsent record's size, so that UNSENT_BYTES_MAX also limits the number of tiny records. */
const RECORD_COST_BYTES = 16;
const FORMER_KEYS_MAX = 64;
const NO_BYTES = new Uint8Array(0);

const FAULTS: Readonly<Record<number, string>> = {
  [REJECT.oversized]: 'it sent more than is allowed',
  [REJECT.fieldInvalid]: 'a record is damaged, replayed or out of order',
  [REJECT.decryptFailed]: 'a record is damaged, replayed or encrypted with an unknown key',
  [REJECT.notEncrypted]: 'a record is not encrypted',
};

/** The state of a request link (LINK.requests) after its handshake. An empty key means no encryption. */
export interface LinkSession {
  readonly theirNonce: Uint8Array;
  readonly sendKey: Uint8Array;
  readonly receiveKey: Uint8Array;
  /** The bytes that have arrived after the handshake. */
  readonly unread: Uint8Array;
}

interface FormerKey {
  readonly key: Uint8Array;
  ticksLeft: number;
}

/** What a link needs from its owner. */
export interface PeerLinkPort {
  readonly keys: LinkKeys;
  /** A link from which nothing arrives for this many ticks is closed. */
  readonly silentTicksMax: number;
  /** Set only for a request link. */
  readonly session?:
    | undefined
    | {
        /** Hands the link over to another thread. Returns true when that thread runs the link from now on. */
        handOver(session: LinkSession): boolean;
        /**
         * True while the other side's program is blocked. If the link runs on that program's thread, no keepalives
         * arrive during that time.
         */
        isStalled(): boolean;
      };
  /**
   * True when we may acknowledge the other side's lease probes. False when we consider it dead, because an
   * acknowledgement would renew its lease.
   */
  mayConfirm(): boolean;
  emit(event: LinkEvent): void;
  /** Records in the statistics that the link was closed because of this REJECT code. */
  reject(code: number): void;
  count(sent: number, received: number): void;
  forget(): void;
}

export type Opened = Extract<LinkEvent, { readonly kind: 'opened' }>;
export type LinkStream = Pick<StreamConnection, 'onData' | 'onEnd' | 'write' | 'persist' | 'destroy'> & {
  readonly isFlushed?: boolean;
};

/**
 * Runs one link after its hello message: the handshake, records, keepalives and flow control. The link counts as open
 * only when the other side's first record has arrived. An attacker who replays a hello cannot produce that record.
 */
export class PeerLink {
  readonly #opened: Opened;
  readonly #connection: LinkStream;
  readonly #port: PeerLinkPort;
  readonly #nonce: Uint8Array;
  /** The parts of the LinkSession that are known so far. It is set only while a request link is in its handshake. */
  #session: Omit<LinkSession, 'unread'> | undefined;
  /** The nonce of the side that accepted the link, as far as its bytes have arrived. */
  #greeting: Uint8Array = NO_BYTES;
  #writer: RecordWriter | undefined;
  #reader: RecordReader | undefined;
  #isOpen = false;
  #isClosed = false;
  /** Received bytes that the application's thread has not consumed yet. */
  #untakenBytes = 0;
  #unsentBytes = 0;
  /**
   * How long the other side has been silent. It counts ticks, not ms, so that a pause of this process does not count
   * against the other side.
   */
  #silentTicks = 0;
  #silentTicksMax: number;
  #idleTicks = 0;
  #formerKeys: FormerKey[] = [];
  /** The number of receipts that we owe; undefined while they are sent at once. */
  #heldReceipts: number | undefined;

  constructor(opened: Opened, connection: LinkStream, nonce: Uint8Array, port: PeerLinkPort) {
    this.#opened = opened;
    this.#connection = connection;
    this.#nonce = nonce;
    this.#port = port;
    this.#silentTicksMax = port.silentTicksMax;
  }

  /** Answers the other side's hello by sending our nonce. `theirs` is the nonce from that hello. */
  welcome(theirs: Uint8Array): void {
    this.#connection.write(this.#nonce);
    this.#begin(theirs);
  }

  /** Continues a request link after its handshake, on this thread or another. */
  resume({ theirNonce, sendKey, receiveKey, unread }: LinkSession): void {
    const { keyring, nonces } = this.#port.keys;
    const keysOf = (key: Uint8Array): LinkKeys => ({
      keyring: keyring?.withOnly(key),
      verifyIncoming: true,
      verifyOutgoing: true,
      nonces,
    });
    this.#writer = new RecordWriter(keysOf(sendKey), this.#nonce, theirNonce);
    this.#reader = new RecordReader(keysOf(receiveKey), theirNonce, this.#nonce);
    this.#open();
    this.#take(unread);
  }

  /**
   * Call this when a key was removed from the keyring. A request link's session keys may derive from it, so an open one
   * reports 'expired', and one that is still in its handshake fails. Other links accept the key for as long as a record
   * can be on its way.
   */
  expire(key: Uint8Array): void {
    if (!this.#port.session) {
      this.#keepKeys([...this.#formerKeys.slice(1 - FORMER_KEYS_MAX), { key, ticksLeft: this.#port.silentTicksMax }]);
      return;
    }
    if (this.#isOpen) this.#port.emit({ kind: 'expired', id: this.#opened.id });
    else this.#fail('the keys have changed', false);
  }

  read(chunk: Uint8Array): void {
    if (this.#isClosed) return;
    this.#silentTicks = 0;
    this.#port.count(0, chunk.length);
    this.#take(this.#reader ? chunk : this.#readNonce(chunk));
  }

  /** Call this when the stream has ended. */
  end(error: Error | undefined): void {
    this.#fail(error ? whyFailed(error) : 'it closed the link', false);
  }

  write(pieces: readonly Uint8Array[], credit: number, wantsReceipt: boolean): void {
    this.#untakenBytes -= credit;
    this.#send(wantsReceipt ? RECORD_FLAG.wantsReceipt : 0, credit, pieces);
  }

  outlast(): void {
    this.#silentTicksMax = Math.max(this.#silentTicksMax, OUTAGE_TICKS);
  }

  holdReceipts(isHeld: boolean): void {
    const count = this.#heldReceipts ?? 0;
    this.#heldReceipts = isHeld ? count : undefined;
    for (let i = 0; !isHeld && i < count; i++) this.#send(RECORD_FLAG.receipt, 0, []);
  }

  tick(): void {
    if (this.#formerKeys.length > 0) this.#keepKeys(this.#formerKeys.filter((one) => --one.ticksLeft > 0));
    if (this.#silentTicks >= KEEPALIVE_TICKS && this.#isOpen && this.#port.session?.isStalled()) this.#silentTicks = 0;
    if (++this.#silentTicks > this.#silentTicksMax) this.#fail('nothing has arrived for too long', false);
    // The other side reads what follows our session key as a new sequence, which begins only after our handshake.
    else if (++this.#idleTicks >= KEEPALIVE_TICKS && !this.#session) this.#send(0, 0, []);
  }

  /** Closes without an event. */
  close(): void {
    this.#isClosed = true;
    this.#connection.destroy();
    this.#port.forget();
  }

  #keepKeys(former: FormerKey[]): void {
    this.#formerKeys = former;
    if (this.#reader) this.#reader.formerKeys = former.map(({ key }) => key);
  }

  /** Returns the bytes after the nonce. */
  #readNonce(chunk: Uint8Array): Uint8Array {
    const missing = NONCE_BYTES - this.#greeting.length;
    this.#greeting = concatBytes([this.#greeting, chunk.subarray(0, missing)]);
    if (this.#greeting.length === NONCE_BYTES) this.#begin(this.#greeting);
    return chunk.subarray(missing);
  }

  #begin(theirs: Uint8Array): void {
    this.#writer = new RecordWriter(this.#port.keys, this.#nonce, theirs);
    this.#reader = new RecordReader(this.#port.keys, theirs, this.#nonce);
    this.#keepKeys(this.#formerKeys);
    if (this.#port.session) {
      const sendKey = sessionKeyOf(this.#port.keys, this.#nonce, theirs);
      this.#session = { theirNonce: theirs, sendKey, receiveKey: NO_BYTES };
    }
    this.#send(0, 0, this.#session ? [this.#session.sendKey] : []);
  }

  #take(bytes: Uint8Array): void {
    const reader = this.#reader;
    const code = reader?.push(bytes, this.#session ? this.#receiveKey : this.#receive) ?? REJECT.none;
    if (code !== REJECT.none) this.#refuse(code);
    else if (reader?.unread && this.#session) this.#endHandshake({ ...this.#session, unread: reader.unread });
  }

  readonly #receiveKey = ({ flags, data }: LinkRecord): 'last' => {
    if (data.length !== (flags & RECORD_FLAG.encrypted ? SESSION_KEY_BYTES : 0)) this.#refuse(REJECT.fieldInvalid);
    else if (this.#session) this.#session = { ...this.#session, receiveKey: data };
    return 'last';
  };

  #endHandshake(session: LinkSession): void {
    this.#session = undefined;
    if (this.#isClosed) return;
    this.#connection.persist?.();
    if (this.#port.session?.handOver(session)) this.#isClosed = true;
    else this.resume(session);
  }

  #open(): void {
    this.#isOpen = true;
    this.#port.emit(this.#opened);
  }

  readonly #receive = ({ flags, credit, data }: LinkRecord): void => {
    if (this.#isClosed) return;
    const { id } = this.#opened;
    if (!this.#isOpen) {
      this.#connection.persist?.();
      this.#open();
    }
    this.#untakenBytes += data.length;
    if (this.#untakenBytes > WINDOW_BYTES) {
      this.#refuse(REJECT.oversized);
      return;
    }
    if (data.length > 0 || credit > 0) this.#port.emit({ kind: 'data', id, data, credit });
    if (flags & RECORD_FLAG.receipt) this.#port.emit({ kind: 'receipt', id });
    if (!(flags & RECORD_FLAG.wantsReceipt)) return;
    if (this.#heldReceipts !== undefined) this.#heldReceipts++;
    else if (data.length > 0 || this.#port.mayConfirm()) this.#send(RECORD_FLAG.receipt, 0, []);
    else this.#fail('it was declared dead', false);
  };

  #send(flags: number, credit: number, pieces: readonly Uint8Array[]): void {
    if (this.#isClosed || !this.#writer) return;
    const cost = totalLength(pieces) + RECORD_COST_BYTES;
    this.#unsentBytes += cost;
    if (this.#unsentBytes > UNSENT_BYTES_MAX) {
      this.#port.reject(REJECT.oversized);
      this.#fail('it does not read', true);
      return;
    }
    const bytes = this.#writer.write(flags, credit, pieces);
    this.#idleTicks = 0;
    this.#port.count(bytes.length, 0);
    this.#connection.write(bytes, () => {
      this.#unsentBytes -= cost;
    });
    if (this.#connection.isFlushed) this.#writer.recycle(bytes);
  }

  #refuse(code: number): void {
    if (this.#isClosed) return;
    this.#port.reject(code);
    this.#fail(FAULTS[code] ?? 'a record is damaged', true);
  }

  #fail(why: string, isFault: boolean): void {
    if (this.#isClosed) return;
    this.close();
    const { id } = this.#opened;
    // The application's thread knows a link that we opened (id > 0) from the start, but an accepted link (id < 0) only
    // once it is open. Report the close only for a link that it knows.
    if (this.#isOpen || id > 0) this.#port.emit({ kind: 'closed', id, why, isFault });
  }
}
