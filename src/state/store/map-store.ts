import { bytesOf, latin1, textOf, textOfLatin1 } from '../../util/bytes.ts';
import type {
  ApplyResult,
  Cover,
  HashIndexView,
  MessageHash,
  RangeSum,
  RecentView,
  ReconcileStore,
  StateEntry,
  WriteName,
  WriterLogView,
} from '../reconcile/port.ts';
import { HybridClock, type Stamp } from './clock.ts';
import { CounterFolds, writerOfPart } from './counter-folds.ts';
import { DormantTombstones } from './dormant-tombstones.ts';
import { checkCapacity, checkValue, type MapLimits, RECORD_KEY_BYTES_MAX } from './limits.ts';
import { OwnWriters } from './own-writers.ts';
import { isAhead, isConflict, latestSeen, replaces } from './precedence.ts';
import { PurgedTombstones } from './purged-tombstones.ts';
import {
  copyEntry,
  decodeValue,
  encodeValue,
  expiryOf,
  mayWrite,
  nodeOf,
  parseKey,
  type RecordKey,
  type RecordValue,
  recordKey,
  SPACE,
  type Space,
  VALUE_HEAD_BYTES,
} from './record.ts';
import { KIND, RecordTable } from './record-table.ts';
import { Refusals } from './refusals.ts';
import { Restamper } from './restamper.ts';
import { SlotSets } from './slot-sets.ts';
import type { StoreChange, StoreOptions, StoreStats } from './store-types.ts';

const NO_BASE: Stamp = { timeMs: 0, counter: 0 };
const NO_PAYLOAD = new Uint8Array(0);
/** The value of a dormant tombstone that became active again. */
const AWAKENED = encodeValue({ expiresMs: 0, base: NO_BASE, payload: NO_PAYLOAD });

/**
 * The records of one map on one node, with their rules. It does no I/O. Stamps and times to live use the
 * cluster's time, `wallMs`. `nowMs` is a clock that never jumps, for pauses.
 *
 * - The last writer wins: the later stamp of the hybrid logical clock, then the writer's name.
 * - A deleted record is a tombstone until every live member has seen it (certificates.ts decides). Then some
 *   nodes keep it as dormant. The others know from their coverage that they have seen the end of older writes
 *   (reconcile/port.ts, `obsolete`).
 * - A value that expires becomes a tombstone. The records of a node that is gone are removed. Each node does
 *   both by itself.
 */
export class MapStore implements ReconcileStore {
  readonly hash: MessageHash;
  readonly index: HashIndexView;
  readonly log: WriterLogView;
  readonly recent: RecentView;
  readonly clock = new HybridClock();
  readonly stats: StoreStats = {
    written: 0,
    applied: 0,
    stale: 0,
    refused: 0,
    obsolete: 0,
    discarded: 0,
    expired: 0,
    conflicts: 0,
    tombstonesCollected: 0,
    awakened: 0,
  };
  readonly table: RecordTable;
  readonly dormants: DormantTombstones;
  readonly purged = new PurgedTombstones();
  readonly restamper: Restamper;
  readonly folds: CounterFolds;
  /** Which collected tombstones this node keeps as dormant. Set by TombstoneCollector. */
  isKeptHere: (key: Uint8Array) => boolean = () => false;
  readonly #options: StoreOptions;
  readonly #writers: OwnWriters;
  readonly #sets = new SlotSets();
  readonly #refusals = new Refusals();
  /** Owners whose records are refused, because they are gone. */
  readonly #goneOwners = new Set<string>();

  constructor(options: StoreOptions) {
    this.#options = options;
    this.table = new RecordTable(options.hashKey, options.kernel);
    this.hash = this.table.hash;
    this.dormants = new DormantTombstones(options.dormantMax);
    this.index = this.table.index;
    this.log = this.table.log;
    this.#writers = new OwnWriters(options.node, options.generation, this.log);
    this.recent = this.table.recent;
    this.restamper = new Restamper(this, this.#writers);
    this.folds = new CounterFolds(this, options.retentionMs ?? Number.POSITIVE_INFINITY);
  }

  get node(): string {
    return this.#options.node;
  }

  get limits(): MapLimits {
    return this.#options.limits;
  }

  /** The time of the cluster, ms since 1970. */
  get wallMs(): number {
    return this.#options.wallMs();
  }

  /** A later stamp comes from a clock that is too far ahead. */
  get limitMs(): number {
    return this.#limitMs(this.wallMs);
  }

  get #isWatched(): boolean {
    return this.#options.isWatched?.() ?? false;
  }

  get tombstones(): number {
    return this.#sets.tombstones.size;
  }

  read(slot: number): StateEntry {
    return this.table.read(slot);
  }

  // Writes of this node

  /** Our writer name in a space, and the sequence of our next write. */
  nextWrite(space: Space): { readonly writer: string; readonly sequence: number } {
    return this.#writers.next(space, this.wallMs);
  }

  /** Writes a value. Throws ERR_MAP_LIMIT and then changes nothing. */
  write(key: Uint8Array, payload: Uint8Array, expiresMs = 0): void {
    const { limits } = this.#options;
    checkValue(limits, payload.length);
    const slot = this.table.find(key);
    if (slot < 0) {
      const parsed = parseKey(key) as RecordKey;
      checkCapacity(limits, {
        ownRecords: parsed.space === SPACE.own ? this.#sets.groupSize(parsed) + 1 : 0,
        records: this.table.size + 1,
        totalBytes: this.table.bytes + key.length + payload.length + VALUE_HEAD_BYTES,
      });
    }
    this.#write(key, slot, KIND.value, payload, expiresMs);
  }

  /** Replaces a value by a tombstone. Returns false when there is no value. */
  remove(key: Uint8Array): boolean {
    const slot = this.table.find(key);
    if (slot < 0 || this.table.kind(slot) !== KIND.value) return false;
    this.#write(key, slot, KIND.tombstone, NO_PAYLOAD, 0);
    return true;
  }

  /** Writes a record that replaces more than it adds, so no limit applies. */
  overwrite(key: Uint8Array, payload: Uint8Array): void {
    this.#write(key, this.table.find(key), KIND.value, payload, 0);
  }

  /**
   * Writes a record again as ours, with this stamp or the next one. Its time to live moves with the stamp.
   */
  rewrite(slot: number, stamp?: Stamp): void {
    const { key, kind, timeMs, value } = copyEntry(this.read(slot));
    const { payload, expiresMs } = decodeValue(value) as RecordValue;
    const isLimited = kind === KIND.value && expiresMs > 0;
    this.#write(key, slot, kind, payload, isLimited ? expiresMs + (stamp?.timeMs ?? timeMs) - timeMs : 0, stamp);
  }

  #write(key: Uint8Array, slot: number, kind: number, payload: Uint8Array, expiresMs: number, stamp?: Stamp): void {
    const { wallMs } = this;
    if (!stamp) this.#repair(wallMs);
    const held = slot < 0 ? undefined : this.read(slot);
    if (stamp) this.clock.observe(stamp);
    else {
      if (held && !isAhead(held, this.#limitMs(wallMs))) this.clock.observe(held);
      this.clock.tick(wallMs);
    }
    const { timeMs, counter } = stamp ?? this.clock;
    const { writer, sequence } = this.nextWrite((key[0] ?? SPACE.shared) as Space);
    const value = encodeValue({ expiresMs, base: held ? latestSeen(held) : NO_BASE, payload });
    const entry = { key, writer, sequence, timeMs, counter, kind, value };
    this.stats.written++;
    this.#store(entry, parseKey(key) as RecordKey, slot, held, true);
  }

  /** True when the owner of a new record already has as many as one may have. */
  #ownsTooMuch(key: RecordKey): boolean {
    return key.space === SPACE.own && this.#sets.groupSize(key) >= this.#options.limits.ownRecords;
  }

  // Reading

  /** The value of a key, as a view; undefined when there is none or it has expired. */
  get(key: Uint8Array): RecordValue | undefined {
    const slot = this.table.find(key);
    return slot < 0 ? undefined : this.valueAt(slot);
  }

  /** The value in a slot, as a view. */
  valueAt(slot: number): RecordValue | undefined {
    if (this.table.kind(slot) !== KIND.value) return undefined;
    const value = decodeValue(this.read(slot).value);
    return value && (value.expiresMs === 0 || value.expiresMs > this.wallMs) ? value : undefined;
  }

  /** Slots of a group, with tombstones. Do not write while iterating. */
  group(space: Space, group: Uint8Array): ReadonlySet<number> {
    return this.#sets.group(space, group);
  }

  /** Slots of the values of a register, or of one element of a set. Do not write while iterating. */
  versions(space: Space, group: Uint8Array, element?: Uint8Array): ReadonlySet<number> {
    return this.#sets.versions(space, group, element);
  }

  /** The groups of a space that have records. */
  groupsOf(space: Space): Uint8Array[] {
    return [...this.#sets.groupIds()].flatMap((id) => (id.charCodeAt(0) === space ? [unlatin1(id.slice(3))] : []));
  }

  /** All slots. Do not write while iterating. */
  *all(): IterableIterator<number> {
    for (let slot = 0; slot < this.table.slots; slot++) if (this.table.has(slot)) yield slot;
  }

  // Writes of others

  apply(nowMs: number, entries: readonly StateEntry[], covers: readonly Cover[]): ApplyResult {
    const result = { applied: 0, stale: 0, refused: 0, obsolete: [] as number[] };
    const { wallMs } = this;
    this.#repair(wallMs);
    for (let i = 0; i < entries.length; i++) {
      const outcome = this.#apply(nowMs, wallMs, entries[i] as StateEntry);
      if (outcome === 'obsolete') result.obsolete.push(i);
      else result[outcome]++;
      if (outcome === 'refused') this.#refusals.refused(nowMs, entries[i] as StateEntry);
      else this.#refusals.taken(entries[i] as StateEntry);
    }
    for (const cover of covers) this.#refusals.cover(this.table.log, nowMs, cover);
    this.stats.applied += result.applied;
    this.stats.stale += result.stale;
    this.stats.refused += result.refused;
    this.stats.obsolete += result.obsolete.length;
    return result;
  }

  #apply(nowMs: number, wallMs: number, entry: StateEntry): 'applied' | 'stale' | 'refused' | 'obsolete' {
    const key = parseKey(entry.key);
    if (key === undefined || !this.#isAllowed(wallMs, entry, key)) return 'refused';
    if (key.space === SPACE.counter && this.folds.contains(entry, key)) return this.#cover(entry);
    const slot = this.table.findOf(entry);
    const held = slot < 0 ? undefined : this.read(slot);
    if (!held) {
      if (this.#isObsolete(entry)) return 'obsolete';
      if (this.#awaken(entry)) return this.#cover(entry);
      const { limits } = this.#options;
      const bytes = this.table.bytes + entry.key.length + entry.value.length;
      if (this.table.size >= limits.records || bytes > limits.totalBytes || this.#ownsTooMuch(key)) return 'refused';
    } else {
      const limitMs = this.#limitMs(wallMs);
      if (!replaces(entry, held, limitMs)) {
        this.#noteConflict(held, entry, key);
        return this.#cover(entry);
      }
      // It is from a snapshot, and waits for the vote that shows whose clock is wrong.
      if (held.timeMs > limitMs && this.restamper.isOurs(held)) return 'refused';
      if (this.restamper.defend(nowMs, slot, held, entry)) return 'stale';
      this.#noteConflict(entry, held, key);
    }
    this.clock.observe(entry);
    if (this.#isOursAlone(key) && this.#defend(entry, slot, held)) return 'stale';
    this.#store(entry, key, slot, held, false);
    return 'applied';
  }

  /**
   * True when we have seen this write, and the deletion of its key. Call it after table.find() of the key.
   */
  #isObsolete({ writer, sequence, timeMs }: StateEntry): boolean {
    return this.purged.has(this.table.hash.position, timeMs) && this.table.log.isCovered(writer, sequence);
  }

  #cover({ writer, sequence }: StateEntry): 'stale' {
    this.table.log.cover(writer, sequence - 1, sequence);
    return 'stale';
  }

  /** True when only this node may write this record: one that it owns, or its part of a counter. */
  #isOursAlone(key: RecordKey): boolean {
    const { space } = key;
    if (space === SPACE.own) return key.groupText === this.node;
    if (space === SPACE.horizon) return textOf(key.rest) === this.node;
    return space === SPACE.counter && this.#writers.has(writerOfPart(key.rest));
  }

  /**
   * Another member has a newer version of a record that only this node may write. It comes from a previous process of
   * this node, or it is forged. So this node writes its own version again, or a deletion when it has none. Returns
   * false when there is nothing to defend.
   */
  #defend(entry: StateEntry, slot: number, held: StateEntry | undefined): boolean {
    const value = held?.kind === KIND.value ? decodeValue(held.value) : undefined;
    if (value) this.#write(entry.key, slot, KIND.value, value.payload.slice(), value.expiresMs);
    else if (entry.kind === KIND.value && entry.key[0] !== SPACE.horizon)
      this.#write(entry.key, slot, KIND.tombstone, NO_PAYLOAD, 0);
    else return false;
    return true;
  }

  #isAllowed(wallMs: number, entry: StateEntry, parsed: RecordKey): boolean {
    const { key, writer, timeMs, kind, value } = entry;
    const { limits, clockRefused } = this.#options;
    if (key.length > RECORD_KEY_BYTES_MAX || value.length > limits.valueBytes + VALUE_HEAD_BYTES) return false;
    if (kind > KIND.tombstone || expiryOf(value) < 0) return false;
    if (!mayWrite(parsed, writer, kind === KIND.tombstone)) return false;
    if (writer.endsWith('!') && this.#goneOwners.has(nodeOf(writer))) return false;
    const limitMs = this.#limitMs(wallMs);
    if (!isAhead(entry, limitMs)) return true;
    // If a value was ended too early, not its writer did that.
    if (timeMs > limitMs) clockRefused?.(nodeOf(writer), timeMs - wallMs);
    return false;
  }

  #limitMs(wallMs: number): number {
    return wallMs + this.#options.driftMaxMs;
  }

  #repair(wallMs: number): void {
    this.restamper.repair(wallMs, this.#limitMs(wallMs));
  }

  /** Stores a record that is newer than the present one, `held`. */
  #store(entry: StateEntry, key: RecordKey, slot: number, held: StateEntry | undefined, isLocal: boolean): void {
    const previous = slot < 0 ? undefined : this.#payload(slot);
    if (held) this.#sets.remove(slot, held);
    const put = this.table.put(entry, slot);
    this.table.log.cover(entry.writer, entry.sequence - 1, entry.sequence);
    if (isLocal) this.#writers.note(entry.writer, entry.sequence);
    this.#sets.add(put, key, entry);
    if (key.space === SPACE.counter) for (const folded of this.folds.note(entry, key)) this.#drop(folded);
    this.#options.fresh?.(put, isLocal);
    this.#options.taken?.(entry, isLocal);
    this.#reportChange(key, entry.kind === KIND.value ? 'set' : 'delete', put, previous, entry.writer, isLocal);
  }

  /** Another member has seen the end of this write. */
  discard(_nowMs: number, { key, writer, sequence }: WriteName): void {
    const slot = this.table.find(key);
    if (slot < 0) return;
    const held = this.read(slot);
    if (held.writer !== writer || held.sequence !== sequence) return;
    // Nobody else can have seen the end of a record that only we may write.
    if (held.kind === KIND.value && this.#isOursAlone(parseKey(key) as RecordKey)) {
      this.#defend({ ...held, key: key.slice() }, slot, held);
      return;
    }
    this.stats.discarded++;
    if (held.kind === KIND.tombstone) {
      this.#collect(slot);
      return;
    }
    const previous = this.#payload(slot);
    this.purged.note(this.table.position(slot), held.timeMs);
    this.#drop(slot);
    this.#reportChange(parseKey(key) as RecordKey, 'expire', -1, previous, writer, false);
  }

  #noteConflict(winner: StateEntry, loser: StateEntry, key: RecordKey): void {
    if (!isConflict(winner, loser, key)) return;
    this.stats.conflicts++;
    this.#options.conflicted?.({
      key: key.rest.slice(),
      winner: { payload: payloadOf(winner), node: nodeOf(winner.writer) },
      loser: { payload: payloadOf(loser), node: nodeOf(loser.writer) },
      isOurs: nodeOf(loser.writer) === this.node,
    });
  }

  // Expiry

  /** True when the passing of time alone can change a record. */
  get awaitsTime(): boolean {
    return this.#sets.hasEndings || this.restamper.hasWork;
  }

  /** Removes expired values, and corrects our stamps when the time has jumped. */
  sweep(): void {
    const { wallMs } = this;
    this.#repair(wallMs);
    for (const slot of this.#sets.ended(wallMs)) this.#expire(slot, copyEntry(this.read(slot)));
  }

  /**
   * Every node turns an expired value into a tombstone by itself. The tombstone keeps the stamp of the value,
   * so it still replaces older versions. It also contains the end time, so that others can refuse it when a
   * clock that is far ahead has made it. The record of a horizon is just removed; otherwise there would be
   * tombstones for tombstones for ever.
   */
  #expire(slot: number, entry: StateEntry): void {
    const key = parseKey(entry.key) as RecordKey;
    const previous = this.#payload(slot);
    this.stats.expired++;
    if (key.space === SPACE.horizon) {
      this.#drop(slot);
      return;
    }
    const value = encodeValue({ expiresMs: expiryOf(entry.value), base: NO_BASE, payload: NO_PAYLOAD });
    const tombstone = { ...entry, kind: KIND.tombstone, value };
    this.#sets.remove(slot, entry);
    this.table.put(tombstone, slot);
    this.#sets.add(slot, key, tombstone);
    this.#reportChange(key, 'expire', -1, previous, entry.writer, false);
  }

  /** A node is gone for good, or back again. While it is gone, its records are removed and refused. */
  setOwnerGone(node: string, isGone: boolean): void {
    if (isGone === this.#goneOwners.has(node)) return;
    if (!isGone) {
      this.#goneOwners.delete(node);
      this.#refusals.forget((writer) => nodeOf(writer) === node);
      return;
    }
    this.#goneOwners.add(node);
    const writers = new Set<string>();
    for (const slot of this.#slotsOfOwner(node)) {
      const { key, writer } = this.read(slot);
      const parsed = parseKey(key.slice()) as RecordKey;
      const previous = this.#payload(slot);
      writers.add(writer);
      this.stats.expired++;
      this.#drop(slot);
      if (previous) this.#reportChange(parsed, 'expire', -1, previous, writer, false);
    }
    // Nothing of this owner is left, so forget its writers. When the owner comes back, all its records are
    // new.
    for (const version of this.log.versions()) {
      if (version.writer.endsWith('!') && nodeOf(version.writer) === node) writers.add(version.writer);
    }
    for (const writer of writers) this.table.log.forget(writer);
  }

  /** Owners that are gone. */
  get goneOwners(): ReadonlySet<string> {
    return this.#goneOwners;
  }

  /** Names of the nodes that own records. */
  owners(): Set<string> {
    const names = new Set<string>();
    for (const id of this.#sets.groupIds()) if (id.charCodeAt(0) === SPACE.own) names.add(textOfLatin1(id.slice(3)));
    for (const slot of this.group(SPACE.horizon, NO_PAYLOAD)) names.add(nodeOf(this.read(slot).writer));
    return names;
  }

  isOwner(node: string): boolean {
    return this.#slotsOfOwner(node).length > 0;
  }

  #slotsOfOwner(node: string): number[] {
    const bytes = bytesOf(node);
    const horizon = this.table.find(recordKey(SPACE.horizon, NO_PAYLOAD, bytes));
    return [...this.group(SPACE.own, bytes), ...(horizon < 0 ? [] : [horizon])];
  }

  // Tombstones

  /** The sum of all tombstones up to `untilMs`. */
  tombstoneSum(untilMs: number): RangeSum {
    const sum = { count: 0, low: 0, high: 0 };
    for (const slot of this.#sets.tombstones) if (this.table.timeMs(slot) <= untilMs) this.table.addTo(sum, slot);
    return sum;
  }

  /** Deletes these tombstones, because every live member has them. */
  collectTombstones(untilMs: number): void {
    for (const slot of [...this.#sets.tombstones]) {
      if (this.table.timeMs(slot) > untilMs) continue;
      this.#collect(slot);
      this.stats.tombstonesCollected++;
    }
  }

  #collect(slot: number): void {
    const { key, writer, sequence, timeMs, counter } = this.read(slot);
    // Do not keep tombstones of records that only one node may write: nobody else can restore those.
    const isOwned = writer.endsWith('!') || key[0] === SPACE.counter;
    if (!isOwned && this.isKeptHere(key))
      this.dormants.keep(latin1(key), { timeMs, counter, writer, keptMs: this.wallMs });
    this.purged.note(this.table.position(slot), timeMs);
    this.#drop(slot);
    this.table.log.collect(writer, sequence);
  }

  /**
   * An old version arrives for which there is a dormant tombstone. The tombstone becomes active again, with
   * the time of the deletion and a new sequence of our own (Demers et al. 1987, §2.3). Its stamp is one step
   * later, because the writer is now another one, and the writer decides between equal stamps.
   */
  #awaken(entry: StateEntry): boolean {
    const { key } = entry;
    const isEnded = this.dormants.ends(entry);
    const dormant = this.dormants.remove(key);
    if (dormant === undefined || !isEnded) return false;
    const stamp = new HybridClock();
    stamp.observe(dormant);
    stamp.tick(0);
    const { timeMs, counter } = stamp;
    const { writer, sequence } = this.nextWrite(SPACE.shared);
    this.stats.awakened++;
    this.#store(
      { key, writer, sequence, timeMs, counter, kind: KIND.tombstone, value: AWAKENED },
      parseKey(key) as RecordKey,
      -1,
      undefined,
      true,
    );
    return true;
  }

  // For snapshots

  /** True when a record of a snapshot is new here: it was neither replaced nor deleted. */
  lacks(entry: StateEntry, key: RecordKey): boolean {
    if (key.space === SPACE.counter && this.folds.contains(entry, key)) return false;
    const slot = this.table.find(entry.key);
    if (slot >= 0) return replaces(entry, this.read(slot), this.limitMs);
    return !this.#isObsolete(entry) && !this.dormants.ends(entry);
  }

  /** Restores a record of a snapshot. Its coverage is restored separately. */
  restore(entry: StateEntry, key: RecordKey): void {
    if (!this.lacks(entry, key)) return;
    if (entry.timeMs > this.limitMs) this.restamper.noteRestoredAhead();
    else this.clock.observe(entry);
    const slot = this.table.find(entry.key);
    this.#store(copyEntry(entry), key, slot, slot < 0 ? undefined : this.read(slot), false);
  }

  /** Our own records from a snapshot belong to this process from now on. */
  adopt(): void {
    for (const slot of [...this.group(SPACE.own, bytesOf(this.node))]) {
      const held = this.read(slot);
      if (held.kind !== KIND.value || this.#writers.has(held.writer)) continue;
      const { payload, expiresMs } = decodeValue(held.value) as RecordValue;
      this.#write(held.key.slice(), slot, KIND.value, payload.slice(), expiresMs);
    }
  }

  #drop(slot: number): void {
    this.#sets.remove(slot, this.read(slot));
    this.table.drop(slot);
  }

  #payload(slot: number): Uint8Array | undefined {
    return this.#isWatched ? payloadOf(this.read(slot)) : undefined;
  }

  #reportChange(
    key: RecordKey,
    type: StoreChange['type'],
    slot: number,
    previous: Uint8Array | undefined,
    writer: string,
    isLocal: boolean,
  ): void {
    if (!this.#isWatched || key.space === SPACE.horizon) return;
    // A tombstone for a value that nobody here has seen is no change.
    if (type === 'delete' && previous === undefined) return;
    const payload = type === 'set' ? payloadOf(this.read(slot)) : undefined;
    this.#options.changed?.({ key, type, payload, previous, node: nodeOf(writer), isLocal });
  }
}

function payloadOf({ kind, value }: StateEntry): Uint8Array | undefined {
  return kind === KIND.value ? decodeValue(value)?.payload.slice() : undefined;
}

function unlatin1(text: string): Uint8Array {
  return Uint8Array.from(text, (character) => character.charCodeAt(0));
}
