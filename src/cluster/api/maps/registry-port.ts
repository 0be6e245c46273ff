import type { Clock } from '../../../core/util/clock.ts';
import { zoneOf } from '../../../core/wire/zone.ts';
import { callLayer } from '../../../features/layers/call.ts';
import type { RegistryPort } from '../../../features/registry/port.ts';
import { Registry, type RegistryOptions } from '../../../features/registry/registry.ts';
import type { Bridge } from '../../bridge/bridge.ts';
import type { ClusterSettings } from '../../options.ts';
import { distancesTo, roundTripsByName } from '../calls/nearest.ts';
import type { Requests } from '../calls/requests.ts';
import type { ClusterNode } from '../node.ts';
import type { Loops } from '../shutdown/loops.ts';

interface RegistryNode extends ClusterNode {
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
  loops: Loops,
  offers: RegistryPort['offers'],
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
    offers,
    members: () => bridge.members(),
    afterWork: () => bridge.afterWork?.(),
    followLoops: (iterator, source) => loops.follow(iterator, source),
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
