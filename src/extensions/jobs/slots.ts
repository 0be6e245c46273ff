import { assert } from '../../core/util/assert.ts';
import type { Session } from './session.ts';
import { BATCH_MAX, SOLO } from './wire.ts';

/**
 * The slots of a worker. A solo job shuts out the jobs of all other members. Those of this member are always let in,
 * because a running job may await them.
 */
export class Slots {
  readonly concurrency: number;
  running = 0;
  /** Who may still get a slot. */
  openTo: 'all' | 'own' | 'none' = 'all';
  /** The slots that run a job or are offered, and those among them that are for other members. */
  #used = 0;
  #usedByOthers = 0;
  #hasSolo = false;

  constructor(concurrency: number) {
    this.concurrency = concurrency;
  }

  /** Takes a slot for a job. Returns false when the job cannot start. */
  take(session: Session, isSolo: boolean): boolean {
    if (!this.#hasRoom(session, isSolo)) return false;
    this.#use(session, 1, isSolo);
    this.running++;
    return true;
  }

  free(session: Session, isSolo: boolean): void {
    this.#use(session, -1, isSolo);
    this.running--;
  }

  withdrawOffer(session: Session): void {
    this.#use(session, -session.offer, session.isSolo);
    session.offer = 0;
    session.isSolo = false;
  }

  /**
   * Offers the free slots, one at a time, and moves each session that gets one to the end of `sessions`. Solo jobs come
   * first, then senders with waiting jobs, and then those that may submit another.
   */
  deal(sessions: Map<string, Session>): void {
    let isDraining = false;
    for (const session of sessions.values()) {
      if (session.solo === SOLO.no || session.awayMs !== undefined) continue;
      if (session.isPolling && this.#hasRoom(session, true)) this.#offer(sessions, session, true);
      isDraining ||= session.solo === SOLO.drain;
    }
    for (const isWaiting of [true, false]) {
      let takers = [...sessions.values()].filter(({ isOwn }) => isOwn || !isDraining);
      while (takers.length > 0) {
        takers = takers.filter(
          (one) => this.#hasRoom(one, false) && one.offer < Math.min(one.demand, isWaiting ? one.want : BATCH_MAX),
        );
        for (const session of takers) if (this.#hasRoom(session, false)) this.#offer(sessions, session, false);
      }
    }
  }

  #offer(sessions: Map<string, Session>, session: Session, isSolo: boolean): void {
    this.#use(session, 1, isSolo);
    session.offer++;
    session.isSolo ||= isSolo;
    if (sessions.size === 1) return;
    sessions.delete(session.member);
    sessions.set(session.member, session);
  }

  #hasRoom({ isOwn }: Session, isSolo: boolean): boolean {
    if (this.#used >= this.concurrency || this.openTo === 'none') return false;
    if (isSolo && (this.#hasSolo || this.#usedByOthers > 0)) return false;
    return isOwn || (this.openTo === 'all' && !this.#hasSolo);
  }

  #use({ isOwn }: Session, count: number, isSolo: boolean): void {
    this.#used += count;
    if (!isOwn) this.#usedByOthers += count;
    if (isSolo) this.#hasSolo = count > 0;
    assert(this.#used >= 0 && this.#used <= this.concurrency, 'a job runs in a free slot');
  }
}
