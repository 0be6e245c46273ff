import { compareBytes } from '../../../core/util/bytes.ts';
import type { StateEntry } from '../reconcile/port.ts';
import { compareStamps, type Stamp } from './clock.ts';
import { baseTimeOf, decodeValue, expiryOf, KEY_SPACE, type RecordKey } from './record.ts';
import { KIND } from './record-table.ts';

/**
 * True when `a` replaces `b`. The later timestamp wins. Ties are broken by writer name, then sequence, then kind, then
 * the value's bytes. This order is total, so all stores choose the same record.
 */
export function supersedes(a: StateEntry, b: StateEntry): boolean {
  if (a.timeMs !== b.timeMs) return a.timeMs > b.timeMs;
  if (a.counter !== b.counter) return a.counter > b.counter;
  if (a.writer !== b.writer) return a.writer > b.writer;
  if (a.sequence !== b.sequence) return a.sequence > b.sequence;
  if (a.kind !== b.kind) return a.kind > b.kind;
  return compareBytes(a.value, b.value) > 0;
}

/** True for a tombstone, and for a value that has expired by this time. */
export function hasEnded({ kind, value }: StateEntry, wallMs: number): boolean {
  const expiresMs = expiryOf(value);
  return kind === KIND.tombstone || (expiresMs > 0 && expiresMs <= wallMs);
}

/**
 * True for a record that only a wrong clock can have made. `limitMs` is the latest acceptable time, a little in the
 * future. Either the record's stamp is after it, or the record is a tombstone with an expiry time after it.
 */
export function isAhead({ timeMs, kind, value }: StateEntry, limitMs: number): boolean {
  return timeMs > limitMs || (kind === KIND.tombstone && expiryOf(value) > limitMs);
}

/**
 * True when the new record `entry` replaces the stored record `held`. Normally supersedes() decides. But if only one of
 * the two is stamped after `limitMs` (see isAhead()), that one loses. The stored record can have such a stamp because
 * this machine's clock was ahead.
 */
export function replaces(entry: StateEntry, held: StateEntry, limitMs: number): boolean {
  const isHeldAhead = isAhead(held, limitMs);
  return isHeldAhead === isAhead(entry, limitMs) ? supersedes(entry, held) : isHeldAhead;
}

/**
 * The latest stamp that the writer of a record had seen for its key. Normally that is the record's own stamp. If the
 * writer's time went back, it is the later stamp of the version that the record replaced (`base`).
 */
export function latestSeen({ timeMs, counter, value }: StateEntry): Stamp {
  const base = baseTimeOf(value) < timeMs ? undefined : decodeValue(value)?.base;
  return base && compareStamps(base, { timeMs, counter }) > 0 ? base : { timeMs, counter };
}

/** True when two nodes have written a shared key, and the winning node had not seen the losing write. */
export function isConflict(winner: StateEntry, loser: StateEntry, { space }: RecordKey): boolean {
  // Two deletions do not conflict.
  if (space !== KEY_SPACE.shared || (winner.kind === KIND.tombstone && loser.kind === KIND.tombstone)) return false;
  if (winner.writer === loser.writer) return false;
  const base = decodeValue(winner.value)?.base;
  return base === undefined || compareStamps(base, loser) < 0;
}
