import { type Clock, TIMER_MS_MAX, type Timers } from '../../../core/util/clock.ts';
import { within } from '../../../core/util/deadline.ts';
import type { WarningCode } from '../../../core/util/errors.ts';
import type { ClusterShards } from '../calls/cluster-shards.ts';
import type { JobWorkers } from '../calls/job-workers.ts';
import type { Leavers } from '../calls/leavers.ts';
import type { PubSub } from '../topics/pubsub.ts';
import { ENTRY_MS } from './budget.ts';
import type { RunningCalls } from './running-calls.ts';

/** Even a `timeoutMs` of 0 gives listeners only this long, because one that hangs must not block the exit, ms. */
const UNLIMITED_MS = 30_000;
/** The time for a wait that begins when `timeoutMs` is nearly used up, ms. */
export const LEAST_MS = 2500;
const NAMES_MAX = 5;

export interface WorkingNode {
  readonly clock: Clock;
  /** Its timers outlive the node. */
  readonly lastingClock: Timers;
  isStopped(): boolean;
  readonly shards: ClusterShards;
  readonly pubSub: PubSub;
  readonly leavers: Leavers;
  readonly workers: JobWorkers;
  readonly running: RunningCalls;
  warn(code: WarningCode, fields: object, message: string): void;
}

/** Ends what a program does for the cluster: its subscriptions, its running calls and loops, its jobs and its shards. */
export class ClusterWork {
  readonly #node: WorkingNode;
  readonly #beganMs: number;
  readonly #callsMs: number;
  readonly #jobsMs: number;
  readonly #leastMs: number;
  #ended: Promise<void> | undefined;

  /** All waits share `limitMs`. Without it, each wait for calls has as long as a request, and jobs have no limit. */
  constructor(node: WorkingNode, limitMs: number | undefined) {
    this.#node = node;
    this.#beganMs = node.clock.now();
    this.#callsMs = limitMs === Number.POSITIVE_INFINITY ? UNLIMITED_MS : (limitMs ?? ENTRY_MS);
    this.#jobsMs = limitMs ?? Number.POSITIVE_INFINITY;
    this.#leastMs = limitMs === undefined ? ENTRY_MS : Math.min(limitMs, LEAST_MS);
  }

  /** Like end(), but first waits for what runs now, while the subscriptions still bring the replies that it may await. */
  async finish(): Promise<void> {
    const { pubSub, workers } = this.#node;
    await this.#wait(pubSub.delivered());
    await this.finishCalls();
    await this.#wait(workers.retire(), this.#jobsMs);
    await this.#waitForOwnJobs('local');
    await this.end();
  }

  end(): Promise<void> {
    this.#ended ??= this.#end();
    return this.#ended;
  }

  /** Waits for the calls that run now and for the backlog of each loop, and gives up those that are late. */
  async finishCalls(): Promise<void> {
    const { running } = this.#node;
    running.addLoops();
    const { begun } = running;
    if (running.isIdle || (await this.#wait(running.finished()))) return;
    const names = running.giveUp(begun);
    if (names.length > 0) this.#warn(`these have finished: ${names.slice(0, NAMES_MAX).join(', ')}`);
  }

  /** Listeners may submit jobs to this member's workers, and both may call the shards that no other host has taken. */
  async #end(): Promise<void> {
    const { shards, pubSub, leavers, workers, running } = this.#node;
    void workers.retire();
    if (pubSub.subscriptions.isUsed) {
      // Stay subscribed while the shards move, so that they get their messages until then. Busy listeners would
      // meanwhile begin more calls than the deadline can finish, so they are unsubscribed at once.
      await Promise.resolve().then(() => running.isIdle && shards.handOver());
      if (leavers.isUsed) await this.#wait(leavers.announce());
      await this.#wait(pubSub.unsubscribe());
      if (!(await this.#wait(pubSub.delivered()))) this.#warn('its listeners have got their last messages');
    }
    await this.finishCalls();
    // The workers close before the wait for other members' workers, which may be waiting for ours to close.
    await this.#waitForOwnJobs('local');
    if (!(await this.#wait(workers.close(), this.#jobsMs))) {
      this.#warn('its jobs have finished');
      workers.abort('the shutdown of its worker has reached its deadline');
    }
    await this.#waitForOwnJobs('all');
    if (!(await this.#wait(shards.callsEnded()))) this.#warn('its calls of shards and actors have ended');
    await shards.drain();
  }

  /** Names the member's own jobs that its stop is about to reject. */
  warnOfJobs(): void {
    const unsettled = this.#node.workers.state?.unsettled ?? [];
    const jobs = unsettled.slice(0, NAMES_MAX).map(([name, count]) => `${count} of ${JSON.stringify(name)}`);
    if (jobs.length > 0)
      this.#node.warn(
        'HEARSAY_SHUTDOWN',
        { jobs },
        `this node stops before its own jobs have finished: ${jobs.join(', ')}`,
      );
  }

  /** A queue of jobs can be far longer than any deadline, so it gets no time beyond the shared one. */
  #waitForOwnJobs(which: 'all' | 'local'): Promise<boolean> {
    return this.#wait(this.#node.workers.state?.settled(which), this.#jobsMs, 1);
  }

  async #wait(work: Promise<unknown> | undefined, limitMs = this.#callsMs, leastMs = this.#leastMs): Promise<boolean> {
    const { clock, lastingClock, isStopped } = this.#node;
    const leftMs = Math.ceil(Math.max(leastMs, this.#beganMs + limitMs - clock.now()));
    return !work || within(isStopped() ? lastingClock : clock, leftMs > TIMER_MS_MAX ? 0 : leftMs, work);
  }

  #warn(what: string): void {
    const limitMs = Math.round(this.#callsMs);
    this.#node.warn('HEARSAY_SHUTDOWN', { limitMs }, `after ${limitMs} ms, this node goes on before ${what}`);
  }
}
