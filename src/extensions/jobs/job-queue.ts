import { assert } from '../../core/util/assert.ts';
import type { SubmitSettings } from './arguments.ts';
import type { Encoded } from './wire.ts';

/** A submitted job, at its sender. */
export interface Job extends Encoded {
  readonly serial: number;
  readonly settings: SubmitSettings;
  /** What it counts toward the limit of the queue, bytes. */
  readonly cost: number;
  /** The time of the submission, and the sender's count of ticks then. */
  readonly submittedMs: number;
  readonly tick: number;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: Error) => void;
  /** The attempt that runs, or that is next while the job waits. */
  attempt: number;
  /** The lost attempts that count toward `attempts`. */
  losses: number;
  isSettled: boolean;
  /** The worker that has the job; undefined while it waits. */
  worker: { abort(job: Job): void } | undefined;
  previous: Job | undefined;
  next: Job | undefined;
}

/** The waiting jobs in the order of their submission. It is a linked list, because an aborted job leaves at once. */
export class JobQueue {
  size = 0;
  first: Job | undefined;
  #last: Job | undefined;

  /** Merges jobs that return from a worker into the queue, in one pass. */
  merge(jobs: readonly Job[]): void {
    let next = this.first;
    for (const job of jobs.toSorted((a, b) => a.serial - b.serial)) {
      while (next && next.serial < job.serial) next = next.next;
      this.add(job, next);
    }
  }

  /** Adds a job before `next`, or at the end. */
  add(job: Job, next?: Job): void {
    job.next = next;
    job.previous = next ? next.previous : this.#last;
    if (job.previous) job.previous.next = job;
    else this.first = job;
    if (next) next.previous = job;
    else this.#last = job;
    this.size++;
  }

  remove(job: Job): void {
    const { previous, next } = job;
    assert(previous || this.first === job, 'only a waiting job leaves the queue');
    if (previous) previous.next = next;
    else this.first = next;
    if (next) next.previous = previous;
    else this.#last = previous;
    job.previous = undefined;
    job.next = undefined;
    this.size--;
  }

  /** Removes up to `count` jobs from the front, which take at most `bytes` together. */
  take(count: number, bytes: number): Job[] {
    const jobs: Job[] = [];
    let room = bytes;
    for (let job = this.first; job && jobs.length < count && job.bytes <= room; job = this.first) {
      room -= job.bytes;
      this.remove(job);
      jobs.push(job);
    }
    return jobs;
  }
}
