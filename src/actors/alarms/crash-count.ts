// The number of crashes in a row that have cut an alarm's attempts short. It must survive the crash, but `failures`
// would show it to the handlers of innocent alarms, and programs' own stores would drop a new field. So it selects the
// milliseconds of the retry's `dueAt`, which are otherwise jitter. To every release, the result is an ordinary due time.
//
// A time that an earlier release has chosen can look like a count. That alarm then merely waits for its turn among the
// suspects.
import type { StoredAlarm } from '../store.ts';

/** A count of n is a `dueAt` with the remainder n * STEP_MS when divided by CYCLE_MS. A prime step avoids round times. */
const CYCLE_MS = 256;
const STEP_MS = 31;
const COUNT_MAX = Math.floor(CYCLE_MS / STEP_MS);

export function crashesOf({ at, dueAt }: StoredAlarm): number {
  const count = (dueAt % CYCLE_MS) / STEP_MS;
  return dueAt > at && Number.isInteger(count) ? count : 0;
}

/** Moves `dueAt` to a time that stands for `crashes`: back by at most 1 ms for none, and otherwise forward. */
export function withCrashes(alarm: StoredAlarm, crashes: number): StoredAlarm {
  const { dueAt } = alarm;
  if (crashes === 0) return crashesOf(alarm) === 0 ? alarm : { ...alarm, dueAt: dueAt - 1 };
  const remainder = Math.min(crashes, COUNT_MAX) * STEP_MS;
  return { ...alarm, dueAt: Math.ceil((dueAt - remainder) / CYCLE_MS) * CYCLE_MS + remainder };
}
