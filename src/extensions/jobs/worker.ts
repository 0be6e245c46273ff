import { assert } from '../../core/util/assert.ts';
import { batched } from './batched.ts';
import type { Channel } from './channel.ts';
import { outcomeOf, Run } from './run.ts';
import { Session } from './session.ts';
import { TICK_MS } from './sleeper.ts';
import type { JobHandler } from './types.ts';
import { BATCH_MAX, bootOf, GONE, LATER, type Nudge, type Poll } from './wire.ts';

/** Slots stay reserved for this many ticks, so that a blocked sender cannot keep them from the others. */
const OFFER_TICKS = 2;
/** close() waits this many ticks for a living sender that does not fetch its results. */
const FETCH_TICKS = 120;

/** Runs the jobs of one name at this member, and offers its free slots to the senders in turn. */
export class Worker {
  hasEnded = false;
  readonly #channel: Channel;
  readonly #handler: JobHandler<unknown, unknown>;
  readonly #concurrency: number;
  /** By member. The one whose turn it is comes first. */
  readonly #sessions = new Map<string, Session>();
  readonly #planReports = batched(() => this.#report());
  #running = 0;
  #offered = 0;
  #isTicking = false;
  /** Set by retire(), with the number of the jobs that ran then and have not finished. */
  #retired: { readonly finished: Promise<void>; readonly resolve: () => void; running: number } | undefined;
  #closed: Promise<void> | undefined;
  #onClosed: (() => void) | undefined;

  constructor(channel: Channel, handler: JobHandler<unknown, unknown>, concurrency: number) {
    this.#channel = channel;
    this.#handler = handler;
    this.#concurrency = concurrency;
  }

  /**
   * Takes no further job of other members. The requests and jobs that still run at this member may need this worker, so
   * it takes theirs until close(). Resolves when the jobs that run now have finished.
   */
  retire(): Promise<void> {
    if (!this.#retired) {
      let resolve!: () => void;
      const finished = new Promise<void>((done) => (resolve = done));
      this.#retired = { finished, resolve, running: this.#running };
      if (this.#running === 0) resolve();
    }
    return this.#retired.finished;
  }

  close(): Promise<void> {
    this.#closed ??= new Promise((resolve) => {
      this.#onClosed = resolve;
    });
    this.#planReports();
    return this.#closed;
  }

  onPoll(from: string, poll: Poll): string | Promise<string> {
    const session = this.#sessionOf(from, poll);
    if (!session || poll.turn < session.turn) return GONE;
    if (poll.turn === session.turn) return session.repeat();
    const report = session.begin(poll);
    this.#withdrawOffer(session);
    for (const serial of poll.aborts) {
      const run = session.runs.get(serial);
      if (run) Run.abort(run);
    }
    // Jobs that come after their offer has expired may still find free slots. A handler may call close().
    session.taken = 0;
    for (const job of poll.jobs) if (this.#freeSlots > 0 && this.#serves(session)) this.#start(session, job);
    session.isDue = session.taken < poll.jobs.length || poll.aborts.length > 0;
    this.#planReports();
    return report;
  }

  onNudge(from: string, { want, isUrgent }: Nudge): void {
    const session = this.#sessions.get(from);
    if (!session) return;
    session.want = want;
    if (isUrgent) session.isDue = true;
    this.#planReports();
  }

  get #freeSlots(): number {
    return this.#closed ? 0 : this.#concurrency - this.#running - this.#offered;
  }

  #serves({ member }: Session): boolean {
    return !this.#retired || member === this.#channel.cluster.name;
  }

  /** Only a first poll opens a session. A later one belongs to a worker that this member had before. */
  #sessionOf(from: string, poll: Poll): Session | undefined {
    const known = this.#sessions.get(from);
    if (known?.id === poll.session && known.boot === poll.boot) return known;
    if (poll.turn > 1 || (known?.boot === poll.boot && known.id > poll.session)) return undefined;
    for (const session of this.#sessions.values()) if (session === known || this.#isOver(session)) this.#drop(session);
    const session = new Session(this.#channel, from, poll);
    this.#sessions.set(from, session);
    return session;
  }

  /** A sender that has only fallen silent may return for its results, as long as this member remembers it. */
  #isOver({ member: name, boot, isPolling, offer, runs }: Session): boolean {
    const member = this.#channel.cluster.member(name);
    if (!member) return !isPolling && offer + runs.size === 0;
    return bootOf(member) === boot && (member.status === 'left' || member.failure === 'crashed');
  }

  #drop(session: Session): void {
    this.#withdrawOffer(session);
    session.release();
    this.#sessions.delete(session.member);
  }

  #withdrawOffer(session: Session): void {
    this.#offered -= session.offer;
    session.offer = 0;
  }

  #start(session: Session, [serial, attempt, job]: Poll['jobs'][number]): void {
    const run = new Run(`${this.#channel.name}/${session.member}/${session.boot}/${serial}`, attempt);
    session.runs.set(serial, run);
    session.taken++;
    this.#running++;
    assert(this.#running + this.#offered <= this.#concurrency, 'a job runs in a free slot');
    const isEarly = !this.#retired;
    void outcomeOf(this.#handler, serial, job, run).then((result) => {
      this.#running--;
      if (isEarly && this.#retired && --this.#retired.running === 0) this.#retired.resolve();
      session.addResult(serial, result);
      this.#planReports();
    });
  }

  #report(): void {
    this.#offerSlots();
    for (const session of this.#sessions.values()) session.reportIfDue();
    if (this.#closed && this.#running === 0 && !this.#isAwaitingSenders) {
      this.#end();
      this.#onClosed?.();
    } else if (!this.#isTicking && this.#needsTicks) void this.#tick();
  }

  /** Deals the free slots out one at a time. Senders with waiting jobs come before those that may submit another. */
  #offerSlots(): void {
    for (const isWaiting of [true, false]) {
      let takers = [...this.#sessions.values()].filter((one) => this.#serves(one));
      while (takers.length > 0 && this.#freeSlots > 0) {
        takers = takers.filter((one) => one.offer < Math.min(one.demand, isWaiting ? one.want : BATCH_MAX));
        for (const session of takers) if (this.#freeSlots > 0) this.#offerSlot(session);
      }
    }
  }

  #offerSlot(session: Session): void {
    session.offer++;
    this.#offered++;
    if (this.#sessions.size === 1) return;
    this.#sessions.delete(session.member);
    this.#sessions.set(session.member, session);
  }

  /** An open offer counts, because its jobs may be on their way. Their sender must learn that they have not started. */
  get #isAwaitingSenders(): boolean {
    return [...this.#sessions.values()].some(({ member, boot, offer, hasResults, ticks }) => {
      const sender = (offer > 0 || hasResults) && ticks < FETCH_TICKS && this.#channel.living(member);
      return sender && bootOf(sender) === boot;
    });
  }

  get #needsTicks(): boolean {
    if (this.hasEnded) return false;
    if (this.#closed && this.#isAwaitingSenders) return true;
    return this.#offered > 0 || [...this.#sessions.values()].some(({ isPolling }) => isPolling);
  }

  /** Time is counted in ticks, so that a handler that blocks this thread lets no sender seem late. */
  async #tick(): Promise<void> {
    this.#isTicking = true;
    if (!(await this.#channel.sleeper.sleep(TICK_MS))) this.#end();
    this.#isTicking = false;
    for (const session of this.#sessions.values()) {
      session.ticks++;
      if (session.ticks > OFFER_TICKS) this.#withdrawOffer(session);
      // A shutdown waits for a held request, as for any other call of an answer() handler.
      this.#channel.held.answer(session, LATER);
    }
    this.#report();
  }

  #end(): void {
    this.hasEnded = true;
    for (const session of this.#sessions.values()) this.#drop(session);
  }
}
