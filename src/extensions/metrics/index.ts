/** hearsay/prometheus: the metrics of a node, for programs that already serve a `/metrics` endpoint. */
import type { Cluster } from '../../cluster/cluster.ts';
import { clusterMetrics } from './cluster.ts';
import { metricsToText, TEXT_TYPE } from './metric.ts';

/** The `content-type` to send metricsText() with. */
export const contentType: string = TEXT_TYPE;

/**
 * All metrics of a node in Prometheus' text format (docs/metrics.md). Put it after the metrics that the
 * program already has: `response.end((await register.metrics()) + (await metricsText(cluster)))`.
 */
export async function metricsText(cluster: Pick<Cluster, 'stats'>): Promise<string> {
  return metricsToText(clusterMetrics(await cluster.stats()));
}
