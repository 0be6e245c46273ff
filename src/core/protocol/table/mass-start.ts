import { CHANGE_FLAG, CHANGE_KIND } from '../../kernels/contract.ts';
import { DIRECT_MEMBERS } from '../base/math.ts';
import { RecentCount } from '../base/recent-count.ts';
import { LONG_AGO_MS, type Timers } from '../base/timers.ts';

/** In a mass start, a slice leader holds an announcement for at most this long, ms. */
export const HELD_MS = 1000;
/** The time that a leader needs to release a batch, ms: while there is CPU to spare, and at most. */
const RELEASE_MS = { usual: 1000, most: 20_000 } as const;
/** The recent announcements with which a mass start begins, and those with which it goes on. */
const ANNOUNCEMENTS = { first: 16, further: 3 } as const;
/** Batching is meant to end the overload. So a mass start goes on for this long without any, ms. */
const CALM_MS = 10_000;

type Change = { readonly kind: number; readonly flags: number };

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
 * Recognizes a mass start (protocol §24.6): while we are overloaded, many members announce that they have maps, or
 * write their first records. Slice leaders then batch these announcements and the joins (see HeldStarts), so the
 * differences between neighbours need no repair.
 */
export class MassStart {
  readonly #timers: Timers;
  readonly #scope: { readonly memberCount: number };
  readonly #host: { readonly lagMs: number };
  readonly #announcements = new RecentCount();
  #announcedMs = LONG_AGO_MS;
  #overloadedMs = LONG_AGO_MS;
  /** The ids of our maps in which first records have arrived during this mass start. */
  #maps: Set<number> | undefined;

  constructor(timers: Timers, scope: { readonly memberCount: number }, host: { readonly lagMs: number }) {
    this.#host = host;
    this.#timers = timers;
    this.#scope = scope;
  }

  /** False in a cluster that has no slice leaders. */
  get isPossible(): boolean {
    return this.#scope.memberCount > DIRECT_MEMBERS;
  }

  get isUnderWay(): boolean {
    const releasingMs = this.#timers.nowMs - this.#announcedMs - HELD_MS;
    return releasingMs < RELEASE_MS.usual || (releasingMs < RELEASE_MS.most && this.#timers.isOverloaded);
  }

  /**
   * How long a packet may lie unread in a socket, ms; 0 without a mass start. That is an iteration of the event loop,
   * which takes about four times the average lateness of timers. A timeout that is shorter expires in every iteration,
   * and the probes and repetitions would keep the iterations long.
   */
  get unreadMs(): number {
    return this.isUnderWay ? Math.floor(4 * this.#host.lagMs) : 0;
  }

  /** The earliest time at which the mass start may be over. */
  get endMs(): number {
    return Math.max(this.#announcedMs + HELD_MS, this.#timers.nowMs) + RELEASE_MS.usual;
  }

  /** True when leaders may be holding changes of the map with this id, or with undefined, of the member list. */
  explains(mapId: number | undefined): boolean {
    return this.isUnderWay && (mapId === undefined || this.#maps?.has(mapId) === true);
  }

  /** Counts announcements. For first records in a map that we have, pass its id. */
  note(count = 1, mapId?: number): void {
    const { nowMs, isOverloaded } = this.#timers;
    const { isUnderWay } = this;
    this.#announcements.note(nowMs, count);
    if (isOverloaded) this.#overloadedMs = nowMs;
    if (!isUnderWay) this.#maps = undefined;
    const goesOn = isUnderWay ? nowMs - this.#overloadedMs < CALM_MS : isOverloaded && this.isPossible;
    if (goesOn && this.#announcements.isMany(nowMs, 0, isUnderWay ? ANNOUNCEMENTS.further : ANNOUNCEMENTS.first))
      this.#announcedMs = nowMs;
    if (mapId === undefined || !this.isUnderWay) return;
    this.#maps ??= new Set();
    this.#maps.add(mapId);
  }
}
