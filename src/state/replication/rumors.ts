import { EntryReader, EntryWriter, entryBytesMax, MessageReader, MessageWriter } from '../reconcile/codec.ts';
import type { Refused, StateEntry } from '../reconcile/port.ts';
import type { MapStore } from '../store/map-store.ts';

/** Most new records that wait to be sent. Anti-entropy finds the others. */
const HOT_MAX = 2048;
/**
 * A record that needs a larger part of a packet than this is announced by name. Members that do not have it
 * request it, and get it over a stream.
 */
const LARGE_SHARE = 0.6;
/** Approximate bytes of an announcement: writer, sequence, key. */
const NAME_BYTES = 16;
const NAMES_MAX = 1024;

interface Hot {
  readonly slot: number;
  readonly sequence: number;
  left: number;
}

/** The name of a record. */
export interface RecordName {
  readonly writer: string;
  readonly sequence: number;
}

/**
 * Rumor mongering (Demers et al. 1987, §1.4, but with SWIM's limit of λ log n instead of a random end). New
 * records are sent to some other members in the next ticks, those that were sent least often first.
 * Anti-entropy finds what gets lost.
 */
export class Rumors {
  readonly #store: MapStore;
  #hot: Hot[] = [];
  /** Entries of #hot by slot, so that a newer update replaces an older one. */
  readonly #slots = new Map<number, Hot>();
  /** Records that were left out because too many were waiting. */
  dropped = 0;
  sent = 0;

  constructor(store: MapStore) {
    this.#store = store;
  }

  get waiting(): number {
    return this.#slots.size;
  }

  /** Adds a new record, which will be sent `times` times. Returns false when too many are waiting. */
  add(slot: number, times: number): boolean {
    if (times < 1) return true;
    if (this.#slots.size >= HOT_MAX && !this.#slots.has(slot)) {
      this.dropped++;
      return false;
    }
    const hot = { slot, sequence: this.#store.table.sequence(slot), left: times };
    this.#slots.set(slot, hot);
    this.#hot.push(hot);
    if (this.#hot.length > 2 * HOT_MAX) this.#hot = [...this.#slots.values()];
    return true;
  }

  /**
   * Makes one packet for one member, with the records that were sent least often; undefined when none are
   * waiting. `skip` contains the records of this tick's earlier packets to the same member.
   */
  packet(room: number, skip: Set<number>): Uint8Array | undefined {
    const out = new MessageWriter(room);
    const body = new MessageWriter(room);
    const writer = new EntryWriter(body);
    const names: RecordName[] = [];
    let entries = 0;
    let used = 8;
    for (const hot of this.#hot) {
      if (this.#slots.get(hot.slot) !== hot || skip.has(hot.slot)) continue;
      if (this.#store.table.sequence(hot.slot) !== hot.sequence) {
        this.#slots.delete(hot.slot);
        continue;
      }
      const entry = this.#store.read(hot.slot);
      const bytes = entryBytesMax(entry) + entry.writer.length;
      if (bytes > room * LARGE_SHARE) {
        const nameBytes = NAME_BYTES + entry.writer.length;
        if (used + nameBytes > room) continue;
        names.push({ writer: entry.writer, sequence: entry.sequence });
        used += nameBytes;
      } else {
        if (used + bytes > room) break;
        writer.entry(entry);
        entries++;
        used += bytes;
      }
      skip.add(hot.slot);
      this.sent++;
      if (--hot.left <= 0) this.#slots.delete(hot.slot);
    }
    if (entries + names.length === 0) return undefined;
    out.varint(entries);
    out.bytes(body.toBytes());
    writeNames(out, names);
    return out.toBytes();
  }

  /** Sorts the records, those that were sent least often first. Call it once per tick. */
  sort(): void {
    if (this.#hot.length === 0) return;
    this.#hot = [...this.#slots.values()].sort((a, b) => b.left - a.left);
  }
}

export function writeNames(out: MessageWriter, names: readonly RecordName[]): void {
  out.varint(names.length);
  const writer = new EntryWriter(out);
  for (const { writer: name, sequence } of names) {
    writer.writer(name);
    out.varint(sequence);
  }
}

export function readNames(input: MessageReader): RecordName[] {
  const names: RecordName[] = [];
  const reader = new EntryReader(input);
  for (let left = Math.min(NAMES_MAX, input.count(2)); left > 0 && input.refused === undefined; left--) {
    const { name } = reader.writer();
    names.push({ writer: name, sequence: input.varint() });
  }
  return names;
}

/** Reads a packet of rumors. */
export function readRumors(
  bytes: Uint8Array,
): { readonly entries: readonly StateEntry[]; readonly names: readonly RecordName[] } | Refused {
  const input = new MessageReader(bytes);
  const entries = new EntryReader(input).entries();
  const names = readNames(input);
  return input.isWhole() ? { entries, names } : (input.refused as Refused);
}

/** A message with only records, for a member that requested them by name. */
export function writeEntries(entries: readonly StateEntry[]): Uint8Array {
  const out = new MessageWriter();
  const writer = new EntryWriter(out);
  out.varint(entries.length);
  for (const entry of entries) writer.entry(entry);
  out.varint(0);
  return out.toBytes();
}
