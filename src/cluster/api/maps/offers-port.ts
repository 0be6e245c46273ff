import { bytesOf } from '../../../core/util/bytes.ts';
import type { Clock } from '../../../core/util/clock.ts';
import { SERVICES_MAP } from '../../../core/wire/map-notes.ts';
import { offersRoom } from '../../../core/wire/offers.ts';
import type { MapOptions } from '../../../features/maps/map-options.ts';
import { KEPT_MS, Offers } from '../../../features/offers/offers.ts';
import { WORKER_PREFIX, WORKERS_MAX } from '../../../features/offers/row.ts';
import { decodeRecord, INSTANCES_MAX, KEY_BYTES_MAX, RECORD_BYTES_MAX } from '../../../features/registry/record.ts';
import type { Bridge } from '../../bridge/bridge.ts';
import type { ClusterNode } from '../node.ts';
import type { ClusterMap } from './map.ts';

/** The options of the map of offers. Its records are small, and changes must reach everybody within a second. */
const OPTIONS: MapOptions = {
  gossipIntervalMs: 100,
  // The interval is short because it bounds the harm of a lost update: a member that has not heard that an instance is
  // draining keeps calling it until the next anti-entropy exchange.
  antiEntropyIntervalMs: 5000,
  ownerTtlMs: KEPT_MS,
  // The limits keep a member that lists millions of services from filling the memory of others. `ownRecords` leaves
  // room for ended offers, which still count as records for some minutes.
  limits: { keyBytes: KEY_BYTES_MAX, valueBytes: RECORD_BYTES_MAX, ownRecords: 4 * (INSTANCES_MAX + WORKERS_MAX) },
};

export type ClusterOffers = Offers<ClusterMap>;

interface OffersNode extends ClusterNode {
  map(name: string, options?: MapOptions): ClusterMap;
  mapNames(): string[];
}

export function openOffers(cluster: OffersNode, bridge: Bridge, clock: Clock): ClusterOffers {
  return new Offers({
    node: cluster.name,
    startedMs: cluster.self.startedAt ?? 0,
    clock,
    members: () => bridge.members(),
    member: (name) => bridge.member(name),
    rowBytes: offersRoom(bytesOf(cluster.name).length),
    // The call fails only when the node has ended, and its offers with it.
    setRow: (row) => void bridge.call('setOffers', bytesOf(row)).catch(() => undefined),
    // An operator's request may have opened the map already, and options are given only when a map is opened.
    openMap: () => cluster.map(SERVICES_MAP, cluster.mapNames().includes(SERVICES_MAP) ? undefined : OPTIONS),
    startOf: (key, value) =>
      key.startsWith(WORKER_PREFIX) ? Number.parseInt(value, 10) : decodeRecord(key, value)?.bootMs,
  });
}
