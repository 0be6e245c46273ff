import { memberTableSections } from '../../core/kernels/arenas/member-table.ts';
import type { Arena, EngineKernels } from '../../core/kernels/contract.ts';
import { JsInterner } from '../../core/kernels/js/interner.ts';
import { RowCopier } from '../../core/kernels/js/row-copier.ts';
import { HEADER, TABLE } from '../../core/kernels/layout.ts';
import type { MemberInfo } from '../../core/protocol/base/types.ts';
import { bytesOf } from '../../core/util/bytes.ts';
import type { MemberRow } from './member-row.ts';
import { RowCache } from './row-cache.ts';

/**
 * After this many attempts at a consistent read, a reader uses its previous snapshot. Most attempts are cheap: they
 * only read the table's sequence lock and find that the engine is writing.
 */
const ATTEMPTS_MAX = 100_000;
/**
 * A reader discards the rows that it has read if the engine changed the table meanwhile. It then tries again. Once it
 * has discarded this many rows, which takes about 5 ms, it gives up and returns its previous snapshot.
 */
const WASTED_ROWS_MAX = 300_000;
/** A reader that has no previous snapshot to return waits for the engine up to PAUSES_MAX times, PAUSE_MS each. */
const PAUSES_MAX = 1000;
const PAUSE_MS = 1;
const SEQ = HEADER.seq / 4;

/** The memory arenas needed to read the member table. The engine's thread replaces them when one has grown. */
export interface SharedArenas {
  readonly table: Arena;
  readonly names: Arena;
  readonly profiles: Arena;
  /** Offsets of the sections in the arena of the table. */
  readonly rowsOffset: number;
  readonly orderOffset: number;
  /** The table's HEADER.arenaEpoch when this object was made. If the epoch has changed, these arenas are stale. */
  readonly home: number;
}

export function arenasOf({ table, names, profiles }: EngineKernels): SharedArenas {
  return {
    table: table.arena,
    names: names.arena,
    profiles: profiles.arena,
    rowsOffset: table.rowsOffset,
    orderOffset: table.orderOffset,
    home: table.u32[HEADER.arenaEpoch / 4] as number,
  };
}

/**
 * Reads the member table of an engine, which may run on another thread. It sends no messages and does not
 * wait for that thread.
 *
 * The engine sets the table's sequence word to an odd value before it changes anything (names and profiles too), and to
 * an even value when it is done. The reader copies only the rows that differ from its cached ones. It reads the
 * sequence word before and after copying, and starts again if the word has changed. Reading an idle cluster costs two
 * loads. When the engine moves to a larger table, the old one stays as it was, so a reader that does not have the new
 * one yet gets old data.
 */
export class SharedTableReader {
  #arenas!: SharedArenas;
  #copier!: RowCopier;
  readonly #cache: RowCache;
  /**
   * The engine's kernels; set only if the engine runs on this thread. Through them the reader sees for itself when the
   * table has moved to larger arenas, so nobody has to call replace().
   */
  #kernels: EngineKernels | undefined;
  #members: readonly MemberInfo[] = [];
  #changeCount: number | undefined;
  #index: { readonly names: JsInterner; readonly slotOf: number } | undefined;

  constructor(arenas: SharedArenas, cache = new RowCache()) {
    this.#cache = cache;
    this.replace(arenas);
  }

  /** A reader for an engine on this thread. */
  static of(kernels: EngineKernels): SharedTableReader {
    const reader = new SharedTableReader(arenasOf(kernels));
    reader.#kernels = kernels;
    return reader;
  }

  /** Switches to the new memory (arenas) to which the engine has moved the table when it grew. */
  replace(arenas: SharedArenas): void {
    this.#arenas = arenas;
    this.#copier = new RowCopier(arenas.table, arenas.names, arenas.profiles);
    this.#changeCount = undefined;
    this.#index = undefined;
  }

  /** True when the engine has moved the table to larger arenas, so that the ones we read are no longer updated. */
  get isStale(): boolean {
    return Atomics.load(this.#copier.table, HEADER.arenaEpoch / 4) >>> 0 !== this.#arenas.home;
  }

  /**
   * All rows in the order of the probe list, with dead and left members. Returns the same array until something
   * changes.
   */
  read(): readonly MemberInfo[] {
    this.#follow();
    const { table } = this.#copier;
    for (let pauses = 0; !this.#update() && this.#members.length === 0 && pauses < PAUSES_MAX; pauses++) {
      // Wait for the engine's thread. The operating system has preempted it during a write, and we have no older
      // snapshot to return.
      Atomics.wait(table, SEQ, Atomics.load(table, SEQ), PAUSE_MS);
    }
    return this.#members;
  }

  /** Looks up one member by name, using the engine's name index in shared memory. */
  find(name: string): MemberInfo | undefined {
    this.#follow();
    const { table } = this.#copier;
    this.#index ??= {
      names: new JsInterner(this.#arenas.names),
      slotOf: memberTableSections(this.#arenas.table).slotOfOffset / 4,
    };
    const bytes = bytesOf(name);
    // U+FFFD in a name may stand for bytes that were not valid UTF-8. Encoding the name would not restore those bytes,
    // so a lookup in the index would miss. For such a name, start at ATTEMPTS_MAX, which skips this loop and falls
    // through to the linear search below.
    for (let attempt = name.includes('\ufffd') ? ATTEMPTS_MAX : 0; attempt < ATTEMPTS_MAX; attempt++) {
      const before = Atomics.load(table, SEQ);
      if (before & 1) continue;
      const id = this.#index.names.lookup(bytes);
      const slot = id === 0 ? -1 : (table[this.#index.slotOf + id] ?? 0) - 1;
      if (!this.#refresh(slot < 0 ? [] : [slot], before)) continue;
      return slot < 0 ? undefined : this.#cache.rows[slot];
    }
    return this.read().find((member) => member.name === name);
  }

  #follow(): void {
    const kernels = this.#kernels;
    if (kernels && !this.#copier.reads(kernels.table.arena, kernels.names.arena, kernels.profiles.arena))
      this.replace(arenasOf(kernels));
  }

  /** Updates the snapshot. Returns false when it gives up because the engine's writes disturbed every attempt. */
  #update(): boolean {
    const { table } = this.#copier;
    for (let attempt = 0, wasted = 0; attempt < ATTEMPTS_MAX && wasted < WASTED_ROWS_MAX; attempt++) {
      const before = Atomics.load(table, SEQ);
      if (before & 1) continue;
      const changeCount = Atomics.load(table, HEADER.changeCount / 4);
      if (changeCount === this.#changeCount) return true;
      const first = this.#arenas.orderOffset / 4;
      const order = table.slice(first, first + (table[HEADER.live / 4] as number));
      wasted += order.length;
      // This node's own row can change without an event.
      const self = (table[TABLE.selfSlot / 4] as number) - 1;
      if (!this.#refresh(self < 0 ? [] : [self], before)) continue;
      if (!this.#cache.isCurrentAt(changeCount) && !this.#refresh(order, before)) continue;
      if (!this.isStale) this.#cache.setCurrentAt(changeCount);
      const { rows } = this.#cache;
      const members = new Array<MemberInfo>(order.length);
      for (let i = 0; i < order.length; i++) members[i] = rows[order[i] as number] as MemberRow;
      this.#members = members;
      this.#changeCount = changeCount;
      return true;
    }
    return false;
  }

  /**
   * Updates the cache for those `slots` whose rows have changed. Returns false if the engine has written to the table
   * meanwhile, that is, if the sequence lock no longer has the value `before`.
   */
  #refresh(slots: ArrayLike<number>, before: number): boolean {
    const changed = this.#copier.changed(slots, this.#cache.rows);
    if (changed.length === 0) return this.#isUnchanged(before);
    const words = new Int32Array(this.#copier.wordsOf(changed));
    this.#copier.copy(0, changed, words, 0);
    if (!this.#isUnchanged(before)) return false;
    this.#cache.take(words);
    return true;
  }

  /**
   * Checks that the sequence word is still `before`, which proves that the rows did not change while we read them.
   *
   * It reads the word with an atomic add of 0 instead of a load, because some CPUs could delay our reads of the rows
   * until after a load. The add is ordered after those reads. It is also ordered before the engine's next change: the
   * engine updates the word only with Atomics.add (fetch_add), so its next add observes ours.
   */
  #isUnchanged(before: number): boolean {
    return Atomics.add(this.#copier.table, SEQ, 0) === before;
  }
}
