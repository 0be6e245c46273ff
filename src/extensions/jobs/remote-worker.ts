import { nextTick } from 'node:process';
import { type BackoffPolicy, backoffMs } from '../../core/util/backoff.ts';
import { remoteError } from '../../features/shards/remote-error.ts';
import { ASK_MS, type Channel } from './channel.ts';
import type { Job, JobQueue } from './job-queue.ts';
import { hasEnded, TICK_MS } from './sleeper.ts';
import {
  BATCH_BYTES,
  BATCH_MAX,
  ENDING,
  ENTRY_BYTES,
  encodePoll,
  type LateReport,
  type Nudge,
  parseReport,
  type Report,
} from './wire.ts';

/** A living member that is not stalled counts as unreachable when it has answered no poll for this long, ms. */
export const UNREACHABLE_MS = 30_000;
const POLL_AGAIN: BackoffPolicy = { firstMs: 25, maxMs: 400 };
/** An open poll is asked again after this many ticks, to tell a long job from silence and to fetch a lost report. */
const LATER_TICKS = 3;

/** What a RemoteWorker needs from its sender. */
export interface SenderPort {
  readonly channel: Channel;
  readonly boot: string;
  readonly queue: JobQueue;
  /** The number of slots to ask for. */
  readonly share: number;
  resolve(job: Job, result: unknown): void;
  reject(job: Job, error: Error): void;
  /** These jobs have not started. */
  onRefused(jobs: readonly Job[]): void;
  /** The session has ended, and these jobs may have started. */
  onLost(member: string, jobs: readonly Job[], why: string): void;
  /** This member has left or stopped. */
  onStopped(jobs: readonly Job[]): void;
}

/** A sender's session with one worker. It polls while it has jobs there, or jobs that wait. */
export class RemoteWorker {
  readonly member: string;
  /** True while no poll is open or planned. */
  isIdle = true;
  /** True while the worker knows that jobs wait. */
  isAsked = false;
  readonly #sender: SenderPort;
  readonly #session: number;
  /** The jobs that were sent and have no result yet, by serial. */
  readonly #jobs = new Map<number, Job>();
  readonly #aborts: number[] = [];
  #turn = 0;
  /** The jobs of the open poll. It is undefined once the poll has its report, or the session has ended. */
  #sent: readonly Job[] | undefined;
  #wake: (() => void) | undefined;

  constructor(sender: SenderPort, member: string, session: number) {
    this.#sender = sender;
    this.member = member;
    this.#session = session;
  }

  askForSlots(): void {
    this.isAsked = true;
    if (this.isIdle) void this.#poll(0);
    else this.#nudge();
  }

  /** The abort travels in the next poll, so that it is not lost and cannot overtake its job. */
  abort(job: Job): void {
    if (this.#aborts.push(job.serial) === 1) this.#nudge();
  }

  onLateReport({ session, turn, report }: LateReport): void {
    if (this.#sent && session === this.#session && turn === this.#turn) this.#onReport(report, this.#sent);
  }

  /** Ends the wait for a late report. */
  wake(): void {
    this.#wake?.();
    this.#wake = undefined;
  }

  #nudge(): void {
    const nudge: Nudge = { type: 'nudge', want: this.#sender.share, isUrgent: this.#aborts.length > 0 };
    void this.#sender.channel.ask([this.member], JSON.stringify(nudge));
  }

  /** Fills the offered slots, and waits for the next report. */
  async #poll(offer: number): Promise<void> {
    const sender = this.#sender;
    const { channel, queue, boot } = sender;
    const aborts = this.#aborts.splice(0, BATCH_MAX);
    // If this thread was blocked, the worker may have gone since its offer. Jobs sent there would lose an attempt.
    const sent = queue.take(channel.living(this.member) ? offer : 0, BATCH_BYTES - aborts.length * ENTRY_BYTES);
    for (const job of sent) {
      job.worker = this;
      this.#jobs.set(job.serial, job);
    }
    const want = sender.share;
    this.isIdle = false;
    this.isAsked = want > 0;
    const poll = encodePoll({ boot, session: this.#session, turn: ++this.#turn, want, aborts }, sent);
    this.#sent = sent;
    for (let isFirst = true, failures = 0, silentMs = 0; this.#sent === sent; isFirst = false) {
      const outcome = await channel.ask([this.member], poll);
      // A late report can overtake the answer.
      if (this.#sent !== sent) return;
      if (!outcome) return this.#stop();
      const answer = outcome.answers.get(this.member);
      const report = answer && parseReport(answer);
      if (typeof report === 'object') return this.#onReport(report, sent);
      if (report === 'gone' || outcome.unable.length > 0) {
        // An earlier request may have started them.
        if (isFirst) this.#takeBack(sent);
        return this.#lose('has ended');
      }
      if (answer && !report) channel.onInvalid(this.member);
      const member = channel.living(this.member);
      if (!member) return hasEnded(channel.cluster) ? this.#stop() : this.#lose('has died or left');
      failures = report ? 0 : failures + 1;
      const pauseMs = backoffMs(POLL_AGAIN, failures, 0);
      // A member that refuses a request has been reached, and a handler that blocks its thread is a job that runs long.
      if (report || outcome.errors.size > 0 || member.stalled) silentMs = 0;
      else silentMs += outcome.silent.length > 0 ? ASK_MS : pauseMs;
      if (silentMs >= UNREACHABLE_MS) return this.#lose('could not be reached');
      await (report ? this.#awaitLateReport() : channel.sleeper.sleep(pauseMs));
    }
  }

  /** Resolves at wake(), or when it is time to ask again. */
  async #awaitLateReport(): Promise<void> {
    for (let ticks = 0, isWaiting = true; isWaiting && ticks < LATER_TICKS; ticks++)
      isWaiting = await new Promise<boolean>((resolve) => {
        this.#wake = () => resolve(false);
        void this.#sender.channel.sleeper.sleep(TICK_MS).then(resolve);
      });
  }

  #onReport({ taken, offer, results }: Report, sent: readonly Job[]): void {
    const sender = this.#sender;
    this.#sent = undefined;
    this.wake();
    if (taken < sent.length) this.#takeBack(sent.slice(taken));
    for (const [serial, ending, value] of results) {
      const job = this.#jobs.get(serial);
      if (!job) continue;
      this.#jobs.delete(serial);
      if (ending === ENDING.returned) sender.resolve(job, value);
      else if (ending === ENDING.threw) sender.reject(job, remoteError(Object(value), this.member));
      else sender.reject(job, this.#unsendable(value));
    }
    // The callers run first, so that their next jobs can use the offer.
    nextTick(() => {
      // The next poll also acknowledges the results, and gives unused slots back.
      if (results.length + offer + this.#jobs.size + sender.queue.size > 0) return void this.#poll(offer);
      this.isIdle = true;
      this.isAsked = false;
    });
  }

  #unsendable(why: unknown): Error {
    const message = `the job has run on ${JSON.stringify(this.member)}, but its outcome cannot be sent`;
    return this.#sender.channel.error('ERR_ANSWER_FAILED', typeof why === 'string' ? `${message}; ${why}` : message);
  }

  #takeBack(jobs: readonly Job[]): void {
    for (const { serial } of jobs) this.#jobs.delete(serial);
    this.#sender.onRefused(jobs);
  }

  #lose(why: string): void {
    this.#sent = undefined;
    this.#sender.onLost(this.member, [...this.#jobs.values()], why);
  }

  #stop(): void {
    this.#sender.onStopped([...this.#jobs.values()]);
    this.#lose('was given up');
  }
}
