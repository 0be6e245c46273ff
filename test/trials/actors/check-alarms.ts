import type { ActorEntry, Reminder } from './ledger.ts';

/** Without a fault, an alarm runs within this time, whatever other alarms do, ms. */
const LATE_MS = 1000;
/**
 * The grace period after the faults have healed, ms. An alarm that was set before then may have to wait for the next
 * poll of the store, so it does not count as due until this period ends.
 */
const POLL_MS = 2000;
/** The pause after a handler's first failure, ms. */
const RETRY_MS = 1000;

/** Follows the alarms of a run, and throws at the first violation. */
export function checkAlarms(ledger: readonly ActorEntry[]): void {
  /**
   * By call id: true when the call has set its alarm, false when it failed. Calls with an unknown outcome are omitted.
   */
  const outcomes = new Map<string, boolean>();
  let healedAt = 0;
  for (const entry of ledger) {
    if (entry.type === 'healed') healedAt = entry.at;
    if (entry.type === 'alarmSet' && entry.code !== 'ERR_OUTCOME_UNKNOWN') outcomes.set(entry.id, !entry.code);
    if (entry.type !== 'alarmAudit') continue;
    const stored = new Set(entry.reminders.map(({ id }) => id));
    for (const [id, isSet] of outcomes) {
      if (isSet && !stored.has(id)) throw new Error(`lost: alarm ${id} was acknowledged, and is not in the state`);
      if (!isSet && stored.has(id)) throw new Error(`refused: alarm ${id} is set, although its call changed nothing`);
    }
    for (const reminder of entry.reminders) checkRuns(reminder, healedAt, entry.now);
  }
}

function checkRuns({ id, setAt, at, failures, runs, isCancelled }: Reminder, healedAt: number, now: number): void {
  const [ranAt] = runs;
  const backoffMs = failures * RETRY_MS;
  if (runs.length > 1) throw new Error(`twice: alarm ${id} has changed the state ${runs.length} times`);
  if (isCancelled && ranAt !== undefined) throw new Error(`cancelled: alarm ${id} has run, although it was deleted`);
  if (ranAt !== undefined && ranAt < at + backoffMs)
    throw new Error(`early: alarm ${id} has run ${at + backoffMs - ranAt} ms before its time`);
  const dueAt = (setAt >= healedAt ? at : Math.max(at, healedAt + POLL_MS)) + backoffMs;
  const lateMs = (ranAt ?? now) - dueAt;
  if (isCancelled || lateMs <= LATE_MS) return;
  if (ranAt === undefined) throw new Error(`missed: alarm ${id} has not run ${lateMs} ms after its time`);
  throw new Error(`late: alarm ${id} has run ${lateMs} ms after its time`);
}
