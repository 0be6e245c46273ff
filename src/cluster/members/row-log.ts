import { internerSections } from '../../kernels/arenas/interner.ts';
import type { Arena, EngineKernels } from '../../kernels/contract.ts';
import { BLOCK_BYTES_MAX, HEADER, INTERNER_ENTRY, ROW } from '../../kernels/layout.ts';

/** The arenas that a reader needs. The engine's thread replaces them when one has grown. */
export interface SharedArenas {
  readonly table: Arena;
  readonly names: Arena;
  readonly profiles: Arena;
  /** Offsets of the sections in the arena of the table. */
  readonly rowsOffset: number;
  readonly orderOffset: number;
  /** Value of HEADER.home in the table when this object was made. */
  readonly home: number;
}

export function arenasOf({ table, names, profiles }: EngineKernels): SharedArenas {
  return {
    table: table.arena,
    names: names.arena,
    profiles: profiles.arena,
    rowsOffset: table.rowsOffset,
    orderOffset: table.orderOffset,
    home: table.u32[HEADER.home / 4] as number,
  };
}

/** The words of a record. The name and then the profile follow, each padded to whole words. */
export const RECORD = {
  /** What happened: an index into MEMBER_EVENTS. */
  type: 0,
  slot: 1,
  /** The table's change counter when the row was copied. */
  changeCount: 2,
  /** Status and generation, as in the row. */
  status: 3,
  incarnation: 4,
  ext: 5,
  /** The halves of statusSinceMs, f64. */
  sinceLow: 6,
  sinceHigh: 7,
  /** Interned ids are reused. The hash shows whether one still means the same profile. */
  profileHash: 8,
  nameBytes: 9,
  profileBytes: 10,
  words: 11,
} as const;
/** Of a row's status word: without the flags, which programs do not see. */
export const STATUS_BITS = 0xffff00ff | 0;

const ROW_WORDS = ROW.stride / 4;
const ENTRY_WORDS = INTERNER_ENTRY.stride / 4;
const RECORD_WORDS_MAX = RECORD.words + BLOCK_BYTES_MAX / 2;

/** The words of an interner's arena, with the indexes of entry 0 and of the heap. */
interface Strings {
  readonly words: Int32Array;
  readonly entries: number;
  readonly heap: number;
}

function stringsOf(arena: Arena): Strings {
  const { entriesOffset, heapOffset } = internerSections(arena);
  return { words: new Int32Array(arena), entries: entriesOffset / 4 - ENTRY_WORDS, heap: heapOffset / 4 };
}

/** The index of the record behind the one at `at`. */
export function nextRecord(words: Int32Array, at: number): number {
  const nameWords = ((words[at + RECORD.nameBytes] as number) + 3) >> 2;
  return at + RECORD.words + nameWords + (((words[at + RECORD.profileBytes] as number) + 3) >> 2);
}

/**
 * Copies rows of a member table, with their names and profiles, into records that stay valid when the table
 * changes. It makes no objects. A row that another thread is writing yields a wrong record, but no error.
 */
export class RowLog {
  words = new Int32Array(0);
  /** The index behind the last record. */
  end = 0;
  arenas: SharedArenas;
  table!: Int32Array;
  #names!: Strings;
  #profiles!: Strings;

  constructor(arenas: SharedArenas) {
    this.arenas = arenas;
    this.replace(arenas);
  }

  replace(arenas: SharedArenas): void {
    this.arenas = arenas;
    this.table = new Int32Array(arenas.table);
    this.#names = stringsOf(arenas.names);
    this.#profiles = stringsOf(arenas.profiles);
  }

  /** For the engine's own thread: continues with the present arenas. Returns true when they are new. */
  follow(kernels: EngineKernels): boolean {
    const { table, names, profiles } = this.arenas;
    if (kernels.table.arena === table && kernels.names.arena === names && kernels.profiles.arena === profiles)
      return false;
    this.replace(arenasOf(kernels));
    return true;
  }

  /** The index in `table` of a row. */
  rowAt(slot: number): number {
    return (this.arenas.rowsOffset >> 2) + slot * ROW_WORDS;
  }

  profileHash(row: number): number {
    const { words, entries } = this.#profiles;
    const id = this.table[row + ROW.profileId / 4] as number;
    return words[entries + id * ENTRY_WORDS + INTERNER_ENTRY.hash / 4] as number;
  }

  append(type: number, slot: number): void {
    if (this.end + RECORD_WORDS_MAX > this.words.length) this.#grow();
    const { end: at, table, words } = this;
    const row = this.rowAt(slot);
    words[at + RECORD.type] = type;
    words[at + RECORD.slot] = slot;
    words[at + RECORD.changeCount] = table[HEADER.changeCount / 4] as number;
    words[at + RECORD.status] = (table[row + ROW.status / 4] as number) & STATUS_BITS;
    words[at + RECORD.incarnation] = table[row + ROW.incarnation / 4] as number;
    words[at + RECORD.ext] = table[row + ROW.ext / 4] as number;
    words[at + RECORD.sinceLow] = table[row + ROW.statusSinceMs / 4] as number;
    words[at + RECORD.sinceHigh] = table[row + ROW.statusSinceMs / 4 + 1] as number;
    words[at + RECORD.profileHash] = this.profileHash(row);
    this.end = at + RECORD.words;
    words[at + RECORD.nameBytes] = this.#copy(this.#names, table[row + ROW.nameId / 4] as number);
    words[at + RECORD.profileBytes] = this.#copy(this.#profiles, table[row + ROW.profileId / 4] as number);
  }

  /** Removes all records, and frees the memory that many of them took. */
  clear(): void {
    this.end = 0;
    if (this.words.length > 64 * RECORD_WORDS_MAX) this.words = new Int32Array(0);
  }

  /** Appends an interned string and returns its length in bytes. */
  #copy({ words: from, entries, heap }: Strings, id: number): number {
    const entry = entries + id * ENTRY_WORDS;
    const length = id === 0 ? 0 : Math.min((from[entry + INTERNER_ENTRY.length / 4] as number) >>> 0, BLOCK_BYTES_MAX);
    const start = heap + ((from[entry + INTERNER_ENTRY.offset / 4] as number) >> 2);
    const { end, words } = this;
    const count = (length + 3) >> 2;
    for (let i = 0; i < count; i++) words[end + i] = from[start + i] as number;
    this.end = end + count;
    return length;
  }

  #grow(): void {
    const words = new Int32Array(2 * this.words.length + RECORD_WORDS_MAX);
    words.set(this.words);
    this.words = words;
  }
}
