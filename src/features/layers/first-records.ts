import { BoundedMap } from '../../core/util/bounded-map.ts';
import { latin1 } from '../../core/util/bytes.ts';
import { countFirstRecords, headOf, type NotedRecord, packRecords, readRecords } from '../../core/wire/record-notes.ts';

/** Longer notes are not held. Maps send none, because they do not fit into a packet. */
const NOTE_BYTES_MAX = 2048;
const REMEMBERED_MAX = 2048;

interface HeldMap {
  readonly head: Uint8Array;
  readonly writers: Set<string>;
  readonly records: NotedRecord[];
}

/**
 * The records of new writers, which a slice leader holds during a mass start (see HeldStarts). Those of one map are
 * merged into full notes, so that a receiver applies them together.
 */
export class FirstRecords {
  readonly #maps = new Map<string, HeldMap>();
  /** The latest records that were held or passed. Copies come from other zones, and from the writers' neighbours. */
  readonly #seen = new BoundedMap<string, true>(REMEMBERED_MAX);

  /**
   * Holds the records of a NOTE.records if all its writers are new: their first record is in this note, or is held
   * already. `hasRoom` is asked first. Returns false when the note has to be forwarded at once.
   */
  hold(note: Uint8Array, hasRoom: (bytes: number) => boolean): boolean {
    const records = note.length <= NOTE_BYTES_MAX ? readRecords(note) : undefined;
    if (!records) return false;
    const head = headOf(note);
    const name = latin1(head);
    const map: HeldMap = this.#maps.get(name) ?? { head, writers: new Set(), records: [] };
    const begun = new Set(records.filter(({ sequence }) => sequence === 1).map(({ writer }) => writer));
    if (!records.every(({ writer }) => begun.has(writer) || map.writers.has(writer))) return false;
    const added = records.filter((record) => !this.#seen.has(idOf(name, record)));
    if (added.length === 0) return true;
    if (!hasRoom(Math.ceil((note.length * added.length) / records.length))) return false;
    this.#maps.set(name, map);
    for (const record of added) {
      map.writers.add(record.writer);
      map.records.push(record);
      this.#seen.set(idOf(name, record), true);
    }
    return true;
  }

  /** Call this for a note that is forwarded at once. A copy of a first record in it must not make its writer new again. */
  pass(note: Uint8Array): void {
    if (note.length > NOTE_BYTES_MAX || countFirstRecords(note) === 0) return;
    const name = latin1(headOf(note));
    for (const record of readRecords(note) ?? []) this.#seen.set(idOf(name, record), true);
  }

  /** Returns the records in notes of up to `bytesMax` bytes, and forgets them. */
  take(bytesMax: number): Uint8Array[] {
    const notes = [...this.#maps.values()].flatMap(({ head, records }) => packRecords(head, records, bytesMax));
    this.#maps.clear();
    return notes;
  }
}

function idOf(mapName: string, { sequence, writer }: NotedRecord): string {
  return `${mapName}${sequence} ${writer}`;
}
