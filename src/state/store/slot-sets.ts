import { latin1 } from '../../util/bytes.ts';
import type { StateEntry } from '../reconcile/port.ts';
import { expiryOf, groupId, parseElement, parseKey, type RecordKey, SPACE, type Space } from './record.ts';
import { KIND } from './record-table.ts';

/** Expiry times are grouped by second. */
const SECOND_MS = 1000;
const NONE: ReadonlySet<number> = new Set();

/**
 * Groups the slots of a map's records: by their group, as tombstones, and by the second in which they expire.
 */
export class SlotSets {
  /** All groups except the shared space, which contains most of a map. */
  readonly #groups = new Map<string, Set<number>>();
  /** Values without tombstones: of each register, and of each element of a set. By versionsId(). */
  readonly #versions = new Map<string, Set<number>>();
  readonly #tombstones = new Set<number>();
  readonly #endings = new Map<number, Set<number>>();
  #sweptSecond = 0;

  get tombstones(): ReadonlySet<number> {
    return this.#tombstones;
  }

  /** Slots of a group, with tombstones. */
  group(space: Space, group: Uint8Array): ReadonlySet<number> {
    return this.#groups.get(groupId(space, group)) ?? NONE;
  }

  /** Slots of the values of a register, or of the tags of one element of a set. */
  versions(space: Space, group: Uint8Array, element?: Uint8Array): ReadonlySet<number> {
    return this.#versions.get(groupId(space, group) + (element ? latin1(element) : '')) ?? NONE;
  }

  /** All groups, by groupId(). */
  get groups(): ReadonlyMap<string, ReadonlySet<number>> {
    return this.#groups;
  }

  /** A record was stored in a slot. */
  add(slot: number, key: RecordKey, { kind, value }: Pick<StateEntry, 'kind' | 'value'>): void {
    if (key.space !== SPACE.shared) addTo(this.#groups, groupId(key.space, key.group), slot);
    if (kind === KIND.value && hasVersions(key)) addTo(this.#versions, versionsId(key), slot);
    if (kind === KIND.tombstone) this.#tombstones.add(slot);
    else if (expiryOf(value) > 0) addTo(this.#endings, secondOf(value), slot);
  }

  /** The record in a slot is about to be removed or replaced. */
  remove(slot: number, { key, kind, value }: StateEntry): void {
    if (key[0] !== SPACE.shared) {
      const parsed = parseKey(key) as RecordKey;
      removeFrom(this.#groups, groupId(parsed.space, parsed.group), slot);
      if (kind === KIND.value && hasVersions(parsed)) removeFrom(this.#versions, versionsId(parsed), slot);
    }
    if (kind === KIND.tombstone) this.#tombstones.delete(slot);
    else if (expiryOf(value) > 0) removeFrom(this.#endings, secondOf(value), slot);
  }

  /** Slots of values that have expired by now. Looks only once a second. */
  ended(wallMs: number): number[] {
    const second = Math.floor(wallMs / SECOND_MS);
    const slots: number[] = [];
    if (second === this.#sweptSecond) return slots;
    this.#sweptSecond = second;
    for (const [due, ending] of this.#endings) if (due < second) slots.push(...ending);
    return slots;
  }
}

function hasVersions({ space }: RecordKey): boolean {
  return space === SPACE.set || space === SPACE.register;
}

function versionsId({ space, group, rest }: RecordKey): string {
  const element = space === SPACE.set ? parseElement(rest)?.element : undefined;
  return groupId(space, group) + (element ? latin1(element) : '');
}

function secondOf(value: Uint8Array): number {
  return Math.floor(expiryOf(value) / SECOND_MS);
}

function addTo<K>(sets: Map<K, Set<number>>, id: K, slot: number): void {
  const slots = sets.get(id);
  if (slots) slots.add(slot);
  else sets.set(id, new Set([slot]));
}

function removeFrom<K>(sets: Map<K, Set<number>>, id: K, slot: number): void {
  const slots = sets.get(id);
  slots?.delete(slot);
  if (slots?.size === 0) sets.delete(id);
}
