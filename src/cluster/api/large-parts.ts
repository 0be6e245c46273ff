// The large features. They open synchronously and cannot await an import, so Cluster.start() loads them while the
// engine's thread starts.
export { Groups } from '../../features/shards/groups.ts';
export { MapPort } from './maps/map-port.ts';
export { openOffers } from './maps/offers-port.ts';
export { openRegistry } from './maps/registry-port.ts';
