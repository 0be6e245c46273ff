import type { ClusterStats } from '../../cluster/bridge/stats.ts';
import { counter, gauge } from './metric.ts';
import type { Metric } from './text.ts';

/** The metrics of jobs. Each job is counted by one member, so sums over members are right. */
export function jobMetrics({ jobs = [] }: Pick<ClusterStats, 'jobs'>): Metric[] {
  const byName = (field: Exclude<keyof (typeof jobs)[number], 'name'>, divisor = 1) =>
    ['name', Object.fromEntries(jobs.map((stats) => [stats.name, stats[field] / divisor]))] as const;
  return [
    gauge('hearsay_jobs_waiting', 'Jobs of this sender that wait for a slot.', byName('waiting')),
    gauge('hearsay_jobs_oldest_waiting_seconds', 'How long the oldest has waited.', byName('oldestWaitingMs', 1000)),
    gauge('hearsay_jobs_running', 'Jobs that this worker runs.', byName('running')),
    gauge('hearsay_jobs_slots', 'Jobs that this worker can run at once.', byName('slots')),
    counter('hearsay_jobs_finished_total', 'Jobs of this sender that have resolved.', byName('finished')),
    counter('hearsay_jobs_failed_total', 'Accepted jobs of this sender that were rejected.', byName('failed')),
    counter('hearsay_jobs_repeated_total', "Attempts of this sender's jobs after their first.", byName('repeated')),
  ];
}
