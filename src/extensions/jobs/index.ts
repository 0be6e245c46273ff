/** hearsay/jobs: one of several workers does it. docs/internals/jobs.md describes the protocol. */

import { invalidArgument } from '../../core/util/error-helpers.ts';
import { type Cluster, HearsayError } from '../../index.ts';
import { nameArgument, submitOptions, workOptions } from './arguments.ts';
import type { Shared } from './channel.ts';
import { Endpoint } from './endpoint.ts';
import { HeldPolls } from './held-polls.ts';
import { Sleeper } from './sleeper.ts';
import type { JobHandler, Jobs } from './types.ts';

export type { JobContext, JobHandler, Jobs, JobWorker, SubmitOptions, WorkOptions } from './types.ts';

interface ClusterJobs extends Shared {
  readonly endpoints: Map<string, Endpoint>;
}

const clusters = new WeakMap<Cluster, ClusterJobs>();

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
  const endpoint = endpointOf(cluster, nameArgument(name));
  return {
    work(handler, options) {
      if (typeof handler !== 'function') throw invalidArgument(`handler: expected a function, got ${typeof handler}`);
      return endpoint.work(handler as JobHandler<unknown, unknown>, workOptions(options).concurrency);
    },
    submit(job, options) {
      // An async function would create further promises for each job.
      try {
        return endpoint.sender.submit(job, submitOptions(options)) as Promise<Result>;
      } catch (error) {
        return Promise.reject(error);
      }
    },
  };
}

function endpointOf(cluster: Cluster, name: string): Endpoint {
  const shared = clusters.get(cluster) ?? share(cluster);
  const { endpoints } = shared;
  const endpoint = endpoints.get(name) ?? new Endpoint(cluster, shared, name);
  endpoints.set(name, endpoint);
  return endpoint;
}

function share(cluster: Cluster): ClusterJobs {
  if (!cluster.self.extended) throw new HearsayError('ERR_TOPIC_UNSUPPORTED', 'jobs: this node has `extensions` off');
  const shared: ClusterJobs = { sleeper: new Sleeper(cluster), held: new HeldPolls(), endpoints: new Map() };
  // One listener serves all names, because an EventEmitter warns of more than ten.
  cluster.on('join', ({ name }) => {
    for (const endpoint of shared.endpoints.values()) endpoint.onJoin(name);
  });
  for (const event of ['dead', 'leave'] as const)
    cluster.on(event, ({ name }) => {
      for (const endpoint of shared.endpoints.values()) endpoint.onGone(name);
    });
  clusters.set(cluster, shared);
  return shared;
}
