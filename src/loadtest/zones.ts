import { encodeTags } from '../wire/tags.ts';
import { zoneTags } from '../wire/zone.ts';

/** Nodes are assigned to zones round-robin. With 0 zones no node has one. */
export function zoneOfNode(index: number, zones: number): string | undefined {
  return zones === 0 ? undefined : `z${index % zones}`;
}

/**
 * The metadata of a node. A zone's relays are its oldest members. Here all nodes announce the same start time, so their
 * names break the tie.
 */
export function metaOfNode(index: number, zones: number): Uint8Array | undefined {
  const zone = zoneOfNode(index, zones);
  return zone === undefined ? undefined : encodeTags(zoneTags(zone, 0));
}
