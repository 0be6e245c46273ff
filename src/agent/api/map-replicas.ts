// The replicas of programs' maps that API clients make the agent keep.
import { setTimeout as sleep } from 'node:timers/promises';
import type { MapRequest } from '../../cluster/api/maps/map-requests.ts';
import { parseMixed } from '../../cluster/leaf/request.ts';
import { bytesEqual } from '../../core/util/bytes.ts';
import type { Cluster, ClusterMap, HearsayError, MapOptions } from '../../index.ts';
import { HttpError } from '../http/port.ts';
import { KV_MAP } from '../services/kv-store.ts';
import { WriteCopies } from '../services/write-copies.ts';

/**
 * Maximum number of maps that API clients can make this agent open, in addition to the agent's own maps. Each open map
 * takes memory.
 */
const OPENED_MAX = 16;
const OWN_MAPS = [KV_MAP, 'hearsay.services', 'hearsay.shards'];
/** If the other members are slow, a request goes on after this time with the records that have arrived so far, ms. */
const SYNC_MS = 2000;
/** Up to this many holders each get a copy of a write, which is much faster than waiting for it to spread. */
const COPIES_MAX = 32;

/** Returns this member's replica of a map. A new one gets the options of a member that holds the map, if any does. */
export async function replicate(cluster: Cluster, name: string, mayCreate: boolean): Promise<ClusterMap> {
  const isOpen = (): boolean => cluster.mapNames().includes(name);
  if (name === 'hearsay.services') cluster.registry();
  const options = isOpen() ? undefined : await optionsOfNew(cluster, name, mayCreate);
  // Other requests may have opened maps during the wait.
  checkRoom(cluster, name);
  if (options && !isOpen() && !OWN_MAPS.includes(name)) cluster.standbyMaps().open(name, options);
  const map = cluster.map(name, isOpen() ? undefined : options);
  await map.synced({ signal: AbortSignal.timeout(SYNC_MS) }).catch(() => undefined);
  // The replica may have been reopened with other options.
  return cluster.map(name);
}

/**
 * Returns a function that resolves when the agent's replica and the other holders have a write that one of them has
 * made, so that the write outlives the program.
 */
export function keeperOf(cluster: Cluster): (write: MapRequest & { key: string }, value?: Uint8Array) => Promise<void> {
  const copies = new WeakMap<ClusterMap, WriteCopies>();
  return async ({ map: name, key }, value) => {
    const standby = cluster.standbyMaps().get(name);
    if (!standby) return void (await replicate(cluster, name, false));
    const kept = cluster.map(name).get(key);
    // The program has made the write, and the replica may need its limits to take the value.
    if (value && !(kept && bytesEqual(kept, value)))
      await Promise.race([standby.follow(), sleep(SYNC_MS, undefined, { ref: false })]);
    const map = cluster.map(name);
    if (!copies.has(map)) copies.set(map, new WriteCopies(cluster, map, COPIES_MAX));
    await copies.get(map)?.make();
  };
}

async function optionsOfNew(cluster: Cluster, name: string, mayCreate: boolean): Promise<MapOptions> {
  checkRoom(cluster, name);
  try {
    return (await askHolder(cluster, { do: 'options', map: name })).head as MapOptions;
  } catch (error) {
    // The agent's own maps need the options with which their features open them.
    if (mayCreate && !OWN_MAPS.includes(name) && error instanceof HttpError && error.status === 404) return {};
    throw error;
  }
}

/** Throws an HttpError if opening this map would exceed OPENED_MAX. */
function checkRoom(cluster: Cluster, name: string): void {
  const counted = [...new Set([...cluster.mapNames(), name])].filter((one) => !OWN_MAPS.includes(one));
  if (counted.length > OPENED_MAX)
    throw new HttpError(409, `This member has ${OPENED_MAX} maps open, and opens no more for clients.`);
}

/** Runs a request at a member that holds the map. Rejects with an HttpError when there is none, or none answers. */
export async function askHolder(
  cluster: Cluster,
  request: MapRequest,
  value?: Uint8Array,
): Promise<ReturnType<typeof parseMixed>> {
  try {
    return parseMixed(await cluster.requestMap(request, value));
  } catch (error) {
    const { code, message } = error as HearsayError;
    if (code === 'ERR_TIMEOUT') throw new HttpError(503, message, { 'x-hearsay-code': code });
    if (code !== 'ERR_MAP_UNAVAILABLE') throw error;
    throw new HttpError(
      404,
      `No member has a map ${JSON.stringify(request.map)}. A program opens it with cluster.map().`,
    );
  }
}
