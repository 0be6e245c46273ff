import type { LayerPort, MemberRef } from '../../../core/protocol/layer.ts';
import { type Transfers, WANTED_MAX } from './digest.ts';
import type { Forwarder } from './forwarder.ts';
import { ALONE } from './interval.ts';
import { bootIdOf, encodeShort, idOf, KIND } from './message.ts';
import { type Gap, ORDER_MS, ORDERED_MAX, type OrderedReceiver } from './order.ts';
import { PARTS_MAX } from './windows.ts';

/** Shortest time between two requests for one gap, ms. A message that was merely reordered arrives within this time. */
const ROUND_MS = 25;

interface Repair {
  /** The member to ask for the missing messages: the last one that forwarded us a message from the same sender. */
  source: MemberRef;
  /**
   * The sequence number of the last missing message, as of our previous request. If it is unchanged at the next
   * request, the repair has made no progress, and `pauseMs` doubles.
   */
  before: number | undefined;
  pauseMs: number;
  dueMs: number;
}

/**
 * Requests the missing messages that hold up later ordered messages. This is needed because retransmissions and digests
 * do not repair every gap: nobody retransmits what was sent while this member was considered dead, and digests list
 * only the latest messages.
 */
export class GapRepair {
  readonly #port: LayerPort;
  readonly #ordered: OrderedReceiver;
  readonly #forwarders: ReadonlyMap<string, Forwarder>;
  readonly #transfers: Transfers;
  /** The running repairs, by the sender's boot id. */
  readonly #repairs = new Map<number, Repair>();
  dueMs = Number.POSITIVE_INFINITY;

  constructor(
    port: LayerPort,
    ordered: OrderedReceiver,
    forwarders: ReadonlyMap<string, Forwarder>,
    transfers: Transfers,
  ) {
    this.#port = port;
    this.#ordered = ordered;
    this.#forwarders = forwarders;
    this.#transfers = transfers;
  }

  /** Notes that an ordered message has arrived. */
  note(nowMs: number, id: string, source: MemberRef): void {
    if (!this.#ordered.hasWaiting || source.name === '') return;
    const repair = this.#repairs.get(bootIdOf(id)) ?? { before: undefined, pauseMs: 0, dueMs: nowMs + this.#roundMs };
    this.#repairs.set(bootIdOf(id), { ...repair, source });
    this.dueMs = Math.min(this.dueMs, nowMs + ROUND_MS);
  }

  tick(nowMs: number): void {
    if (nowMs < this.dueMs) return;
    const gaps = this.#ordered.gaps();
    for (const [bootId, repair] of this.#repairs) {
      const gap = gaps.get(bootId);
      if (gap === undefined) this.#repairs.delete(bootId);
      else if (nowMs >= repair.dueMs) this.#request(nowMs, bootId, gap, repair);
    }
    this.dueMs = this.#repairs.size > 0 ? nowMs + ROUND_MS : Number.POSITIVE_INFINITY;
  }

  get #roundMs(): number {
    return Math.max(ROUND_MS, this.#port.view.answerMs() ?? 0);
  }

  /**
   * Requests the missing messages of a gap, the latest first. Each message carries the age of its predecessor, so the
   * ages of missing messages can only be learned backwards.
   */
  #request(nowMs: number, bootId: number, { last, before, count, agoMs, skip }: Gap, repair: Repair): void {
    const missing: string[] = [];
    for (let i = 0; i < Math.min((before - last) >>> 0, ORDERED_MAX) && missing.length < WANTED_MAX; i++) {
      const id = idOf(bootId, before - i);
      if (!this.#forwarders.has(id)) missing.push(id);
    }
    // When only a few messages are missing and they travel on streams, they are more likely slow than lost.
    const mayBeSlow = missing.length <= PARTS_MAX && this.#transfers.mayBeUnderWay(nowMs, idOf(bootId, before));
    if (missing.length === 0 || (mayBeSlow && repair.before === undefined)) return;
    const sentMs = (this.#forwarders.get(idOf(bootId, count))?.startMs ?? nowMs) - agoMs;
    if (repair.before !== undefined && nowMs - sentMs > ORDER_MS) skip();
    else for (const id of missing) this.#port.send(repair.source, encodeShort(KIND.want, id, ALONE));
    repair.pauseMs = before === repair.before ? 2 * repair.pauseMs : this.#roundMs;
    repair.before = before;
    repair.dueMs = nowMs + repair.pauseMs;
  }
}
