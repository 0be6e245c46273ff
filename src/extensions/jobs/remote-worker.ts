import { nextTick } from 'node:process';
import { type BackoffPolicy, backoffMs } from '../../core/util/backoff.ts';
import { remoteError } from '../../features/shards/remote-error.ts';
import { ASK_MS, type Channel } from './channel.ts';
import type { Job, JobQueue } from './job-queue.ts';
import { hasEnded } from './sleeper.ts';
import {
  BATCH_BYTES,
  BATCH_MAX,
  ENDING,
  ENTRY_BYTES,
  encodePoll,
  type Nudge,
  parseReport,
  type Report,
} from './wire.ts';

/** A living member that is not stalled counts as unreachable when it has answered no poll for this long, ms. */
export const UNREACHABLE_MS = 30_000;
const POLL_AGAIN: BackoffPolicy = { firstMs: 25, maxMs: 400 };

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
    for (let failures = 0, silentMs = 0; ; ) {
      const outcome = await channel.ask([this.member], poll);
      if (!outcome) return this.#stop();
      const answer = outcome.answers.get(this.member);
      const report = answer && parseReport(answer);
      if (typeof report === 'object') return this.#onReport(report, sent);
      if (report === 'gone' || outcome.unable.length > 0) {
        // After a failure, an earlier request may have started them.
        if (failures === 0) this.#takeBack(sent);
        return this.#lose('has ended');
      }
      if (answer) channel.onInvalid(this.member);
      const member = channel.living(this.member);
      if (!member) return hasEnded(channel.cluster) ? this.#stop() : this.#lose('has died or left');
      const pauseMs = backoffMs(POLL_AGAIN, ++failures, 0);
      // A handler that blocks its thread is a job that runs long.
      silentMs = member.stalled ? 0 : silentMs + pauseMs + (outcome.silent.length > 0 ? ASK_MS : 0);
      if (silentMs >= UNREACHABLE_MS) return this.#lose('could not be reached');
      if (!(await channel.sleeper.sleep(pauseMs))) return this.#stop();
    }
  }

  #onReport({ taken, offer, results }: Report, sent: readonly Job[]): void {
    const sender = this.#sender;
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
    this.#sender.onLost(this.member, [...this.#jobs.values()], why);
  }

  #stop(): void {
    this.#sender.onStopped([...this.#jobs.values()]);
    this.#lose('was given up');
  }
}
