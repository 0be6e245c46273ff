import type { Clock } from '../../../core/util/clock.ts';
import { SERVICES_MAP } from '../../../core/wire/map-notes.ts';
import { zoneOf } from '../../../core/wire/zone.ts';
import { callLayer } from '../../../features/layers/call.ts';
import type { MapOptions } from '../../../features/maps/map-options.ts';
import type { RegistryPort } from '../../../features/registry/port.ts';
import { INSTANCES_MAX, KEY_BYTES_MAX, RECORD_BYTES_MAX } from '../../../features/registry/record.ts';
import { Registry, type RegistryOptions } from '../../../features/registry/registry.ts';
import type { Bridge } from '../../bridge/bridge.ts';
import type { ClusterSettings } from '../../options.ts';
import { distancesTo, roundTripsByName } from '../calls/nearest.ts';
import type { Requests } from '../calls/requests.ts';
import type { ClusterNode } from '../node.ts';
import type { ClusterMap } from './map.ts';

/**
 * The options of the registry's map. Its records are small, and changes must reach everybody within a second. When many
 * members fail at once, the registry keeps using those members' records for a while. `ownerTtlMs` must be longer than
 * that period, or the map would remove the records while they are in use.
 */
const OPTIONS: MapOptions = {
  gossipIntervalMs: 100,
  // The interval is short because it bounds the harm of a lost update: a member that has not heard that an instance is
  // draining keeps calling it until the next anti-entropy exchange.
  antiEntropyIntervalMs: 5000,
  ownerTtlMs: 120_000,
  // The limits keep a member that lists millions of services from filling the memory of others. `ownRecords` is above
  // INSTANCES_MAX because a closed instance still counts as a record for some minutes.
  limits: { keyBytes: KEY_BYTES_MAX, valueBytes: RECORD_BYTES_MAX, ownRecords: 4 * INSTANCES_MAX },
};

interface RegistryNode extends ClusterNode {
  map(name: string, options?: MapOptions): ClusterMap;
  mapNames(): string[];
  ping(member: string): Promise<number>;
}

/** Makes the registry of a cluster. Warns once when failures will be detected late. */
export function openRegistry(
  cluster: RegistryNode,
  bridge: Bridge,
  clock: Clock,
  { profile, tuning }: ClusterSettings,
  warn: RegistryPort['warn'],
  requests: Requests,
  options: RegistryOptions | undefined,
): Registry {
  const warnOnce: RegistryPort['warn'] = (code, fields, message) => {
    // `profile` is undefined only in a simulation, which has no operator to warn.
    if (profile !== undefined) warn(code, fields, message);
  };
  const port: RegistryPort = {
    node: cluster.name,
    startedMs: cluster.self.startedAt ?? 0,
    clock,
    // It is open already if an earlier call has had wrong options.
    map: cluster.map(SERVICES_MAP, cluster.mapNames().includes(SERVICES_MAP) ? undefined : OPTIONS),
    members: () => bridge.members(),
    afterWork: () => bridge.afterWork?.(),
    distances: async () => roundTripsByName(await distancesTo(bridge.members(), cluster)),
    zoneOf: (meta) => zoneOf(meta)?.name,
    ping: (member) => cluster.ping(member),
    explain: (member, key) => clock.during(requests.explain(member, key)),
    warn: warnOnce,
  };
  const registry = new Registry(port, options);
  requests.explainer = (key) => registry.explainOwn(key);
  if (zoneOf(cluster.self.meta)) void noteLostZones(cluster, registry);
  if (profile !== 'fast' && !tuning.ringIntervalMs) {
    warnOnce(
      'HEARSAY_SLOW_REGISTRY',
      { profile },
      `${JSON.stringify(cluster.name)} has the profile '${profile}', so a crashed instance stays in rotation for 5 to 15 s; with profile: 'fast' on all members it is 1 s`,
    );
  }
  return registry;
}

/** Notifies a new registry of the zones that are already lost. */
async function noteLostZones(cluster: RegistryNode, registry: Registry): Promise<void> {
  // The call rejects if the cluster has stopped meanwhile. There is then nothing to report.
  const lines = await callLayer(cluster, 'zones', 'lines').catch(() => []);
  for (const { zone, isReachable } of lines) if (!isReachable) registry.onZoneChange(zone, true);
}
