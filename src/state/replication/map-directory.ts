import { bytesOf } from '../../util/bytes.ts';
import { type ResolvedMapOptions, resolveMapOptions } from '../map-options.ts';
import { MessageReader, MessageWriter } from '../reconcile/codec.ts';
import { checkLimits } from '../store/limits.ts';
import type { MapStore } from '../store/map-store.ts';
import { recordKey, SPACE } from '../store/record.ts';

/** The map in which members announce their maps. All members with MAPS_BIT that have any map share it. */
export const DIRECTORY = 'hearsay.maps';
/**
 * The options of the directory map. Its gossip interval equals that of the service registry's map, so that the first
 * records of both maps share a packet. Tombstones are compared rarely, because the directory has almost none.
 *
 * `reliesOnRing` skips routine anti-entropy exchanges while ring heartbeats already compare the map's checksum. So the
 * directory costs an idle member no packets.
 */
export const DIRECTORY_OPTIONS: ResolvedMapOptions = {
  ...resolveMapOptions({ gossipIntervalMs: 100, antiEntropyIntervalMs: 20_000, certificateIntervalMs: 600_000 }),
  reliesOnRing: true,
};
export const DIRECTORY_LIMITS = checkLimits({ valueBytes: 1_000_000, ownRecords: 1 });

const KEY = bytesOf('maps');

/**
 * Records which member has which maps. The directory is itself a replicated map, in which each member owns one record.
 * The member rewrites that record when it opens or closes a map. The record lists, for each open map, its id (u32) and
 * when the member opened it (ms since 1970).
 *
 * An announcement is therefore sent once, repaired and expired like any other record.
 */
export class MapDirectory {
  readonly #store: MapStore;
  /** The time at which this member opened each of its maps, by map id. */
  readonly #own = new Map<number, number>();

  constructor(store: MapStore) {
    this.#store = store;
  }

  /** Announces that we have opened or closed this map. */
  announce(id: number, isOpen: boolean): void {
    if (isOpen) this.#own.set(id, this.#store.wallMs);
    else this.#own.delete(id);
    const out = new MessageWriter();
    for (const [each, openedMs] of this.#own) {
      out.word(each);
      out.varint(openedMs);
    }
    this.#store.overwrite(keyOf(this.#store.node), out.toBytes());
  }

  /** When a member opened a map. Infinity: it does not have the map. undefined: it has announced nothing yet. */
  openedMs(member: string, id: number): number | undefined {
    const payload = this.#store.get(keyOf(member))?.payload;
    if (payload === undefined) return undefined;
    const input = new MessageReader(payload);
    while (input.left > 0 && input.refused === undefined) {
      const [each, openedMs] = [input.u32(), input.varint()];
      if (each === id) return openedMs;
    }
    return Number.POSITIVE_INFINITY;
  }
}

function keyOf(member: string): Uint8Array {
  return recordKey(SPACE.own, bytesOf(member), KEY);
}
