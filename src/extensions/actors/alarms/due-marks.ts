// An alarm's count of crashes in a row is a mark in the milliseconds of its `dueAt` (docs/internals/shards.md has the
// format). `failures` would show it to the handlers of innocent alarms, and programs' own stores would drop a new field.
//
// The jitter of a retry that 0.5.0 has stored can look like a mark. That alarm merely waits for its turn as a suspect.
import type { StoredActor, StoredAlarm } from '../store.ts';

/** A count of n is a `dueAt` with the remainder n * STEP_MS when divided by CYCLE_MS. A prime step avoids round times. */
export const CYCLE_MS = 256;
const STEP_MS = 31;
const COUNT_MAX = Math.floor(CYCLE_MS / STEP_MS);
/** Release 0.6.0 has postponed a marked alarm by at least this. */
const PAUSE_MS = 1000;

/**
 * The number of an alarm's attempts in a row that have ended without a stored result, as in a crash. Undefined if the
 * retry is due at a whole second. No retry is written like that, so its store has dropped the milliseconds.
 */
export function crashesOf(alarm: StoredAlarm): number | undefined {
  return alarm.failures > 0 && alarm.dueAt % 1000 === 0 ? undefined : markOf(alarm);
}

function markOf({ at, dueAt }: StoredAlarm): number {
  const count = (dueAt % CYCLE_MS) / STEP_MS;
  return dueAt > at && Number.isInteger(count) ? count : 0;
}

/** Moves `dueAt` to a time that stands for `crashes`: back by at most 2 ms for none, otherwise by up to a cycle either way. */
export function withCrashes(alarm: StoredAlarm, crashes: number): StoredAlarm {
  const { dueAt } = alarm;
  if (crashes === 0) return crashesOf(alarm) === 0 ? alarm : withCrashes({ ...alarm, dueAt: dueAt - 1 }, 0);
  const remainder = Math.min(crashes, COUNT_MAX) * STEP_MS;
  const marked = Math.ceil((dueAt - remainder) / CYCLE_MS) * CYCLE_MS + remainder;
  return { ...alarm, dueAt: marked % 1000 === 0 ? marked - CYCLE_MS : marked };
}

/** Release 0.6.0 leaves `failures` at 0 in a crash unless the handler ran alone. Its mark is then the first failure. */
export function withMarkAsFailure(actor: StoredActor | undefined): StoredActor | undefined {
  const alarm = actor?.alarm;
  if (!alarm || alarm.failures > 0 || alarm.dueAt - alarm.at < PAUSE_MS || markOf(alarm) === 0) return actor;
  return { version: actor.version, json: actor.json, alarm: { at: alarm.at, failures: 1, dueAt: alarm.dueAt } };
}
