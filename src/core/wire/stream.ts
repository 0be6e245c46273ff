import { allocUnsafe, bytesOf, COPIED_BYTES_MAX, concatBytes } from '../util/bytes.ts';
import { atOnce, inPieces, type SlicedTask } from '../util/sliced-task.ts';
import { MESSAGE, REJECT, type RejectCode } from './constants.ts';
import { encryptedBytes, encryptInTurns, encryptionVersion } from './crypto.ts';
import { checkLabel, labelHeader, labelHeaderBytes } from './label.ts';
import { encodeError } from './messages.ts';
import type { EnvelopeOptions } from './packet.ts';
import { BodyScan, isStreamType } from './stream-body.ts';
import {
  BODY_TEXT,
  LARGE_BYTES,
  type OpenJob,
  type OpenOutcome,
  open,
  openIfSmall,
  type PackJob,
  pack,
  unknownType,
  unwrap,
} from './stream-job.ts';
import { STREAM_LIMITS, type StreamLimits } from './stream-limits.ts';

/**
 * The layers of a stream (protocol §7.1 to §7.4), from outside to inside: label header (only from the
 * initiator), encrypted frame, compression, message.
 *
 *   0a | length u32 | version u8 | nonce 12 B | ciphertext | tag 16 B
 */

const FRAME_HEADER_BYTES = 5;
/** Extra capacity for the bytes that may follow the end of a message in its last chunk. */
const CHUNK_BYTES = 128 * 1024;
/**
 * StreamReader.heldBytes counts at least 1 / UNWRITTEN_SHARE of a buffer's capacity, however little of the buffer has
 * been written.
 */
const UNWRITTEN_SHARE = 4;
const NONE: Uint8Array = new Uint8Array(0);

const PIECE_BYTES_MIN = 4096;
const PIECE_BYTES_MAX = 1024 * 1024;

/**
 * Collects a known number of bytes that arrive in small chunks, and stores them in several arrays, the pieces. The
 * pieces are never joined into one array, because copying 20 MiB takes longer than a turn should. However small the
 * chunks are, the pieces use little more than twice the memory of the bytes that have arrived.
 */
class Pieces {
  readonly parts: Uint8Array[] = [];
  readonly length: number;
  /** Bytes that have arrived. */
  #arrived = 0;
  /** Bytes that are allocated for the pieces. */
  takenBytes = 0;

  constructor(length: number) {
    this.length = length;
  }

  get isComplete(): boolean {
    return this.#arrived === this.length;
  }

  /** Adds the next bytes; surplus bytes are ignored. */
  add(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length && !this.isComplete; ) {
      if (this.#arrived === this.takenBytes) {
        const size = Math.min(PIECE_BYTES_MAX, Math.max(PIECE_BYTES_MIN, this.#arrived), this.length - this.takenBytes);
        this.parts.push(new Uint8Array(size));
        this.takenBytes += size;
      }
      const piece = this.parts.at(-1) as Uint8Array;
      const free = this.takenBytes - this.#arrived;
      const bytes = chunk.subarray(at, at + free);
      piece.set(bytes, piece.length - free);
      at += bytes.length;
      this.#arrived += bytes.length;
    }
  }
}

/**
 * Wraps messages for a stream. It also creates the StreamReaders, because a reader needs this object to wrap the error
 * messages that it sends back.
 */
export class StreamEnvelope {
  readonly options: EnvelopeOptions;
  readonly #labelHeader: Uint8Array;

  constructor(options: EnvelopeOptions) {
    this.options = options;
    this.#labelHeader = labelHeader(options.label);
  }

  /**
   * Returns the bytes to write for one message. Only the `initiator` sends the label header; with encryption
   * both sides authenticate the label. The message is compressed even when that makes it longer (§7.1).
   */
  wrap(message: Uint8Array, initiator: boolean): Uint8Array {
    return this.wrapPacked(this.pack(message), initiator);
  }

  /** The first step of wrap(): compresses the message, unless it is sent uncompressed. */
  pack(message: Uint8Array): Uint8Array {
    return this.#needsPacking(message) ? pack({ kind: 'pack', message }, this.options) : message;
  }

  /**
   * Returns a job that does the work of pack(), if compressing the message here would block the event loop for too
   * long. Run the job elsewhere, and pass the compressed message to wrapPacked().
   */
  packJob(message: Uint8Array): PackJob | undefined {
    return this.#needsPacking(message) && message.length > LARGE_BYTES ? { kind: 'pack', message } : undefined;
  }

  /**
   * True when a message is to be compressed with LZW. A delta push-pull is not: its rows are packed already, so LZW
   * would make it longer.
   */
  #needsPacking(message: Uint8Array): boolean {
    return this.options.compression && message[0] !== MESSAGE.sync;
  }

  /** The last step of wrap(), for a message that pack() has returned. */
  wrapPacked(inner: Uint8Array, initiator: boolean): Uint8Array {
    return atOnce(this.wrapInTurns(inner, initiator));
  }

  /** Like wrapPacked(), but as a generator that pauses, so that a long message does not block the event loop. */
  *wrapInTurns(inner: Uint8Array, initiator: boolean): SlicedTask<Uint8Array> {
    const { keyring, verifyOutgoing, protocolVersion, nonces, label } = this.options;
    const header = initiator ? this.#labelHeader : NONE;
    const key = verifyOutgoing ? keyring?.primary : undefined;
    if (!key && header.length === 0) return inner;
    if (!key) {
      const labelled = allocUnsafe(header.length + inner.length);
      labelled.set(header);
      yield* inPieces(inner, (piece, at) => labelled.set(piece, header.length + at));
      return labelled;
    }
    const version = encryptionVersion(protocolVersion);
    const length = encryptedBytes(version, inner.length);
    const out = allocUnsafe(header.length + FRAME_HEADER_BYTES + length);
    out.set(header);
    const frameAt = header.length;
    out[frameAt] = MESSAGE.encrypt;
    new DataView(out.buffer).setUint32(frameAt + 1, length);
    const bodyAt = frameAt + FRAME_HEADER_BYTES;
    const aad = concatBytes([out.subarray(frameAt, bodyAt), label]);
    yield* encryptInTurns(out, bodyAt, key, version, nonces, inner, aad);
    return out;
  }

  /**
   * Creates a reader for one incoming message. `acceptor` is true on the side that accepted the stream. That side
   * expects the label header, and replies to some errors with an error message.
   */
  reader(acceptor: boolean, limits: StreamLimits = STREAM_LIMITS): StreamReader {
    return new StreamReader(this, acceptor, limits);
  }
}

/** A complete message: type byte and body, without its outer layers. */
export interface StreamMessage {
  readonly kind: 'message';
  readonly message: Uint8Array;
}

/**
 * The stream is unusable: write `answer`, then close it. `answer` is empty where memberlist closes without an
 * answer (§7.4).
 */
export interface StreamError {
  readonly kind: 'error';
  readonly code: RejectCode;
  /** The error text for the log. It equals memberlist's text where memberlist has one. */
  readonly text: string;
  readonly answer: Uint8Array;
}

export type StreamResult = StreamMessage | StreamError;

interface EncryptedFrame {
  readonly pieces: Pieces;
  readonly keys: readonly Uint8Array[];
  readonly aad: Uint8Array;
}

const PHASE = { label: 0, type: 1, frame: 2, compressed: 3, body: 4 } as const;

/**
 * Reads one message from a stream, in chunks of any size. It uses no sockets and no clock: the driver pushes the
 * received bytes, and closes the stream at its deadline. The memory that the reader touches is bounded both by its
 * StreamLimits and by twice the bytes received. The work grows linearly with the bytes. Never throws.
 *
 * Unlike memberlist, hearsay validates version 0 padding (1 to 16, within the message), checks `UserStateLen` before it
 * reads the nodes, and accepts only the types of a stream's direction. A peer that follows memberlist notices none of
 * this.
 */
export class StreamReader {
  readonly #streamEnvelope: StreamEnvelope;
  readonly #acceptor: boolean;
  /** The keys at the start of the stream. One of them may be removed while the message is on its way. */
  readonly #firstKeys: readonly Uint8Array[];
  readonly #limits: StreamLimits;
  #phase: number;
  #bytes = NONE;
  #end = 0;
  /** The offset at which the current layer of wrapping starts. */
  #at = 0;
  #scan: BodyScan | undefined;
  /** The encrypted frame that is arriving. */
  #frame: EncryptedFrame | undefined;
  #mayDefer = false;
  #deferred: OpenJob | undefined;
  #result: StreamResult | undefined;

  constructor(streamEnvelope: StreamEnvelope, acceptor: boolean, limits: StreamLimits = STREAM_LIMITS) {
    this.#streamEnvelope = streamEnvelope;
    this.#acceptor = acceptor;
    this.#firstKeys = this.#streamEnvelope.options.keyring?.keys ?? [];
    this.#limits = limits;
    this.#phase = acceptor ? PHASE.label : PHASE.type;
  }

  /**
   * Adds the next bytes (they are copied). Once there is a result, every call returns it, and further bytes
   * are ignored.
   */
  push(chunk: Uint8Array): 'more' | StreamResult {
    this.#mayDefer = false;
    return this.#push(chunk) as 'more' | StreamResult;
  }

  /**
   * Like push(), but returns a job for a complete message that takes long to open. Run the job elsewhere,
   * then call finishJob(). Until then `isDeferred` is true, further bytes are ignored, and finish() must not
   * be called.
   */
  pushOrDefer(chunk: Uint8Array): 'more' | StreamResult | OpenJob {
    if (this.#deferred) return 'more';
    this.#mayDefer = true;
    return this.#push(chunk);
  }

  /** Completes the read with the outcome of the job that pushOrDefer() returned. */
  finishJob(outcome: OpenOutcome): StreamResult {
    this.#deferred = undefined;
    this.#result ??= this.#outcome(outcome);
    return this.#result;
  }

  /** Bytes of memory that the unfinished message uses. */
  get heldBytes(): number {
    const { data, envelope } = this.#deferred ?? {};
    // Buffer capacity that was never written needs no physical memory. Still count a share of it, because it uses
    // address space.
    const { length } = this.#bytes;
    const held = Math.min(length, Math.max(2 * this.#end, Math.floor(length / UNWRITTEN_SHARE)));
    return held + (this.#frame?.pieces.takenBytes ?? 0) + (envelope?.length ?? data?.length ?? 0);
  }

  /** True while a job from pushOrDefer() is running. */
  get isDeferred(): boolean {
    return this.#deferred !== undefined;
  }

  #push(chunk: Uint8Array): 'more' | StreamResult | OpenJob {
    if (this.#result) return this.#result;
    if (!this.#frame) this.#append(chunk);
    const result = this.#frame ? this.#collect(this.#frame, chunk) : this.#read();
    if (result === 'more') return result;
    this.#bytes = NONE;
    this.#frame = undefined;
    if (result.kind === 'open') this.#deferred = result;
    else this.#result = result;
    return result;
  }

  /** Call it when the other side has closed. Returns the message if it is complete, else an error. */
  finish(): StreamResult {
    this.#result ??= this.#fail(
      this.#end === 0 ? REJECT.empty : REJECT.truncated,
      this.#end === 0 ? 'stream closed without a message' : 'stream closed before the message was complete',
      false,
    );
    this.#bytes = NONE;
    return this.#result;
  }

  #append(chunk: Uint8Array): void {
    const need = this.#end + chunk.length;
    if (need > this.#bytes.length) {
      // The buffer normally doubles. Once the message is long, grow it straight to the largest size that the message
      // can reach (`scan.endMax`), so that the bytes are never copied again.
      const scan = this.#end > COPIED_BYTES_MAX / 2 ? this.#scan : undefined;
      const capacity = scan ? scan.endMax + CHUNK_BYTES : 2 * this.#bytes.length;
      const larger = allocUnsafe(Math.max(need, capacity, 512));
      larger.set(this.#bytes.subarray(0, this.#end));
      this.#bytes = larger;
    }
    this.#bytes.set(chunk, this.#end);
    this.#end = need;
  }

  #read(): 'more' | StreamResult | OpenJob {
    if (this.#phase === PHASE.label) {
      const error = this.#readLabel();
      if (error) return error;
    }
    if (this.#phase === PHASE.type) {
      const error = this.#readType();
      if (error) return error;
    }
    if (this.#phase === PHASE.frame) return this.#readFrame();
    return this.#phase === PHASE.compressed || this.#phase === PHASE.body ? this.#readOn() : 'more';
  }

  /** Reads the label header. If it is malformed or not ours, returns an error for which no reply is sent. */
  #readLabel(): StreamError | undefined {
    if (this.#end === 0) return undefined;
    const seen = this.#bytes.subarray(0, this.#end);
    if (seen[0] === MESSAGE.label && seen[1] !== 0 && (this.#end < 2 || this.#end < 2 + (seen[1] as number)))
      return undefined;
    const at = checkLabel(seen, labelHeaderBytes(seen), this.#streamEnvelope.options);
    if (at < 0) {
      const malformed = at === -REJECT.labelMalformed;
      return this.#fail(-at, malformed ? 'label header cannot be read' : 'label is not ours', false);
    }
    this.#at = at;
    this.#phase = PHASE.type;
    return undefined;
  }

  #readType(): StreamError | undefined {
    if (this.#at >= this.#end) return undefined;
    const type = this.#bytes[this.#at] as number;
    const { keyring, verifyIncoming } = this.#streamEnvelope.options;
    const encryption = keyring !== undefined && keyring.size > 0;
    if (type === MESSAGE.encrypt) {
      if (!encryption) {
        return this.#fail(REJECT.decryptFailed, 'remote state is encrypted and encryption is not configured', true);
      }
      this.#phase = PHASE.frame;
      return undefined;
    }
    if (encryption && verifyIncoming) {
      return this.#fail(REJECT.notEncrypted, 'encryption is configured but remote state is not encrypted', true);
    }
    if (type !== MESSAGE.compress && !isStreamType(type, this.#acceptor)) return this.#unknown(type);
    this.#phase = type === MESSAGE.compress ? PHASE.compressed : PHASE.body;
    this.#scan = new BodyScan(type, this.#at + 1, this.#limits, this.#streamEnvelope.options.skipStructs);
    return undefined;
  }

  #readFrame(): 'more' | StreamResult | OpenJob {
    const bodyAt = this.#at + FRAME_HEADER_BYTES;
    if (this.#end < bodyAt) return 'more';
    const view = new DataView(this.#bytes.buffer, this.#bytes.byteOffset);
    const length = view.getUint32(this.#at + 1);
    if (length > this.#limits.frameBytes) {
      return this.#fail(REJECT.oversized, `remote node state is larger than limit (${length})`, true);
    }
    const { keyring, label } = this.#streamEnvelope.options;
    const aad = concatBytes([this.#bytes.subarray(this.#at, bodyAt), label]);
    this.#frame = {
      pieces: new Pieces(length),
      keys: [...new Set([...(keyring?.keys ?? []), ...this.#firstKeys])],
      aad,
    };
    const rest = this.#bytes.subarray(bodyAt, this.#end);
    this.#bytes = NONE;
    return this.#collect(this.#frame, rest);
  }

  #collect({ pieces, keys, aad }: EncryptedFrame, chunk: Uint8Array): 'more' | StreamResult | OpenJob {
    pieces.add(chunk);
    if (!pieces.isComplete) return 'more';
    const { parts, length } = pieces;
    return this.#open({ ...this.#job(NONE), envelope: { parts, length, keys, aad } });
  }

  /** Continues to read an unencrypted message. Returns 'more' until `#scan` has found the message's end. */
  #readOn(): 'more' | StreamResult | OpenJob {
    const end = (this.#scan as BodyScan).advance(this.#bytes, this.#end);
    if (end === 0) return 'more';
    const compressed = this.#phase === PHASE.compressed;
    if (end < 0) return this.#fail(-end, compressed ? 'compressed message cannot be read' : BODY_TEXT, compressed);
    if (compressed) {
      const job = unwrap(this.#job(NONE), this.#bytes, this.#at + 1, end);
      return 'kind' in job ? this.#open(job) : this.#outcome(job);
    }
    return { kind: 'message', message: this.#bytes.subarray(this.#at, end) };
  }

  #job(data: Uint8Array): OpenJob {
    return { kind: 'open', data, isCompressed: false, acceptor: this.#acceptor, limits: this.#limits };
  }

  #open(job: OpenJob): StreamResult | OpenJob {
    if (!this.#mayDefer) return this.#outcome(open(job, this.#streamEnvelope.options));
    const outcome = openIfSmall(job, this.#streamEnvelope.options);
    return outcome ? this.#outcome(outcome) : job;
  }

  #outcome(outcome: OpenOutcome): StreamResult {
    if ('message' in outcome) return { kind: 'message', message: outcome.message };
    return this.#fail(outcome.code, outcome.text, outcome.answered);
  }

  #unknown(type: number): StreamError {
    const { code, text, answered } = unknownType(type);
    return this.#fail(code, text, answered);
  }

  #fail(code: number, text: string, answered: boolean): StreamError {
    const answer = answered && this.#acceptor ? this.#streamEnvelope.wrap(errorMessage(text), false) : NONE;
    return { kind: 'error', code: code as RejectCode, text, answer };
  }
}

/** An error message (type 13) with this text. */
export function errorMessage(text: string): Uint8Array {
  const bytes = bytesOf(text);
  const out = new Uint8Array(bytes.length + 16);
  return out.subarray(0, encodeError(out, 0, bytes));
}
