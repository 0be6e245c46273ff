import { assert } from '../../core/util/assert.ts';
import { toJson } from '../../core/util/json-text.ts';
import { textOfThrown } from '../../core/util/thrown-value.ts';
import type { Channel } from './channel.ts';
import { outcomeOf, Run } from './run.ts';
import { Session } from './session.ts';
import { batched, TICK_MS } from './timers.ts';
import type { JobHandler } from './types.ts';
import {
  AWAY_MS,
  BATCH_MAX,
  bootOf,
  encodeNews,
  GONE,
  type JobEntry,
  LATER,
  NEWS,
  type Nudge,
  type Poll,
  SOLO,
} from './wire.ts';

/** Slots stay reserved for this many ticks, so that a blocked sender cannot keep them from the others. */
const OFFER_TICKS = 2;
/** close() waits this many ticks for a living sender that does not fetch its results. */
const FETCH_TICKS = 120;

const ignore = (): void => undefined;

/**
 * A job that has run for this long no longer keeps a solo job waiting, and a solo job no longer shuts others out, ms.
 * Otherwise one long job would stall its worker, and one that awaits another job could do so forever.
 */
export const SOLO_MS = 10_000;
/** A solo job keeps the next one waiting for longer, because it is the likeliest to kill this worker, ms. */
export const NEXT_SOLO_MS = 600_000;

/** The slots of a worker. A solo job takes one of them, and keeps the others empty. */
class Slots {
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

/** Runs the jobs of one name at this member, and offers its free slots to the senders in turn. */
export class Worker {
  readonly slots: Slots;
  readonly #channel: Channel;
  readonly #handler: JobHandler<unknown, unknown>;
  readonly #onEnded: () => void;
  /** By member. The one whose turn it is comes first. */
  readonly #sessions = new Map<string, Session>();
  /** The dropped sessions whose jobs still run. */
  readonly #orphans = new Set<Session>();
  readonly #planReports = batched(() => this.#report());
  #isTicking = false;
  #isAborted = false;
  /** Set by retire(), with the number of the jobs that ran then and have not finished. */
  #retired: { readonly finished: Promise<void>; readonly resolve: () => void; running: number } | undefined;
  #closed: Promise<void> | undefined;
  /** Set from close() until the worker has ended. */
  #onClosed: (() => void) | undefined;

  constructor(channel: Channel, handler: JobHandler<unknown, unknown>, concurrency: number, onEnded: () => void) {
    this.#channel = channel;
    this.#handler = handler;
    this.slots = new Slots(concurrency);
    this.#onEnded = onEnded;
  }

  /**
   * Takes no further job of other members. The requests and jobs that still run at this member may need this worker, so
   * it takes theirs until close(). Resolves when the jobs that run now have finished.
   */
  retire(): Promise<void> {
    if (!this.#retired) {
      let resolve!: () => void;
      const finished = new Promise<void>((done) => (resolve = done));
      const { running } = this.slots;
      this.#retired = { finished, resolve, running };
      if (running === 0) resolve();
      if (!this.#closed) this.slots.openTo = 'own';
      // The senders learn of the shutdown now, because SIGKILL may end it.
      for (const session of this.#sessions.values()) {
        session.isEnding = true;
        if (session.runs.size > 0) session.release();
      }
    }
    return this.#retired.finished;
  }

  close(): Promise<void> {
    this.#closed ??= this.#channel.timers.clock.during(new Promise<void>((resolve) => (this.#onClosed = resolve)));
    this.slots.openTo = 'none';
    this.#planReports();
    return this.#closed;
  }

  /** The outcomes of these jobs are discarded, because a handler may return early when its signal aborts. */
  abort(why: string): void {
    this.#isAborted = true;
    this.slots.openTo = 'none';
    for (const session of [...this.#sessions.values(), ...this.#orphans]) Run.abort(session.runs.values(), why);
  }

  onPoll(from: string, poll: Poll): string | Promise<string> {
    const session = this.#sessionOf(from, poll);
    if (!session || poll.turn < session.turn) return GONE;
    session.awayMs = undefined;
    this.#planReports();
    if (poll.turn === session.turn) return session.repeat();
    const report = session.begin(poll);
    this.slots.withdrawOffer(session);
    const aborted = poll.aborts.map((serial) => session.runs.get(serial));
    Run.abort(aborted, 'its caller has aborted it');
    // Jobs that come after their offer has expired may still find free slots. A handler may call close().
    session.taken = 0;
    for (const job of poll.jobs) if (!this.#start(session, poll, job)) break;
    if (session.taken < poll.jobs.length || poll.aborts.length > 0) session.isDue = true;
    return report;
  }

  onNudge(from: string, nudge: Nudge): void {
    this.#sessions.get(from)?.setDemand(nudge);
    this.#planReports();
  }

  /** A member has died or left, or has joined. */
  onMemberChange(member: string): void {
    const session = this.#sessions.get(member);
    if (!session) return;
    const wasAway = session.awayMs !== undefined;
    session.awayMs = this.#isLiving(session) ? undefined : (session.awayMs ?? this.#channel.timers.clock.now());
    if (wasAway && session.awayMs === undefined) session.sendReport();
    this.#planReports();
  }

  /** Only a first poll opens a session. A later one belongs to a worker that this member had before. */
  #sessionOf(from: string, poll: Poll): Session | undefined {
    const known = this.#sessions.get(from);
    if (known?.id === poll.session && known.boot === poll.boot) return known;
    if (poll.turn > 1 || (known?.boot === poll.boot && known.id > poll.session)) return undefined;
    if (known?.boot === poll.boot) Run.abort(known.runs.values(), 'its sender has given this worker up');
    for (const session of this.#sessions.values()) if (session === known || this.#isOver(session)) this.#drop(session);
    const session = new Session(this.#channel, from, poll);
    session.isEnding = this.#retired !== undefined;
    this.#sessions.set(from, session);
    return session;
  }

  /** True when the session's sender will not return for it. */
  #isOver({ member: name, boot, awayMs, runs, hasResults }: Session): boolean {
    if (awayMs === undefined) return false;
    const { cluster, timers } = this.#channel;
    const member = cluster.member(name);
    if (member) return bootOf(member) === boot && (member.status === 'left' || member.failure === 'crashed');
    return runs.size === 0 && (!hasResults || timers.clock.now() - awayMs > AWAY_MS);
  }

  #isLiving({ member, boot }: Session): boolean {
    const sender = this.#channel.living(member);
    return sender !== undefined && bootOf(sender) === boot;
  }

  #drop(session: Session): void {
    this.slots.withdrawOffer(session);
    session.release();
    this.#sessions.delete(session.member);
    if (session.runs.size > 0) this.#orphans.add(session);
  }

  /** Returns false when the job finds no slot. */
  #start(session: Session, { isSolo = false, solo }: Poll, entry: JobEntry): boolean {
    if (!this.slots.take(session, entry, isSolo)) return false;
    const [serial, attempt, job, extras] = entry;
    const { cluster, name } = this.#channel;
    const { interceptors } = cluster.jobWorkers;
    const progress = extras?.hasProgress ? (value: unknown) => this.#onProgress(session, serial, value) : ignore;
    const run = new Run(extras?.id ?? `${name}/${session.member}/${session.boot}/${serial}`, attempt, progress);
    session.runs.set(serial, run);
    session.taken++;
    let handler = this.#handler;
    // A sender of 0.8.0 runs no interceptors for jobs, so it could not add the headers that those here may require.
    if (!interceptors.isEmpty && solo !== undefined) {
      const headers = { method: 'submit', ...extras?.headers };
      const call = { side: 'owner', name, key: extras?.id ?? '', from: session.member, headers } as const;
      handler = () => interceptors.around(call, () => this.#handler.call(undefined, job, run));
    }
    const isEarly = !this.#retired;
    void outcomeOf(handler, serial, job, run).then((result) => {
      this.slots.free(entry);
      if (isEarly && this.#retired && --this.#retired.running === 0) this.#retired.resolve();
      this.#planReports();
      if (this.#isAborted) return;
      session.runs.delete(serial);
      session.outbox.addResult(serial, result);
      if (session.runs.size === 0) this.#orphans.delete(session);
    });
    return true;
  }

  #onProgress(session: Session, serial: number, value: unknown): void {
    if (!session.runs.has(serial) || this.#isAborted) return;
    try {
      session.outbox.addProgress(serial, encodeNews(serial, NEWS.progress, toJson(value, 'value')));
      this.#planReports();
    } catch (error) {
      this.#channel.warn('progress()', `has dropped its ${textOfThrown(error)}`);
    }
  }

  #report(): void {
    this.slots.deal(this.#sessions);
    let needsTicks = this.slots.needsTicks;
    let isAwaitingSenders = false;
    for (const session of this.#sessions.values()) {
      session.reportIfDue();
      const { offer, solo, ticks } = session;
      needsTicks ||= offer > 0 || solo !== SOLO.no || this.#channel.held.has(session);
      // An open offer counts, because its jobs may be on their way. Their sender must learn that they have not started.
      if (this.#onClosed && (offer > 0 || session.hasResults))
        isAwaitingSenders ||= ticks < FETCH_TICKS && this.#isLiving(session);
    }
    if (this.#onClosed && this.slots.running === 0 && !isAwaitingSenders) this.#end(this.#onClosed);
    else if (!this.#isTicking && (needsTicks || isAwaitingSenders)) {
      this.#isTicking = true;
      this.#channel.timers.after(TICK_MS, () => this.#onTick());
    }
  }

  #onTick(): void {
    this.#isTicking = false;
    this.slots.onTick();
    for (const session of this.#sessions.values()) {
      if (++session.ticks > OFFER_TICKS && !session.isPolling) {
        this.slots.withdrawOffer(session);
        session.solo = SOLO.no;
      }
      // A shutdown waits for a held request, as for any other call of an answer() handler.
      this.#channel.held.answer(session, LATER);
    }
    this.#report();
  }

  #end(resolve: () => void): void {
    this.#onClosed = undefined;
    for (const session of this.#sessions.values()) this.#drop(session);
    this.#onEnded();
    resolve();
  }
}
