import { ByteWriter } from '../../../../core/util/byte-writer.ts';
import { EntryReader, EntryWriter, entryBytesMax, MessageReader } from '../../reconcile/codec.ts';
import type { Refused, StateEntry, WriteName } from '../../reconcile/port.ts';
import type { MapStore } from '../../store/map-store.ts';
import type { RecordTable } from '../../store/record-table.ts';

/** Maximum number of new records that wait to be sent. Further records are left to anti-entropy. */
const HOT_MAX = 2048;
/**
 * A record that takes more than this share of a packet is not gossiped in full: only its id (RecordName) is. Members
 * that lack the record request it, and get it over a stream.
 */
const LARGE_SHARE = 0.6;
/** Approximate bytes of a record's name (writer, sequence, key), which is sent in place of a large record. */
const NAME_BYTES = 16;
const NAMES_MAX = 1024;

interface Hot {
  readonly slot: number;
  readonly sequence: number;
  /** `left` counts the remaining transmissions. `spare` of them are redundant, and are skipped during a burst. */
  left: number;
  spare: number;
}

/** Identifies a record by the write that created it. */
export type RecordName = Pick<WriteName, 'writer' | 'sequence'>;

/**
 * Rumor mongering (Demers et al. 1987, §1.4). In the next ticks, each new record is sent to some other members. The
 * records that have been sent least often go first. Unlike in the paper, a record is not retired at random, but after λ
 * log n transmissions, as in SWIM. Anti-entropy repairs what gets lost.
 */
export class RecordRumors {
  readonly #store: MapStore;
  /** The records to spread, by slot, so that a newer update replaces an older one. */
  readonly #hot = new Map<number, Hot>();
  /** The number of records that were left out because too many were waiting. */
  dropped = 0;

  constructor(store: MapStore) {
    this.#store = store;
  }

  get waiting(): number {
    return this.#hot.size;
  }

  /**
   * Adds a new record, which will be sent `times` times, and `spare` times more unless shorten() is called.
   * Returns false when too many are waiting.
   */
  add(slot: number, times: number, spare = 0): boolean {
    if (this.#hot.size >= HOT_MAX && !this.#hot.has(slot)) {
      this.dropped++;
      return false;
    }
    this.#hot.set(slot, { slot, sequence: this.#store.table.sequence(slot), left: times + spare, spare });
    return true;
  }

  slots(): IterableIterator<number> {
    return this.#hot.keys();
  }

  /** Removes all records, and returns the slots of those that have not been replaced. */
  take(): number[] {
    const current = [...this.#hot.values()].filter((hot) => this.#store.table.sequence(hot.slot) === hot.sequence);
    this.#hot.clear();
    return current.map(({ slot }) => slot);
  }

  delete(slot: number): void {
    this.#hot.delete(slot);
  }

  /** Drops the redundant transmissions of the queued records. Returns false when there were none. */
  shorten(): boolean {
    let isShorter = false;
    for (const hot of this.#hot.values()) {
      isShorter ||= hot.spare > 0;
      this.#countDown(hot, hot.spare);
      hot.spare = 0;
    }
    return isShorter;
  }

  /**
   * Builds up to `most` packets for each of `peers`. Records with the most remaining transmissions are packed first.
   * Each packet is built once, and sent to as many peers as its first record has transmissions left. `send` must copy
   * the packet.
   */
  pack(
    capacity: number,
    most: number,
    peers: readonly string[],
    send: (to: readonly string[], packet: Uint8Array) => void,
  ): void {
    const store = this.#store;
    const waiting: Hot[] = [];
    for (const hot of this.#hot.values()) {
      if (store.table.sequence(hot.slot) === hot.sequence) waiting.push(hot);
      else this.#hot.delete(hot.slot);
    }
    waiting.sort((a, b) => b.left - a.left);
    const packetsLeft = new Map(peers.map((peer) => [peer, most]));
    for (let next = 0; next < waiting.length && packetsLeft.size > 0; ) {
      const to = [...packetsLeft.keys()].slice(0, (waiting[next] as Hot).left);
      const draft = new Draft(capacity);
      for (let hot = waiting[next]; hot && draft.add(store.read(hot.slot)); hot = waiting[++next])
        this.#countDown(hot, to.length);
      send(to, draft.finish());
      for (const peer of to) {
        const left = (packetsLeft.get(peer) as number) - 1;
        if (left > 0) packetsLeft.set(peer, left);
        else packetsLeft.delete(peer);
      }
    }
  }

  #countDown(hot: Hot, by: number): void {
    hot.left -= by;
    if (hot.left <= 0) this.#hot.delete(hot.slot);
  }
}

export function isSentByName(entry: StateEntry, capacity: number): boolean {
  return entryBytesMax(entry) + entry.writer.length > capacity * LARGE_SHARE;
}

/** Scratch buffers in which Draft builds its packet. All instances share them, so only one may be in use at a time. */
const [draftBody, draftPacket] = [new ByteWriter(), new ByteWriter()];

/** One packet of rumors. */
class Draft {
  readonly #capacity: number;
  readonly #writer = new EntryWriter(draftBody);
  readonly #names: RecordName[] = [];
  #entries = 0;
  /** The bytes in the packet besides the full records: the count fields, and the ids of large records (#names). */
  #otherBytes = 8;

  constructor(capacity: number) {
    this.#capacity = capacity;
    draftBody.length = 0;
  }

  /** Adds a record, or its name when it is large. Returns false when the packet is full. */
  add(entry: StateEntry): boolean {
    const { writer, sequence } = entry;
    const isLarge = isSentByName(entry, this.#capacity);
    const needed = (isLarge ? NAME_BYTES : entryBytesMax(entry)) + writer.length;
    const isEmpty = this.#entries + this.#names.length === 0;
    if (!isEmpty && draftBody.length + this.#otherBytes + needed > this.#capacity) return false;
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

export function writeNames(out: ByteWriter, names: readonly RecordName[]): void {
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

/**
 * Parses a packet of rumors. In the result, `entries` are the records that `table` does not hold yet, and `copies` are
 * the slots of the records that it already holds.
 */
export function readRumors(
  bytes: Uint8Array,
  table: Pick<RecordTable, 'hash' | 'log'>,
):
  | {
      readonly entries: readonly StateEntry[];
      readonly copies: readonly number[];
      readonly names: readonly RecordName[];
    }
  | Refused {
  const input = new MessageReader(bytes);
  const copies: number[] = [];
  const entries = new EntryReader(input).entries(table.hash, (writer, sequence) => {
    const slot = table.log.slotOf(writer, sequence);
    if (slot >= 0) copies.push(slot);
    return slot < 0;
  });
  const names = readNames(input);
  return input.isComplete() ? { entries, copies, names } : (input.refused as Refused);
}

/** A message with only records, for a stream. */
export function writeEntries(entries: readonly StateEntry[]): Uint8Array {
  const out = new ByteWriter(entries.reduce((sum, entry) => sum + entryBytesMax(entry), 128));
  const writer = new EntryWriter(out);
  out.varint(entries.length);
  for (const entry of entries) writer.entry(entry);
  out.varint(0);
  return out.written;
}
