import { type Address, sameEndpoint } from '../../util/address.ts';
import { LEAP_MAX, MESSAGE, STATUS } from '../../wire/constants.ts';
import type { Dissemination } from '../gossip/dissemination.ts';
import type { Context } from '../table/context.ts';
import type { RecordView } from '../table/record-view.ts';

export const INCARNATION_MAX = 0xffffffff;

export interface NameConflictWatcher {
  /** Another member lists our name at the address `other`, with this incarnation, STATUS and start (or 0). */
  onOwnName(nowMs: number, other: Address, incarnation: number, status: number, startedMs: number): void;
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

  /**
   * True when `record`, an entry about our name in a peer's push/pull state, has this status and an address that is not
   * ours.
   */
  isOfOtherProcess(record: RecordView | undefined, status: number): record is RecordView {
    if (record === undefined || record.kind !== MESSAGE.pushPull || record.status !== status) return false;
    const { config, self } = this.#context;
    // The address may be missing: a delta exchange omits it for members that are not alive.
    return record.addrLength > 0 && !sameEndpoint(record.address(config.address.port), self.address);
  }

  /** Called when another member reports our name as alive at another address. */
  onContested(record: RecordView, slot: number, urgency: number): void {
    // Forward the record instead of refuting it, until it is clear which of the two processes owns our name. A
    // refutation would be reported as a name conflict by every member that lists the other address.
    this.#updates.forwardAlive(record, slot, this.#incarnationIn(record), urgency);
    this.report(record, STATUS.alive);
  }

  report(record: RecordView, status: number): void {
    const other = record.address(this.#context.config.address.port);
    const incarnation = this.#incarnationIn(record);
    const { startedMs } = record;
    this.#reports.push((nowMs) => this.watcher?.onOwnName(nowMs, other, incarnation, status, startedMs));
  }

  /** Runs the queued calls to `watcher`. Call this after all membership changes have been applied. */
  flush(nowMs: number): void {
    if (this.#reports.length > 0) for (const report of this.#reports.splice(0)) report(nowMs);
  }

  /**
   * The incarnation that `record` gives for our name, capped at LEAP_MAX above our own. The cap, which the member table
   * also applies, keeps a forged update from raising our incarnation to the maximum.
   */
  #incarnationIn(record: RecordView): number {
    const { members } = this.#context;
    return Math.min(record.number, members.incarnation(members.selfSlot) + LEAP_MAX, INCARNATION_MAX);
  }
}
