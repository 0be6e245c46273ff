import { AgentLogbook } from '../../src/agent/log.ts';
import { Programs } from '../../src/agent/programs.ts';
import { Catalog } from '../../src/agent/services/catalog.ts';
import { KvStore } from '../../src/agent/services/kv-store.ts';
import { LocalServices } from '../../src/agent/services/local-services.ts';
import { ShardHealth } from '../../src/agent/shard-health.ts';
import { SavedFiles } from '../../src/agent/system/saved-files.ts';
import { systemClock } from '../../src/cluster/bridge/system-clock.ts';
import type { Cluster } from '../../src/index.ts';

/** What parts of the agent know of it, around any cluster, for tests of one part. The log prints nothing. */
export function fakeContext(cluster: Cluster) {
  const log = new AgentLogbook('error', () => undefined);
  return {
    cluster,
    catalog: new Catalog(cluster),
    programs: new Programs(cluster, systemClock(true)),
    shards: new ShardHealth(cluster, systemClock(true)),
    services: new LocalServices(cluster, log, systemClock(true)),
    kv: new KvStore(cluster),
    files: new SavedFiles(log),
    log,
    version: '1.2.3',
    startedAt: 1_700_000_000_000,
    state: 'ready' as const,
    metricSources: [],
    settings: {},
    broadcast: (data: Uint8Array) => cluster.broadcast(data),
    reload: async () => [],
    leave: async () => undefined,
  };
}
