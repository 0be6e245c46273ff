import type { Interner } from '../../core/kernels/contract.ts';
import { stringLength, stringOffset } from '../../core/protocol/table/interned.ts';
import type { Address } from '../../core/util/address.ts';
import { encodeTags } from '../../core/wire/tags.ts';
import { zoneTags } from '../../core/wire/zone.ts';

/**
 * Node i has the IP address 127.64.0.1 + i, and the port of its thread. On Linux all of 127.0.0.0/8 is loopback. For
 * other systems, see loopback.ts.
 */
const FIRST = 64;
/** The address of node 0 as a number. */
export const FIRST_IP = (127 << 24) + (FIRST << 16) + 1;
const ZERO = '0'.charCodeAt(0);

export function ipOf(index: number, out = new Uint8Array(4)): Uint8Array {
  const number = index + 1;
  out[0] = 127;
  out[1] = FIRST + (number >>> 16);
  out[2] = number >>> 8;
  out[3] = number;
  return out;
}

/** Returns the index of the node with this IP address, or -1 when it is no node's address. */
export function indexOf(ip: Uint8Array): number {
  if (ip.length !== 4 || ip[0] !== 127 || (ip[1] as number) < FIRST) return -1;
  return ((((ip[1] as number) - FIRST) << 16) | ((ip[2] as number) << 8) | (ip[3] as number)) - 1;
}

export function nameOf(index: number): string {
  return `n${index}`;
}

/** Nodes are assigned to threads round-robin, so that a fault of neighbouring nodes affects all threads. */
function threadOf(index: number, threads: number): number {
  return index % threads;
}

/** Returns the address of a node. `ports` has either one port for each thread, or one for each node. */
export function addressOf(index: number, ports: readonly number[]): Address {
  return { ip: ipOf(index), port: ports[threadOf(index, ports.length)] as number };
}

/** Index of a node by its name. */
export function indexOfName(name: string): number {
  return Number(name.slice(1));
}

/**
 * Like indexOfName(), but takes the name's interned id. A test can have a million dead declarations, and this avoids
 * creating a string for each.
 */
export function indexOfInterned(names: Interner, id: number): number {
  const start = stringOffset(names, id);
  let index = 0;
  for (let at = start + 1, end = start + stringLength(names, id); at < end; at++)
    index = 10 * index + (names.u8[at] as number) - ZERO;
  return index;
}

/** Nodes are assigned to zones round-robin. With 0 zones no node has one. */
export function zoneOfNode(index: number, zones: number): string | undefined {
  return zones === 0 ? undefined : `z${index % zones}`;
}

/**
 * Returns the metadata of a node: its zone and a start time of 0. The start time normally selects a zone's relays,
 * which are its oldest members. Here it is the same for all nodes, so the relays are selected by name.
 */
export function metaOfNode(index: number, zones: number): Uint8Array | undefined {
  const zone = zoneOfNode(index, zones);
  return zone === undefined ? undefined : encodeTags(zoneTags(zone, 0));
}
