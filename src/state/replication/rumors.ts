import { EntryReader, EntryWriter, entryBytesMax, MessageReader, MessageWriter } from '../reconcile/codec.ts';
import type { Refused, StateEntry } from '../reconcile/port.ts';
import type { MapStore } from '../store/map-store.ts';
import type { RecordTable } from '../store/record-table.ts';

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
   * Makes up to `most` packets for one member, with the records that were sent least often. `send` must copy
   * them.
   */
  pack(room: number, most: number, send: (packet: Uint8Array) => void): void {
    let left = most;
    let draft = new Draft(room);
    for (const hot of this.#hot) {
      if (this.#slots.get(hot.slot) !== hot) continue;
      if (this.#store.table.sequence(hot.slot) !== hot.sequence) {
        this.#slots.delete(hot.slot);
        continue;
      }
      const entry = this.#store.read(hot.slot);
      if (!draft.add(entry)) {
        send(draft.finish());
        if (--left === 0) return;
        draft = new Draft(room);
        draft.add(entry);
      }
      this.sent++;
      if (--hot.left <= 0) this.#slots.delete(hot.slot);
    }
    if (!draft.isEmpty) send(draft.finish());
  }

  /** Sorts the records, those that were sent least often first. Call it once per tick. */
  sort(): void {
    if (this.#hot.length === 0) return;
    this.#hot = [...this.#slots.values()].sort((a, b) => b.left - a.left);
  }
}

/** All drafts of a thread use these, each during one call. */
const [draftBody, draftPacket] = [new MessageWriter(), new MessageWriter()];

/** One packet of rumors. */
class Draft {
  readonly #room: number;
  readonly #writer = new EntryWriter(draftBody);
  readonly #names: RecordName[] = [];
  #entries = 0;
  /** Bytes beside the entries: the counts and the names. */
  #otherBytes = 8;

  constructor(room: number) {
    this.#room = room;
    draftBody.length = 0;
  }

  get isEmpty(): boolean {
    return this.#entries + this.#names.length === 0;
  }

  /** Adds a record, or its name when it is large. Returns false when the packet is full. */
  add(entry: StateEntry): boolean {
    const { writer, sequence } = entry;
    const bytes = entryBytesMax(entry) + writer.length;
    const isLarge = bytes > this.#room * LARGE_SHARE;
    const needed = isLarge ? NAME_BYTES + writer.length : bytes;
    if (!this.isEmpty && draftBody.length + this.#otherBytes + needed > this.#room) return false;
    if (isLarge) {
      this.#names.push({ writer, sequence });
      this.#otherBytes += needed;
    } else {
      this.#writer.entry(entry);
      this.#entries++;
    }
    return true;
  }

  finish(): Uint8Array {
    draftPacket.length = 0;
    draftPacket.varint(this.#entries);
    draftPacket.bytes(draftBody.written);
    writeNames(draftPacket, this.#names);
    return draftPacket.written;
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

/** Reads a packet of rumors. `entries` are those that the table does not hold; most are `copies`. */
export function readRumors(
  bytes: Uint8Array,
  table: Pick<RecordTable, 'hash' | 'log'>,
):
  | { readonly entries: readonly StateEntry[]; readonly copies: number; readonly names: readonly RecordName[] }
  | Refused {
  const input = new MessageReader(bytes);
  let copies = 0;
  const entries = new EntryReader(input).entries(table.hash, (writer, sequence) => {
    const isCopy = table.log.slotOf(writer, sequence) >= 0;
    if (isCopy) copies++;
    return !isCopy;
  });
  const names = readNames(input);
  return input.isWhole() ? { entries, copies, names } : (input.refused as Refused);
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
