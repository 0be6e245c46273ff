import { type Address, sameEndpoint } from '../../util/address.ts';
import { LEAP_MAX, MESSAGE, STATUS } from '../../wire/constants.ts';
import type { Dissemination } from '../gossip/dissemination.ts';
import type { Context } from '../table/context.ts';
import type { RecordView } from '../table/record-view.ts';

export const INCARNATION_MAX = 0xffffffff;

export interface NameConflictWatcher {
  /** Another member lists our name at the address `other`, with this incarnation and STATUS. */
  onOwnName(nowMs: number, other: Address, incarnation: number, status: number): void;
  /** A living member is reported at another address, with a higher incarnation. */
  onMoved(nowMs: number, slot: number, other: Address): void;
}

/** Handles records that have the name of a known member, but a different address. */
export class NameConflicts {
  watcher: NameConflictWatcher | undefined;
  readonly #context: Context;
  readonly #updates: Dissemination;
  /**
   * Pending calls to `watcher`. They run only after all changes are applied, because they can cause further changes.
   */
  readonly #reports: ((nowMs: number) => void)[] = [];

  constructor(context: Context, updates: Dissemination) {
    this.#context = context;
    this.#updates = updates;
  }

  /** Called when the table has refused an alive record, because the member is known to live at another address. */
  onConflict(record: RecordView, slot: number, urgency: number): void {
    const { config, emit, members } = this.#context;
    if (members.isSelf(slot)) {
      this.onContested(record, slot, urgency);
      return;
    }
    const other = record.address(config.address.port);
    emit({ type: 'conflict', member: members.info(slot), other });
    if (record.number > members.incarnation(slot)) this.#reports.push((now) => this.watcher?.onMoved(now, slot, other));
  }

  /** True when the record is an entry of a member's state that lists our name with this status at another address. */
  isOfOtherProcess(record: RecordView | undefined, status: number): record is RecordView {
    if (record === undefined || record.kind !== MESSAGE.pushPull || record.status !== status) return false;
    const { config, self } = this.#context;
    // A row of a delta exchange that is not alive has no address.
    return record.addrLength > 0 && !sameEndpoint(record.address(config.address.port), self.address);
  }

  /** Called when another member reports our name as alive at another address. */
  onContested(record: RecordView, slot: number, urgency: number): void {
    // Until it is clear which process owns our name, pass on this record about the other process instead of refuting
    // it. Every member that lists the other address would treat our refutation as a conflict.
    this.#updates.relayAlive(record, slot, this.#incarnationIn(record), urgency);
    this.report(record, STATUS.alive);
  }

  report(record: RecordView, status: number): void {
    const other = record.address(this.#context.config.address.port);
    const incarnation = this.#incarnationIn(record);
    this.#reports.push((nowMs) => this.watcher?.onOwnName(nowMs, other, incarnation, status));
  }

  /** Call this when all changes are applied. */
  flush(nowMs: number): void {
    if (this.#reports.length > 0) for (const report of this.#reports.splice(0)) report(nowMs);
  }

  /**
   * The incarnation that others know for our name. As in the member table, it is at most LEAP_MAX above ours, so that a
   * forged update cannot raise us to the largest incarnation.
   */
  #incarnationIn(record: RecordView): number {
    const { members } = this.#context;
    return Math.min(record.number, members.incarnation(members.selfSlot) + LEAP_MAX, INCARNATION_MAX);
  }
}
