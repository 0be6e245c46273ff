import { ByteReader } from '../../../core/util/byte-reader.ts';
import { ByteWriter } from '../../../core/util/byte-writer.ts';
import { bootIdOf, countOf, ID_BYTES, idOf, KIND, REPORT_MS } from '../broadcast/message.ts';

/**
 * A check lists messages that its receiver may lack. It begins like the tree's ack of a message that does not exist:
 *
 *   1 u8 | serial u8 | 8 zero bytes | for each message: boot id u32 | counter u32 | age in ms u16
 */
const HEADER_BYTES = 2 + ID_BYTES;
const ENTRY_BYTES = ID_BYTES + 2;
/** The oldest message with which a check begins, ms. */
export const CHECKED_MS_MAX = 25_000;
/** The most messages in one packet. */
export const CHECKED_MAX = 112;
/** Enough for two messages of each member. In a larger cluster, each return is a gap (cluster/runtime/absences.ts). */
export const LISTED_MAX = 1024;
const PENDING_MAX = 4096;

export const isCheck = (body: Uint8Array): boolean => body.length > HEADER_BYTES && body[0] === KIND.ack;

/** The messages that one member may lack. They are sent a packet at a time. */
export class Check {
  /** For each id, a time at which that message had been sent. */
  readonly #messages = new Map<string, number>();
  /** The same for the latest message for which there was no room. */
  #unlistedMs = Number.NEGATIVE_INFINITY;
  #sent: string[] = [];

  add(id: string, atMs: number): void {
    if (this.#messages.size < LISTED_MAX || this.#messages.has(id)) this.#messages.set(id, atMs);
    else if (atMs > this.#unlistedMs) {
      // An id that no member has stands for the unlisted messages.
      this.#messages.delete(idOf(0, this.#unlistedMs));
      this.#messages.set(idOf(0, atMs), atMs);
      this.#unlistedMs = atMs;
    }
  }

  /** Call this before the first packet. Later it would change what a late ack confirms. */
  dropOld(nowMs: number): void {
    for (const [id, atMs] of this.#messages) if (nowMs - atMs > CHECKED_MS_MAX) this.#messages.delete(id);
  }

  /** Returns the next packet, or undefined when no message is left. */
  encode(nowMs: number, serial: number): Uint8Array | undefined {
    const entries = [...this.#messages].slice(0, CHECKED_MAX);
    this.#sent = entries.map(([id]) => id);
    if (entries.length === 0) return undefined;
    const out = new ByteWriter(HEADER_BYTES + entries.length * ENTRY_BYTES).u8(KIND.ack).u8(serial).u32(0).u32(0);
    for (const [id, atMs] of entries) {
      const ageMs = Math.min(0xffff, Math.floor(nowMs - atMs));
      out.u32(bootIdOf(id)).u32(countOf(id)).u16(ageMs);
    }
    return out.finish();
  }

  /** Call this when the last packet has arrived. */
  advance(): void {
    for (const id of this.#sent.splice(0)) this.#messages.delete(id);
  }
}

/** The gap that a check has found. A program needs it only if it has had none in the last `ageMs`. */
export interface Miss {
  readonly type: 'gap';
  readonly reason: 'partition';
  readonly ageMs: number;
}

export const isMiss = (event: { readonly type: string }): event is Miss => event.type === 'gap' && 'ageMs' in event;

export interface HistoryChecksPort {
  /** See BroadcastHistory.covers(). */
  covers(id: string): boolean;
  report(miss: Miss): void;
}

/** Finds out whether this member has missed one of the messages in the checks that it gets. */
export class HistoryChecks {
  readonly #port: HistoryChecksPort;
  /** The messages that we lack, in the order in which they are due. Until then, a repair may still bring them. */
  readonly #pending = new Map<string, { atMs: number; readonly dueMs: number }>();
  dueMs = Number.POSITIVE_INFINITY;

  constructor(port: HistoryChecksPort) {
    this.#port = port;
  }

  /** Returns false when the check is malformed. */
  receive(nowMs: number, body: Uint8Array): boolean {
    const input = new ByteReader(body.subarray(HEADER_BYTES));
    if (input.left % ENTRY_BYTES !== 0 || input.left > CHECKED_MAX * ENTRY_BYTES) return false;
    while (input.left > 0) {
      const [id, atMs] = [idOf(input.u32(), input.u32()), nowMs - input.u16()];
      const known = this.#pending.get(id);
      if (known) known.atMs = Math.min(known.atMs, atMs);
      else if (!this.#port.covers(id)) {
        this.#pending.set(id, { atMs, dueMs: nowMs + REPORT_MS });
        this.dueMs = Math.min(this.dueMs, nowMs + REPORT_MS);
      }
    }
    if (this.#pending.size > PENDING_MAX) this.#settle(nowMs, Number.POSITIVE_INFINITY);
    return true;
  }

  tick(nowMs: number): void {
    if (nowMs >= this.dueMs) this.#settle(nowMs, nowMs);
  }

  #settle(nowMs: number, untilMs: number): void {
    let ageMs = Number.POSITIVE_INFINITY;
    for (const [id, { atMs, dueMs }] of this.#pending) {
      if (dueMs > untilMs) break;
      this.#pending.delete(id);
      if (!this.#port.covers(id)) ageMs = Math.min(ageMs, nowMs - atMs);
    }
    this.dueMs = this.#pending.values().next().value?.dueMs ?? Number.POSITIVE_INFINITY;
    if (Number.isFinite(ageMs)) this.#port.report({ type: 'gap', reason: 'partition', ageMs });
  }
}
