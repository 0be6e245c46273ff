import { MessageReader, MessageWriter } from '../reconcile/codec.ts';
import type { StateEntry } from '../reconcile/port.ts';
import type { MapStore } from '../store/map-store.ts';
import { copyEntry } from '../store/record.ts';
import { type RecordName, readNames, writeNames } from './rumors.ts';

/** Approximate bytes of records for one request. */
const WANTED_BYTES_MAX = 1 << 20;
/** After requesting a record, we do not request it again for ASKED_MS. At most ASKED_MAX requests are remembered. */
const ASKED_MS = 2000;
const ASKED_MAX = 4096;

/**
 * Transfers records that are too large for a packet. A rumor carries only the name of such a record (its writer and
 * sequence), and a member that lacks the record requests it.
 */
export class LargeRecords {
  readonly #store: MapStore;
  readonly #asked = new Map<string, number>();

  constructor(store: MapStore) {
    this.#store = store;
  }

  /** Encodes a request for those records in `names` that we lack. Returns undefined when there are none. */
  request(nowMs: number, names: readonly RecordName[]): Uint8Array | undefined {
    const { log } = this.#store.table;
    const wanted = names.filter(
      ({ writer, sequence }) => !log.isCovered(writer, sequence) && this.#asks(nowMs, writer, sequence),
    );
    if (wanted.length === 0) return undefined;
    const out = new MessageWriter();
    writeNames(out, wanted);
    return out.toBytes();
  }

  /**
   * Returns the requested records, up to about `bytesMax` bytes. The requester gets the rest through an exchange.
   * Returns undefined when the request cannot be read.
   */
  answer(request: Uint8Array, bytesMax: number): StateEntry[] | undefined {
    const input = new MessageReader(request);
    const names = readNames(input);
    if (!input.isComplete()) return undefined;
    const entries: StateEntry[] = [];
    let bytesLeft = Math.min(bytesMax, WANTED_BYTES_MAX);
    for (const { writer, sequence } of names) {
      const slot = this.#store.table.log.slotOf(writer, sequence);
      if (slot < 0 || bytesLeft < 0) continue;
      const entry = copyEntry(this.#store.read(slot));
      bytesLeft -= entry.value.length;
      entries.push(entry);
    }
    return entries;
  }

  #asks(nowMs: number, writer: string, sequence: number): boolean {
    const id = `${sequence} ${writer}`;
    if ((this.#asked.get(id) ?? 0) > nowMs) return false;
    if (this.#asked.size >= ASKED_MAX) this.#asked.clear();
    this.#asked.set(id, nowMs + ASKED_MS);
    return true;
  }
}
