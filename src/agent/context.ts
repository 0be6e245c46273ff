import type { Metric } from '../extensions/metrics/metric.ts';
import type { Cluster, Delivery } from '../index.ts';
import type { HttpServer } from './http/port.ts';
import type { AgentLog } from './log.ts';
import type { Programs } from './programs.ts';
import type { Catalog } from './services/catalog.ts';
import type { KvStore } from './services/kv-store.ts';
import type { LocalServices } from './services/local-services.ts';
import type { ShardHealth } from './shard-health.ts';
import type { SavedFiles } from './system/saved-files.ts';

/** Returns the metrics of one part of the agent. It is called whenever the metrics are read. */
export type MetricSource = () => readonly Metric[];

/** The parts of the agent that its interfaces (HTTP, metrics, handlers) can use. */
export interface AgentContext {
  readonly cluster: Cluster;
  /** Nodes and services of the whole cluster. */
  readonly catalog: Catalog;
  /** Shards and singletons of the whole cluster. */
  readonly shards: ShardHealth;
  /** What the programs of the whole cluster do. */
  readonly programs: Programs;
  /** Services that run beside this agent, and their checks. */
  readonly services: LocalServices;
  /** Keys and values for programs that were written for Consul. */
  readonly kv: KvStore;
  /** What the agent keeps on disk for its next start. */
  readonly files: SavedFiles;
  /** Which HTTP server is in use, and why; undefined until it listens. */
  readonly server?: Pick<HttpServer, 'kind' | 'reason'> | undefined;
  readonly log: AgentLog;
  /** Version of the package. */
  readonly version: string;
  readonly startedAt: number;
  /**
   * 'joining' until the first attempt to find members is over, whether it found any or not; 'leaving' as soon as the
   * agent ends. The agent counts as ready only in the state 'ready'.
   */
  readonly state: 'joining' | 'ready' | 'leaving';
  /** Parts of the agent that have metrics of their own add themselves here. */
  readonly metricSources: MetricSource[];
  /** The settings in use, each with its origin, without secrets. */
  readonly settings: Readonly<Record<string, { readonly value: unknown; readonly from: string }>>;
  /** Reads the settings again, and applies those that can change while the agent runs. Returns what changed. */
  reload(): Promise<readonly string[]>;
  /**
   * Sends bytes to the programs of all members, and also runs this agent's handlers for broadcasts. Resolves with the
   * delivery counts.
   */
  broadcast(data: Uint8Array): Promise<Delivery>;
  /**
   * Leaves the cluster and ends the process. With `isForGood`, the agent does not rejoin this cluster automatically at
   * its next start.
   */
  leave(options?: { readonly isForGood?: boolean }): Promise<void>;
}
