import { CHANGE_KIND } from '../../kernels/contract.ts';
import { STATUS } from '../../wire/constants.ts';
import type { Dissemination } from '../gossip/dissemination.ts';
import { URGENCY, type UrgentPath } from '../gossip/urgent-path.ts';
import type { Context } from '../table/context.ts';
import { JournalEntry, journalEnd, takeUnread } from '../table/journal.ts';
import type { SuspicionTimers } from './detector-port.ts';
import { isGone, isRefutation, type MemberEvents } from './member-events.ts';
import type { TableWatcher } from './membership.ts';

/** A scratch object that all engines of a thread share. It is valid only during one call. */
const entry = new JournalEntry();

interface FastMergedParts {
  readonly context: Context;
  readonly updates: Dissemination;
  readonly urgent: UrgentPath;
  readonly events: MemberEvents;
  readonly suspicions: SuspicionTimers;
  readonly watcher: TableWatcher;
}

/**
 * On the fast path, the member table merges simple updates without the engine, and notes the changes in its journal
 * (protocol §24.12). This class acts on those changes afterwards.
 *
 * Membership cannot do that, because it works from the received records, which no longer exist by then. The fast path
 * takes only updates that need no decision, so this class merely reports and forwards them.
 */
export class FastMergedChanges {
  readonly #parts: FastMergedParts;

  constructor(parts: FastMergedParts) {
    this.#parts = parts;
  }

  /** Handles the unread changes in the member table's journal. Returns false when there were none. */
  apply(nowMs: number): boolean {
    const { context, watcher } = this.#parts;
    const { table } = context.kernels;
    const unread = takeUnread(table);
    if (unread === 0) return false;
    const end = journalEnd(table);
    for (let n = end - unread; n < end; n++) {
      context.scope.onMemberChange(entry.of(table, n).slot);
      if (entry.kind === CHANGE_KIND.dead) this.#onGone(nowMs);
      else this.#onAlive(nowMs);
    }
    context.config.memberLog?.copy();
    watcher.afterChanges(Math.min(nowMs, entry.timeMs));
    return true;
  }

  /**
   * Handles the death or leave of a member that is neither our ring neighbour nor the leader of our member group (see
   * SliceLeaders). It avoids reading the member's row, because with thousands of engines that read would be a cache
   * miss.
   */
  #onGone(nowMs: number): void {
    const { context, events, updates } = this.#parts;
    const { joinBurst, members, suspicionLog } = context;
    joinBurst.onGone(nowMs, entry.slot);
    updates.forwardEntry(entry, URGENCY.gonePassedOn);
    if (entry.status === STATUS.dead)
      suspicionLog.failed(entry.timeMs, members.textOf(entry.nameId), members.textOf(entry.accuser));
    events.onGone(entry, entry.evidence);
  }

  #onAlive(nowMs: number): void {
    const { events, suspicions, updates, urgent, watcher } = this.#parts;
    const { flags, prevStatus, slot } = entry;
    const urgency = isGone(prevStatus) ? URGENCY.joinPassedOn : URGENCY.passedOn;
    updates.forwardEntry(entry, urgent.covers(slot) ? urgency : URGENCY.none);
    if (isRefutation(flags)) suspicions.onRefutation(nowMs, prevStatus);
    events.onAlive(entry);
    watcher.onChange(nowMs, slot);
  }
}
