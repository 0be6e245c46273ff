import type { HeartbeatKeeper } from '../protocol/base/heartbeat-keeper.ts';
import type { Address } from '../util/address.ts';
import type { RawPacket } from '../util/raw-packet.ts';

/** Longest packet that a board takes. Heartbeats of members with longer names reach the engine. */
const PACKET_BYTES_MAX = 232;
/** The packet that a member expects, after some numbers. One row has few cache lines. */
const ROW = { length: 0, fromIp: 4, fromPort: 8, patienceMs: 12, heardMs: 16, packet: 24, stride: 256 } as const;
/** Most silences that one call of tend() reports, and by how much their lengths may differ, ms. */
const SILENCES_MAX = 8;
const SAME_AGE_MS = 50;
/** A longer pause between two calls means that the machine is behind. Then a call reports more. */
const USUAL_PAUSE_MS = 10;
const NEVER = Number.POSITIVE_INFINITY;

/** What tend() asks for. */
export interface HeartbeatWork {
  send(row: number, to: Address, packet: Uint8Array): void;
  /** Call GossipEngine.handleSilence() for the member of this row. */
  onSilence(row: number, dueMs: number): void;
}

/**
 * Keeps the heartbeats of many members. In a process with thousands of engines none is in the processor's
 * cache when its turn comes, and that costs more than the work. A heartbeat needs only some bytes of this
 * board.
 */
export class HeartbeatBoard {
  readonly #bytes: Uint8Array;
  readonly #i32: Int32Array;
  readonly #f64: Float64Array;
  /** By row: when the next heartbeat has to be sent, and when a heartbeat must have come. */
  readonly #sendMs: Float64Array;
  readonly #dueMs: Float64Array;
  readonly #everyMs: Float64Array;
  readonly #sent: Float64Array;
  readonly #taken: Float64Array;
  /** When tend() was last called, and how far the machine was behind lately. Heartbeats may be as late. */
  #tendedMs = NEVER;
  #lagMs = 0;
  readonly #packets: Uint8Array[] = [];
  readonly #receivers: Address[] = [];

  constructor(rows: number) {
    this.#bytes = new Uint8Array(rows * ROW.stride);
    this.#i32 = new Int32Array(this.#bytes.buffer);
    this.#f64 = new Float64Array(this.#bytes.buffer);
    this.#sendMs = new Float64Array(rows).fill(NEVER);
    this.#dueMs = new Float64Array(rows).fill(NEVER);
    this.#everyMs = new Float64Array(rows);
    this.#sent = new Float64Array(rows);
    this.#taken = new Float64Array(rows);
  }

  /** The keeper for the engine of a row. Call this once per engine. */
  keeper(row: number): HeartbeatKeeper {
    this.stop(row);
    this.#sent[row] = 0;
    this.#taken[row] = 0;
    return new HeartbeatBoard.#Keeper(this, row);
  }

  /** A class, because V8 keeps an object literal with getters as a slow table. */
  static readonly #Keeper = class implements HeartbeatKeeper {
    readonly #board: HeartbeatBoard;
    readonly #row: number;

    constructor(board: HeartbeatBoard, row: number) {
      this.#board = board;
      this.#row = row;
    }
    send(packet: Uint8Array, to: Address, firstMs: number | undefined, everyMs: number): void {
      this.#board.#packets[this.#row] = packet;
      this.#board.#receivers[this.#row] = to;
      this.#board.#everyMs[this.#row] = everyMs;
      if (firstMs !== undefined) this.#board.#sendMs[this.#row] = firstMs;
    }
    rest(): void {
      this.#board.#sendMs[this.#row] = NEVER;
    }
    listen(packet: Uint8Array, { ip, port }: Address, nowMs: number, timeoutMs: number): void {
      if (packet.length > PACKET_BYTES_MAX || ip.length !== 4) return;
      const board = this.#board;
      const at = this.#row * ROW.stride;
      board.#bytes.set(packet, at + ROW.packet);
      board.#bytes.set(ip, at + ROW.fromIp);
      board.#i32[(at + ROW.fromPort) >>> 2] = port;
      board.#i32[(at + ROW.length) >>> 2] = packet.length;
      board.#i32[(at + ROW.patienceMs) >>> 2] = timeoutMs;
      board.#f64[(at + ROW.heardMs) >>> 3] = nowMs;
      board.#dueMs[this.#row] = nowMs + timeoutMs;
    }
    ignore(): void {
      this.#board.#dueMs[this.#row] = NEVER;
    }
    get isListening(): boolean {
      return this.#board.#dueMs[this.#row] !== NEVER;
    }
    get heardMs(): number {
      return this.#board.#f64[(this.#row * ROW.stride + ROW.heardMs) >>> 3] as number;
    }
    get sent(): number {
      return this.#board.#sent[this.#row] as number;
    }
    get taken(): number {
      return this.#board.#taken[this.#row] as number;
    }
  };

  /** Sends and takes nothing more for this row. */
  stop(row: number): void {
    this.#sendMs[row] = NEVER;
    this.#dueMs[row] = NEVER;
  }

  /** Sends nothing for this row until then. */
  pause(row: number, untilMs: number): void {
    this.#sendMs[row] = Math.max(this.#sendMs[row] as number, untilMs);
  }

  /** True when the member of this row expects this packet. Then there is nothing else to do for it. */
  take(row: number, nowMs: number, { fromIp, fromPort, bytes, offset, length }: RawPacket): boolean {
    if ((this.#dueMs[row] ?? NEVER) === NEVER) return false;
    const at = row * ROW.stride;
    const i32 = this.#i32;
    if (i32[(at + ROW.length) >>> 2] !== length || i32[(at + ROW.fromIp) >>> 2] !== fromIp) return false;
    if (i32[(at + ROW.fromPort) >>> 2] !== fromPort) return false;
    const expected = this.#bytes;
    for (let i = 0; i < length; i++) if (expected[at + ROW.packet + i] !== bytes[offset + i]) return false;
    this.#f64[(at + ROW.heardMs) >>> 3] = nowMs;
    this.#dueMs[row] = nowMs + (i32[(at + ROW.patienceMs) >>> 2] as number);
    this.#taken[row] = (this.#taken[row] as number) + 1;
    return true;
  }

  /**
   * Does what is due. Call this every few ms, and after the packets that have arrived.
   *
   * When the machine falls behind, thousands of heartbeats are late at once. To probe all their senders would
   * make more heartbeats late, without an end. So a call reports only the longest silences: those of the
   * dead.
   */
  tend(nowMs: number, work: HeartbeatWork): void {
    const { length } = this.#sendMs;
    let oldestMs = NEVER;
    for (let row = 0; row < length; row++) {
      if ((this.#sendMs[row] as number) <= nowMs) this.#send(row, nowMs, work);
      if ((this.#dueMs[row] as number) < oldestMs) oldestMs = this.#dueMs[row] as number;
    }
    const pauseMs = Math.max(0, nowMs - this.#tendedMs);
    this.#tendedMs = nowMs;
    this.#lagMs = Math.max(0, pauseMs - USUAL_PAUSE_MS, this.#lagMs - pauseMs / 2);
    const untilMs = Math.min(nowMs - this.#lagMs, oldestMs + SAME_AGE_MS);
    if (oldestMs > untilMs) return;
    const mostSilences = SILENCES_MAX * Math.max(1, pauseMs / USUAL_PAUSE_MS);
    for (let row = 0, left = mostSilences; row < length && left > 0; row++) {
      const dueMs = this.#dueMs[row] as number;
      if (dueMs > untilMs) continue;
      left--;
      this.#dueMs[row] = NEVER;
      work.onSilence(row, dueMs);
    }
  }

  #send(row: number, nowMs: number, work: HeartbeatWork): void {
    const everyMs = this.#everyMs[row] as number;
    // Keep the rhythm, unless this is more than a heartbeat late.
    const nextMs = (this.#sendMs[row] as number) + everyMs;
    this.#sendMs[row] = nextMs > nowMs ? nextMs : nowMs + everyMs;
    this.#sent[row] = (this.#sent[row] as number) + 1;
    work.send(row, this.#receivers[row] as Address, this.#packets[row] as Uint8Array);
  }
}
