import { assert } from '../../core/util/assert.ts';
import type { Session } from './session.ts';
import { TICK_MS } from './timers.ts';
import { BATCH_MAX, SOLO } from './wire.ts';

/**
 * A job that has run for this long no longer keeps a solo job waiting, and a solo job no longer shuts others out, ms.
 * Otherwise one long job would stall its worker, and one that awaits another job could do so forever.
 */
export const SOLO_MS = 10_000;
/** A solo job keeps the next one waiting for longer, because it is the likeliest to kill this worker, ms. */
export const NEXT_SOLO_MS = 600_000;

/** The slots of a worker. A solo job takes one of them, and keeps the others empty. */
export class Slots {
  readonly concurrency: number;
  running = 0;
  /** Who may still get a slot. */
  openTo: 'all' | 'own' | 'none' = 'all';
  /** The session with a solo offer, or the running solo job. */
  #solo: object | undefined;
  #offered = 0;
  /** The latest solo job with its age, until it ends or reaches NEXT_SOLO_MS. */
  #latestSolo: { readonly job: object; ms: number } | undefined;
  /** The time since the latest start of a job, ms. It is counted in ticks, which run while a solo job waits or runs. */
  #quietMs = 0;
  /** For how long solo jobs have asked for this worker in vain, ms. It is counted in ticks too. */
  #askedMs: number | undefined;
  /** True after a solo job, so that a series of them does not starve the others. */
  #isOrdinaryTurn = false;

  constructor(concurrency: number) {
    this.concurrency = concurrency;
  }

  get needsTicks(): boolean {
    return this.#latestSolo !== undefined;
  }

  /** Takes a slot for a job. Returns false when the job cannot start. */
  take(session: Session, job: object, isSolo: boolean): boolean {
    if (!this.#hasRoom(session, isSolo)) return false;
    if (isSolo) {
      this.#solo = job;
      this.#latestSolo = { job, ms: 0 };
      this.#askedMs = undefined;
    }
    this.#quietMs = 0;
    this.running++;
    assert(this.running + this.#offered <= this.concurrency, 'a job runs in a free slot');
    return true;
  }

  free(job: object): void {
    this.running--;
    if (this.#latestSolo?.job === job) this.#latestSolo = undefined;
    if (this.#solo === job) this.#endSolo();
  }

  withdrawOffer(session: Session): void {
    this.#offered -= session.offer;
    if (this.#solo === session) this.#solo = undefined;
    session.offer = 0;
    session.isSolo = false;
  }

  onTick(): void {
    this.#quietMs += TICK_MS;
    if (this.#latestSolo) this.#latestSolo.ms += TICK_MS;
    if (this.#latestSolo && this.#latestSolo.ms >= NEXT_SOLO_MS) this.#latestSolo = undefined;
    if (this.#askedMs !== undefined) this.#askedMs += TICK_MS;
    if (this.#solo && this.#offered === 0 && this.#quietMs >= SOLO_MS) this.#endSolo();
  }

  /** Offers the free slots, and moves each session that gets one to the end of `sessions`. */
  deal(sessions: Map<string, Session>): void {
    if (this.#isOrdinaryTurn) this.#dealOrdinary(sessions);
    this.#isOrdinaryTurn = false;
    const askedMs = this.#askedMs ?? 0;
    this.#askedMs = undefined;
    let isDraining = false;
    for (const session of this.#latestSolo ? [] : sessions.values()) {
      if (session.solo === SOLO.no || session.awayMs !== undefined || !this.#isOpenTo(session)) continue;
      if (session.isPolling && this.#hasRoom(session, true)) {
        this.#offer(sessions, session);
        this.#solo = session;
        session.isSolo = true;
      }
      this.#askedMs = askedMs;
      // The worker that the sender has chosen to drain may be full of long jobs, or blocked.
      isDraining ||= session.solo === SOLO.drain || askedMs >= 2 * SOLO_MS;
    }
    if (!isDraining) this.#dealOrdinary(sessions);
  }

  /** One slot at a time. Senders with waiting jobs come before those that may submit another. */
  #dealOrdinary(sessions: Map<string, Session>): void {
    for (const isWaiting of [true, false])
      for (let takers = [...sessions.values()]; takers.length > 0; ) {
        takers = takers.filter(
          (one) => this.#hasRoom(one, false) && one.offer < Math.min(one.demand, isWaiting ? one.want : BATCH_MAX),
        );
        for (const session of takers) if (this.#hasRoom(session, false)) this.#offer(sessions, session);
      }
  }

  #offer(sessions: Map<string, Session>, session: Session): void {
    this.#offered++;
    session.offer++;
    if (sessions.size === 1) return;
    sessions.delete(session.member);
    sessions.set(session.member, session);
  }

  #endSolo(): void {
    this.#solo = undefined;
    this.#isOrdinaryTurn = true;
  }

  #isOpenTo({ isOwn }: Session): boolean {
    return this.openTo === 'all' || (this.openTo === 'own' && isOwn);
  }

  #hasRoom(session: Session, isSolo: boolean): boolean {
    if (this.running + this.#offered >= this.concurrency || this.#solo || !this.#isOpenTo(session)) return false;
    return !isSolo || (this.#offered === 0 && !this.#latestSolo && (this.running === 0 || this.#quietMs >= SOLO_MS));
  }
}
