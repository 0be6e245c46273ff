import { CHANGE_KIND } from '../../kernels/contract.ts';
import { JOURNAL } from '../../kernels/layout.ts';
import { EVIDENCE } from '../../wire/constants.ts';
import type { Dissemination } from '../gossip/dissemination.ts';
import { URGENCY, type UrgentPath } from '../gossip/urgent-path.ts';
import type { Context } from '../table/context.ts';
import { JournalEntry, journalEnd, takeUnread } from '../table/journal.ts';
import type { SuspicionTimers } from './detector-port.ts';
import { isGone, isRefutation, type MemberEvents } from './member-events.ts';
import type { TableWatcher } from './membership.ts';

/** Scratch objects that all engines of a thread share. They are valid only during one call. */
const entry = new JournalEntry();
const runSlots = new Int32Array(JOURNAL.entries);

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
    for (let n = end - unread; n < end; ) {
      const deaths = this.#onDeaths(nowMs, n, end);
      n += deaths;
      if (deaths > 0) continue;
      context.scope.onMemberChange(entry.of(table, n++).slot);
      if (entry.kind === CHANGE_KIND.dead) this.#onLeave(nowMs);
      else this.#onAlive(nowMs);
    }
    context.config.memberLog?.copy();
    watcher.afterChanges(Math.min(nowMs, entry.timeMs));
    return true;
  }

  /**
   * Handles the consecutive deaths at the start of the entries [first, end) in one step, and returns their number. None
   * is about our ring neighbour or our slice leader. It avoids reading the members' rows, because with thousands of
   * engines each read would be a cache miss.
   */
  #onDeaths(nowMs: number, first: number, end: number): number {
    const { context, events, updates } = this.#parts;
    const { joinBurst, kernels, scope, stats, suspicionLog } = context;
    const { timeMs } = entry.of(kernels.table, first);
    let count = 0;
    while (first + count < end && entry.of(kernels.table, first + count).isDeath) {
      runSlots[count++] = entry.slot;
      joinBurst.onGone(nowMs, entry.slot);
      suspicionLog.failed(timeMs, entry.nameId, entry.accuser);
      if ((entry.evidence & EVIDENCE.crashed) !== 0) stats.membersCrashed++;
    }
    if (count === 0) return 0;
    const slots = runSlots.subarray(0, count);
    scope.onMemberChanges(slots);
    if (!updates.forwardDeaths(slots))
      for (let i = 0; i < count; i++) updates.forwardEntry(entry.of(kernels.table, first + i), URGENCY.gonePassedOn);
    events.onRun('dead', slots);
    return count;
  }

  #onLeave(nowMs: number): void {
    const { context, events, updates } = this.#parts;
    context.joinBurst.onGone(nowMs, entry.slot);
    updates.forwardEntry(entry, URGENCY.gonePassedOn);
    events.onGone(entry, entry.evidence);
  }

  #onAlive(nowMs: number): void {
    const { events, suspicions, updates, urgent, watcher } = this.#parts;
    const { prevStatus, slot } = entry;
    const urgency = isGone(prevStatus) ? URGENCY.joinPassedOn : URGENCY.passedOn;
    updates.forwardEntry(entry, urgent.covers(slot) ? urgency : URGENCY.none);
    if (isRefutation(entry)) suspicions.onRefutation(nowMs, prevStatus);
    events.onAlive(entry);
    watcher.onChange(nowMs, slot);
  }
}
