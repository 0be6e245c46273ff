import { CHANGE_FLAG, CHANGE_KIND } from '../../kernels/contract.ts';
import { DIRECT_MEMBERS } from '../base/math.ts';
import { RecentCount } from '../base/recent-count.ts';
import { LONG_AGO_MS, type Timers } from '../base/timers.ts';
import type { MassStartView } from '../built-in.ts';

/** In a mass start, a slice leader holds an announcement for at most this long, ms. */
export const START_HELD_MS = 1000;
/** The time that a leader needs to release a batch, ms: while there is CPU to spare, and at most. */
const RELEASE_MS = { usual: 1000, most: 20_000 } as const;
/** The work of a start grows with the square of the members. Up to this many, batches would cost more time than it. */
const MEMBERS_MIN = 200;
/** Nothing is held before an overload has lasted this long, ms. A single pause of the process is none. */
const LASTING_MS = 2000;
/** The recent announcements with which a mass start begins, and those with which it goes on. */
const ANNOUNCEMENTS = { first: 16, further: 3 } as const;
/** Batching is meant to end the overload, so a mass start goes on for this long without any, ms. */
const CALM_MS = 10_000;
/** The overload that a mass start has caused may outlast its last announcement by this long, ms. */
const AFTERMATH_MS = 60_000;

type Change = { readonly kind: number; readonly flags: number };

interface MassStartParts {
  readonly config: { readonly isInline?: boolean | undefined };
  readonly timers: Timers;
  readonly members: { readonly count: number };
  readonly scope: { readonly memberCount: number };
  readonly host: { readonly lagMs: number };
}

/** True for a change of capability flags that is no stall and no pause: the member has opened its first map. */
export function opensMaps({ kind, flags }: Change): boolean {
  return (
    kind === CHANGE_KIND.ext &&
    (flags & (CHANGE_FLAG.rebroadcast | CHANGE_FLAG.stallChanged)) === CHANGE_FLAG.rebroadcast
  );
}

/** True for the changes that leaders hold in a mass start. */
export function isStart(change: Change): boolean {
  return (change.flags & CHANGE_FLAG.created) !== 0 || opensMaps(change);
}

/**
 * Recognizes a mass start (protocol §24.13): during a lasting overload, many members of a large cluster announce that
 * they have maps, or register their first instances. Slice leaders then batch these announcements and the joins (see
 * HeldStarts).
 */
export class MassStart implements MassStartView {
  readonly #parts: MassStartParts;
  readonly #announcements = new RecentCount();
  readonly #joins = new RecentCount();
  #memberCount = 0;
  #joinedMs = LONG_AGO_MS;
  #announcedMs = LONG_AGO_MS;
  #overloadedMs = LONG_AGO_MS;
  #failedMs = LONG_AGO_MS;
  /** When there last was a sign that a mass start may be coming. */
  #expectedMs = LONG_AGO_MS;
  #hasLasted = false;

  constructor(parts: MassStartParts) {
    this.#parts = parts;
  }

  get isPossible(): boolean {
    const { members, scope } = this.#parts;
    return members.count > MEMBERS_MIN && scope.memberCount > DIRECT_MEMBERS;
  }

  get #mayHold(): boolean {
    return this.isPossible && this.#parts.timers.nowMs - this.#failedMs > CALM_MS;
  }

  get isUnderWay(): boolean {
    const { timers } = this.#parts;
    if (!this.#hasLasted && timers.overloadedForMs < LASTING_MS) return false;
    const releasingMs = timers.nowMs - this.#announcedMs - START_HELD_MS;
    return releasingMs < RELEASE_MS.usual || (releasingMs < RELEASE_MS.most && timers.isOverloaded);
  }

  /** True while announcements keep coming. A lone one that follows them is not held. */
  get isBatching(): boolean {
    return this.isUnderWay && this.#parts.timers.nowMs - this.#announcedMs < START_HELD_MS + RELEASE_MS.usual;
  }

  /**
   * True at an inline member shortly after many members have started, or after the overload that followed. Programs then
   * read whole lists, which keeps inline members from answering, but not from sending heartbeats (see ThreadHeartbeats).
   */
  get trustsHeartbeats(): boolean {
    if (!this.#parts.config.isInline) return false;
    const { nowMs, calmMs } = this.#parts.timers;
    const sinceMs = nowMs - Math.max(this.#joinedMs, this.#expectedMs);
    return sinceMs < AFTERMATH_MS && Math.min(sinceMs, calmMs) < CALM_MS && this.#mayHold;
  }

  /**
   * How long an answer may take in a mass start, ms. A packet may lie unread for an iteration of the event loop,
   * which takes about four times the average lateness of timers, and an answer takes up to three iterations. Repetitions
   * with a shorter timeout would keep the iterations long.
   */
  get roundTripMs(): number {
    return 3 * Math.floor(4 * this.#parts.host.lagMs);
  }

  /** Counts joins. Call this at least once in each protocol period. */
  noteSize(): void {
    const { members, timers } = this.#parts;
    this.#joins.note(timers.nowMs, Math.max(0, members.count - this.#memberCount));
    this.#memberCount = members.count;
    if (this.#joins.isMany(timers.nowMs, 0, ANNOUNCEMENTS.first)) this.#joinedMs = timers.nowMs;
  }

  /** Counts announcements. */
  note(count: number): void {
    if (count === 0 || !this.isPossible) return;
    const { nowMs, isOverloaded } = this.#parts.timers;
    const { isUnderWay } = this;
    this.#hasLasted = isUnderWay;
    this.#announcements.note(nowMs, count);
    if (isOverloaded) this.#overloadedMs = nowMs;
    if (!this.#announcements.isMany(nowMs, 0, isUnderWay ? ANNOUNCEMENTS.further : ANNOUNCEMENTS.first)) return;
    this.expect();
    if (this.#mayHold && (isUnderWay ? nowMs - this.#overloadedMs < CALM_MS : isOverloaded)) this.#announcedMs = nowMs;
  }

  /** Call this when we open our first map, because the other members may be doing the same. */
  expect(): void {
    this.#expectedMs = this.#parts.timers.nowMs;
  }

  /** Our leader has sent a batch, so there is a mass start, although we may have CPU to spare. */
  noteBatch(): void {
    this.expect();
    if (!this.#mayHold) return;
    this.#announcedMs = this.#parts.timers.nowMs;
    this.#hasLasted = true;
  }

  /** Ends the batches, because they would delay the repairs after a mass failure. */
  noteMassFailure(): void {
    this.#announcedMs = LONG_AGO_MS;
    this.#failedMs = this.#parts.timers.nowMs;
  }
}
