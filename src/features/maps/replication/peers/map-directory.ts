import { ByteWriter } from '../../../../core/util/byte-writer.ts';
import { bytesOf } from '../../../../core/util/bytes.ts';
import { SERVICES_MAP } from '../../../../core/wire/map-notes.ts';
import { type ResolvedMapOptions, resolveMapOptions } from '../../map-options.ts';
import { MessageReader } from '../../reconcile/codec.ts';
import { checkLimits } from '../../store/limits.ts';
import type { MapStore } from '../../store/map-store.ts';
import { KEY_SPACE, recordKey } from '../../store/record.ts';
import { isReachable, type Peer } from './peers.ts';

/** The map in which members announce their maps. All members that have any map share it. */
export const DIRECTORY = 'hearsay.maps.2';
/** Maximum number of maps that one member has open. */
export const MAPS_MAX = 10_000;
/** The gossip interval equals that of the built-in maps, so that the first records of both share a packet. */
export const DIRECTORY_OPTIONS: ResolvedMapOptions = resolveMapOptions({
  gossipIntervalMs: 100,
  antiEntropyIntervalMs: 20_000,
  certificateIntervalMs: 600_000,
});
/** `ownRecords` leaves room for the records of a member's previous process, and for deletions that are under way. */
export const DIRECTORY_LIMITS = checkLimits({ valueBytes: 64, ownRecords: 4 * MAPS_MAX });

const FLAG_LOCAL = 1;
/** The replica is an agent's, and no program uses it. */
const FLAG_STANDBY = 2;
const NOT_OPEN = new Uint8Array(0);

/** What a node knows about the members that have a map. */
export interface Holders {
  /** The members that have announced it: those of our zone first, and then by how long they have had it. */
  readonly announced: readonly string[];
  /** Those of them whose replicas are not standby replicas. */
  readonly programs: readonly { readonly name: string; readonly openedMs: number }[];
  /** False while the announcements are still being fetched. */
  readonly isFetched: boolean;
}

/**
 * Records which member has which maps. The directory is itself a replicated map, so an announcement is sent once,
 * repaired and expired like any other record. A member owns one record for each of its maps:
 *
 *   the map's name -> when the member opened it, varint ms since 1970 | flags u8
 *
 * Nearly every member has the registry's map, so for that map the rule is reversed: a member that lacks it says so, in
 * an empty record. A member that only uses the registry therefore writes nothing here.
 */
export class MapDirectory {
  /** True once this replica has caught up with the others. Until then, a missing record proves nothing. */
  isFetched = false;
  readonly #store: MapStore;
  /** When each standby replica was first opened. It keeps its age when it is reopened, as it keeps its records. */
  readonly #standbyMs = new Map<string, number>();

  /** `first` is the map that this member is about to open, if any. */
  constructor(store: MapStore, first: string | undefined) {
    this.#store = store;
    if (first !== SERVICES_MAP) this.closed(SERVICES_MAP);
  }

  opened(map: string, isLocal: boolean, isStandby: boolean): void {
    const key = keyOf(this.#store.node, map);
    if (map === SERVICES_MAP && !this.#store.get(key)) return;
    const out = new ByteWriter(16);
    if (isStandby && !this.#standbyMs.has(map)) this.#standbyMs.set(map, this.#store.wallMs);
    out.varint(this.#standbyMs.get(map) ?? this.#store.wallMs);
    out.u8((isLocal ? FLAG_LOCAL : 0) | (isStandby ? FLAG_STANDBY : 0));
    this.#store.overwrite(key, out.toBytes());
  }

  closed(map: string): void {
    const key = keyOf(this.#store.node, map);
    if (map === SERVICES_MAP) this.#store.overwrite(key, NOT_OPEN);
    else this.#store.remove([key]);
  }

  holdersOf(map: string, all: Iterable<Peer>): Holders {
    const peers = [...all].filter(isReachable);
    const holders = peers
      .map((peer) => ({ peer, far: Number(peer.zone !== undefined), ms: this.openedMs(peer, map) ?? Number.NaN }))
      .filter(({ ms }) => Number.isFinite(ms))
      .sort((a, b) => a.far - b.far || a.ms - b.ms || (a.peer.name < b.peer.name ? -1 : 1))
      .map(({ peer, ms }) => ({ name: peer.name, openedMs: ms }));
    return {
      announced: holders.map(({ name }) => name),
      programs: holders.filter(({ name }) => !this.isStandby(name, map)),
      isFetched: this.isFetched || peers.length === 0,
    };
  }

  isStandby(member: string, map: string): boolean {
    const input = new MessageReader(this.#store.get(keyOf(member, map))?.payload ?? NOT_OPEN);
    input.varint();
    return (input.u8() & FLAG_STANDBY) !== 0;
  }

  /**
   * When a peer opened a map. Infinity: it does not have the map, or keeps it to a zone that is not ours. undefined: it
   * is presumed to have the map.
   */
  openedMs(peer: Peer, map: string): number | undefined {
    const payload = this.#store.get(keyOf(peer.name, map))?.payload;
    if (payload === undefined) return map === SERVICES_MAP || !this.isFetched ? undefined : Number.POSITIVE_INFINITY;
    const input = new MessageReader(payload);
    const [openedMs, flags] = [input.varint(), input.u8()];
    const isForeign = (flags & FLAG_LOCAL) !== 0 && peer.zone !== undefined;
    return input.refused !== undefined || isForeign ? Number.POSITIVE_INFINITY : openedMs;
  }
}

function keyOf(member: string, map: string): Uint8Array {
  return recordKey(KEY_SPACE.own, bytesOf(member), bytesOf(map));
}
