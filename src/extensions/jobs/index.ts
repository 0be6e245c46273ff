/** hearsay/jobs: one of several workers does it. docs/internals/jobs.md describes the protocol. */

import { invalidArgument } from '../../core/util/error-helpers.ts';
import { type Cluster, HearsayError } from '../../index.ts';
import { nameArgument, submitOptions, workOptions } from './arguments.ts';
import { hasEnded, stopped } from './channel.ts';
import type { Endpoint } from './endpoint.ts';
import { MemberJobs } from './member-jobs.ts';
import type { JobHandler, Jobs } from './types.ts';

export type { JobContext, JobHandler, JobStart, Jobs, JobWorker, SubmitOptions, WorkOptions } from './types.ts';

/**
 * Submits the jobs of a name, works on them, or both (docs/jobs.md). `name` has 1 to 64 characters. Calls with the same
 * name share one queue. Throws ERR_ARGUMENT_INVALID, and ERR_TOPIC_UNSUPPORTED when `extensions` is off.
 *
 * ```ts
 * import { jobs } from 'hearsay/jobs';
 *
 * const squares = jobs<number, number>(cluster, 'squares');
 * const worker = squares.work((n) => n * n, { concurrency: 4 });
 * console.log(await squares.submit(7));
 * await worker.close();
 * ```
 */
export function jobs<Job = unknown, Result = unknown>(cluster: Cluster, name: string): Jobs<Job, Result> {
  if (typeof cluster?.owners !== 'function')
    throw invalidArgument('cluster: expected a member, from `await Cluster.start()`');
  nameArgument(name);
  if (!cluster.self.extended) throw new HearsayError('ERR_TOPIC_UNSUPPORTED', 'jobs: this node has `extensions` off');
  const member = hasEnded(cluster) ? undefined : MemberJobs.of(cluster);
  member?.noteName(name);
  const endpoint = (): Endpoint => {
    if (!member || hasEnded(cluster)) throw stopped(name);
    return member.endpoint(name);
  };
  return {
    work(handler, options) {
      if (typeof handler !== 'function') throw invalidArgument(`handler: expected a function, got ${typeof handler}`);
      const { concurrency } = workOptions(options);
      return endpoint().work(handler as JobHandler<unknown, unknown>, concurrency);
    },
    submit(job, options) {
      // An async function would create further promises for each job.
      try {
        const settings = submitOptions(options);
        return endpoint().sender.submit(job, settings) as Promise<Result>;
      } catch (error) {
        return Promise.reject(error);
      }
    },
  };
}
