import { internerSections } from '../../kernels/arenas/interner.ts';
import { metaEnd, startOf } from '../../kernels/arenas/profile.ts';
import { type Arena, PROFILE } from '../../kernels/contract.ts';
import { HEADER, INTERNER, INTERNER_ENTRY, ROW, TABLE } from '../../kernels/layout.ts';
import type { MemberInfo } from '../../protocol/base/types.ts';
import { textOf } from '../../util/bytes.ts';
import { EXT, type Status } from '../../wire/constants.ts';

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

/**
 * After this many attempts a reader uses its previous snapshot. Most attempts only read the sequence word.
 */
const ATTEMPTS_MAX = 100_000;
/** It does the same after it has copied so many bytes that the engine changed meanwhile. */
const WASTED_BYTES_MAX = 64 * 1048576;
/** How often a reader without a previous snapshot waits for the engine's thread, and how long each time. */
const PAUSES_MAX = 1000;
const PAUSE_MS = 1;

/** Words of four bytes. */
const ROW_WORDS = ROW.stride / 4;
const ENTRY_WORDS = INTERNER_ENTRY.stride / 4;

/**
 * Reads the member table that an engine on another thread keeps in shared memory. It sends no messages and
 * does not wait for that thread.
 *
 * The engine makes the table's sequence word odd before it changes anything (names and profiles too), and
 * even afterwards. The reader copies the used parts of the three arenas. It reads the word before and after,
 * and starts again if the word has changed. It copies only when the change counter has changed, so reading an
 * idle cluster costs two loads. When the engine moves to larger arenas, the old ones stay as they were. So a
 * reader that does not know this yet gets old but consistent data.
 */
export class SharedTableReader {
  #arenas: SharedArenas;
  #header: Uint32Array;
  #members: readonly MemberInfo[] = [];
  #changeCount = -1;
  /** What the last members were made of. */
  #last: { readonly rows: Uint32Array; readonly entries: Uint32Array } | undefined;
  /** The last members by slot. Rows that did not change keep their objects. */
  #infos: (MemberInfo | undefined)[] = [];

  constructor(arenas: SharedArenas) {
    this.#arenas = arenas;
    this.#header = new Uint32Array(arenas.table, 0, TABLE.outOffset / 4);
  }

  /** Continues with larger arenas. */
  replace(arenas: SharedArenas): void {
    this.#arenas = arenas;
    this.#header = new Uint32Array(arenas.table, 0, TABLE.outOffset / 4);
    this.#changeCount = -1;
    this.#last = undefined;
  }

  /** True when the engine uses larger arenas now, so that this data no longer changes. */
  get isStale(): boolean {
    return Atomics.load(this.#header, HEADER.home / 4) !== this.#arenas.home;
  }

  /** All rows in the order of the probe list, with dead and left members. */
  read(): readonly MemberInfo[] {
    for (let pauses = 0; !this.#update() && this.#members.length === 0 && pauses < PAUSES_MAX; pauses++) {
      // The system has stopped the engine's thread while it writes, and there is no older list.
      const header = new Int32Array(this.#arenas.table as SharedArrayBuffer);
      Atomics.wait(header, HEADER.seq / 4, Atomics.load(header, HEADER.seq / 4), PAUSE_MS);
    }
    return this.#members;
  }

  /** Returns false when the engine was writing all the time. */
  #update(): boolean {
    const seqWord = HEADER.seq / 4;
    const changeWord = HEADER.changeCount / 4;
    for (let attempt = 0, wasted = 0; attempt < ATTEMPTS_MAX && wasted < WASTED_BYTES_MAX; attempt++) {
      const before = Atomics.load(this.#header, seqWord);
      if (before & 1) continue;
      const changeCount = Atomics.load(this.#header, changeWord);
      if (changeCount === this.#changeCount) return true;
      const copy = this.#copy();
      // This must not be a plain load: on some machines the reads above could still happen after it. A
      // read-modify-write comes after them. It also comes before any later change, because the owner changes
      // this word only with Atomics.add (fetch_add), so its next add sees the one here. Adding 0 does not
      // change the owner's count.
      if (Atomics.add(this.#header, seqWord, 0) !== before) {
        wasted += copy.rows.byteLength + copy.names.heap.length + copy.profiles.heap.length;
        continue;
      }
      this.#members = this.#decode(copy);
      this.#changeCount = changeCount;
      return true;
    }
    return false;
  }

  /**
   * Compares words with those of the last copy, which lie side by side. Looking into ten thousand objects
   * takes five times as long.
   */
  #decode({ rows, order, names, profiles }: TableCopy): readonly MemberInfo[] {
    const { entries } = profiles;
    const before = this.#last;
    const members = new Array<MemberInfo>(order.length);
    // With its full length from the start: an array that is filled in any order becomes a slow dictionary.
    const infos = new Array<MemberInfo | undefined>(rows.length / ROW_WORDS);
    for (let i = 0; i < order.length; i++) {
      const slot = order[i] as number;
      const at = slot * ROW_WORDS;
      const profile = rows[at + ROW.profileId / 4] as number;
      const entry = (profile - 1) * ENTRY_WORDS;
      let info = this.#infos[slot];
      if (
        info === undefined ||
        before === undefined ||
        // Status, flags and generation in one word. The generation shows when another member uses the row.
        before.rows[at + ROW.status / 4] !== rows[at + ROW.status / 4] ||
        before.rows[at + ROW.ext / 4] !== rows[at + ROW.ext / 4] ||
        before.rows[at + ROW.incarnation / 4] !== rows[at + ROW.incarnation / 4] ||
        before.rows[at + ROW.statusSinceMs / 4] !== rows[at + ROW.statusSinceMs / 4] ||
        before.rows[at + ROW.statusSinceMs / 4 + 1] !== rows[at + ROW.statusSinceMs / 4 + 1] ||
        before.rows[at + ROW.profileId / 4] !== profile ||
        // Ids are reused. The hash and length of the bytes show whether this one still means the same
        // profile.
        before.entries[entry + INTERNER_ENTRY.hash / 4] !== entries[entry + INTERNER_ENTRY.hash / 4] ||
        before.entries[entry + INTERNER_ENTRY.length / 4] !== entries[entry + INTERNER_ENTRY.length / 4]
      ) {
        const ext = rows[at + ROW.ext / 4] as number;
        info = {
          name: textOf(bytesOfId(names, rows[at + ROW.nameId / 4] as number)),
          ...decodeProfile(bytesOfId(profiles, profile)),
          incarnation: rows[at + ROW.incarnation / 4] as number,
          status: ((rows[at + ROW.status / 4] as number) & 255) as Status,
          statusSinceMs: new Float64Array(rows.buffer, slot * ROW.stride + ROW.statusSinceMs, 1)[0] as number,
          stalled: (ext & EXT.stalled) !== 0,
          extended: (ext & EXT.present) !== 0,
          replicates: (ext & EXT.state) !== 0,
          unpacks: (ext & EXT.packed) !== 0,
        };
      }
      infos[slot] = info;
      members[i] = info;
    }
    this.#infos = infos;
    this.#last = { rows, entries };
    return members;
  }

  /**
   * Copies views, not arenas. A slice of an arena would be shared memory too. The garbage collector does not
   * count such memory, so hundreds of megabytes of old copies would stay.
   */
  #copy(): TableCopy {
    const { table, names, profiles, rowsOffset, orderOffset } = this.#arenas;
    const live = this.#header[HEADER.live / 4] as number;
    const rowTop = this.#header[TABLE.rowTop / 4] as number;
    return {
      rows: new Uint32Array(table, rowsOffset, rowTop * ROW_WORDS).slice(),
      order: new Uint32Array(table, orderOffset, live).slice(),
      names: copyInterner(names),
      profiles: copyInterner(profiles),
    };
  }
}

interface TableCopy {
  readonly rows: Uint32Array;
  readonly order: Uint32Array;
  readonly names: InternerCopy;
  readonly profiles: InternerCopy;
}

interface InternerCopy {
  readonly entries: Uint32Array;
  readonly heap: Uint8Array;
}

function copyInterner(arena: Arena): InternerCopy {
  const { entriesOffset, heapOffset } = internerSections(arena);
  const words = new Uint32Array(arena, 0, INTERNER.headsOffset / 4);
  return {
    entries: new Uint32Array(arena, entriesOffset, (words[INTERNER.idTop / 4] as number) * ENTRY_WORDS).slice(),
    heap: new Uint8Array(arena, heapOffset, words[INTERNER.heapTop / 4]).slice(),
  };
}

function bytesOfId(interner: InternerCopy, id: number): Uint8Array {
  const at = (id - 1) * ENTRY_WORDS;
  const offset = interner.entries[at + INTERNER_ENTRY.offset / 4] as number;
  const length = interner.entries[at + INTERNER_ENTRY.length / 4] as number;
  return interner.heap.subarray(offset, offset + length);
}

/** Most members of a cluster have the same six version bytes, so they share one array. */
let lastVersions: readonly number[] = Object.freeze([0, 0, 0, 0, 0, 0]);

function versionsOf(profile: Uint8Array): readonly number[] {
  for (let i = 0; i < lastVersions.length; i++) {
    if (profile[PROFILE.vsn + i] === lastVersions[i]) continue;
    lastVersions = Object.freeze([...profile.subarray(PROFILE.vsn, PROFILE.vsn + lastVersions.length)]);
    break;
  }
  return lastVersions;
}

/** Address, metadata, start and versions of a profile. The metadata is a copy. */
function decodeProfile(profile: Uint8Array): Pick<MemberInfo, 'address' | 'meta' | 'vsn' | 'startedMs'> {
  const ipLength = profile[PROFILE.ipLength] as number;
  const ipEnd = PROFILE.ip + ipLength;
  return {
    address: {
      ip: profile.slice(PROFILE.ip, ipEnd),
      port: ((profile[PROFILE.port] as number) << 8) | (profile[PROFILE.port + 1] as number),
    },
    meta: profile.slice(ipEnd, metaEnd(profile, 0, profile.length)),
    startedMs: startOf(profile, 0, profile.length),
    vsn: versionsOf(profile),
  };
}
