import { bytesOf, textOf } from '../../../core/util/bytes.ts';
import { KeyIndex } from '../reads/key-index.ts';
import type {
  ApplyResult,
  Cover,
  HashIndexView,
  MessageHash,
  RecentView,
  ReconcileStore,
  StateEntry,
  WriteName,
  WriterLogView,
} from '../reconcile/port.ts';
import { Capacity } from './capacity.ts';
import { HybridClock, type Stamp } from './clock.ts';
import { CounterFolds, writerOfPart } from './counter-folds.ts';
import { checkValue, type MapLimits, RECORD_KEY_BYTES_MAX } from './limits.ts';
import { OwnWriters } from './own-writers.ts';
import { hasEnded, isAhead, isConflict, latestSeen, replaces } from './precedence.ts';
import {
  copyEntry,
  decodeValue,
  encodeValue,
  expiryOf,
  generationOf,
  isOwnerWriter,
  KEY_SPACE,
  mayWrite,
  nodeOf,
  parseKey,
  payloadIn,
  type RecordKey,
  type RecordValue,
  recordKey,
  type Space,
  VALUE_HEAD_BYTES,
} from './record.ts';
import { KIND, RecordTable } from './record-table.ts';
import { Refusals } from './refusals.ts';
import { Restamper } from './restamper.ts';
import { SlotSets } from './slot-sets.ts';
import { type Origin, type StoreChange, type StoreOptions, StoreStats } from './store-types.ts';
import { Tombstones } from './tombstones.ts';

const NO_BASE: Stamp = { timeMs: 0, counter: 0 };
const NO_PAYLOAD = new Uint8Array(0);
/** The value that is written for a dormant tombstone that becomes active again. */
const AWAKENED = encodeValue({ expiresMs: 0, base: NO_BASE, payload: NO_PAYLOAD });
/**
 * The size limit, in bytes, that applies instead of `valueBytes` to counter records and to horizons (the tombstone
 * checksums of tombstone-collector.ts).
 */
const BOOKKEEPING_BYTES = 64;

/**
 * The records of one map on one node, with their rules. It does no I/O. Stamps and times to live use the cluster's
 * time, `wallMs`. `nowMs` is a clock that never jumps, for timeouts and intervals.
 *
 * - The last writer wins: the later stamp of the hybrid logical clock, then the writer's name.
 * - A deleted record is a tombstone until every live member has seen it (TombstoneCollector decides). Then some nodes
 *   keep it as dormant. The others recognize an older write of the key as deleted, because they have seen that write
 *   and no longer hold the key (`obsolete` in reconcile/port.ts).
 * - A value expires by each node's own clock. Its record does not change, so there is nothing to replicate, and a
 *   node with a slower clock can still get it. From then on it counts as a tombstone here.
 * - The records of a node that is gone are removed, by each node itself (OwnerExpiry decides).
 */
export class MapStore implements ReconcileStore {
  readonly hash: MessageHash;
  readonly index: HashIndexView;
  readonly log: WriterLogView;
  readonly recent: RecentView;
  readonly clock = new HybridClock();
  readonly stats = new StoreStats();
  readonly table: RecordTable;
  readonly keys: KeyIndex;
  readonly capacity: Capacity;
  readonly tombstones: Tombstones;
  readonly restamper: Restamper;
  readonly folds: CounterFolds;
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
    this.keys = new KeyIndex(this.table, this.#sets);
    this.capacity = new Capacity(options.limits);
    this.tombstones = new Tombstones(this, this.#sets.ended, (slot) => this.#drop(slot), options.dormantMax);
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

  /** The latest acceptable timestamp. A later one comes from a clock that is too far ahead. */
  get limitMs(): number {
    return this.#limitMs(this.wallMs);
  }

  get #isWatched(): boolean {
    return this.#options.isWatched?.() ?? false;
  }

  read(slot: number): StateEntry {
    return this.table.read(slot);
  }

  // Writes of this node

  /** Our writer name in a space, and the sequence of our next write. */
  nextWrite(space: Space): { readonly writer: string; readonly sequence: number } {
    return this.#writers.next(space, this.wallMs);
  }

  /**
   * Writes a value for the program. Throws ERR_MAP_LIMIT, before any change, if the value exceeds a limit. In a set or
   * register, `replaced` lists the keys of the records that the new value supersedes; those records are deleted.
   */
  write(key: Uint8Array, payload: Uint8Array, expiresMs = 0, replaced: readonly Uint8Array[] = []): void {
    checkValue(this.#options.limits, payload.length);
    const slot = this.table.find(key);
    const before = replaced[0] ? this.table.find(replaced[0]) : slot;
    if (this.#isValue(before)) this.capacity.checkGrowth(payload.length - payloadIn(this.table.value(before)).length);
    else this.capacity.checkAddition(parseKey(key) as RecordKey, key.length + payload.length + VALUE_HEAD_BYTES);
    this.#write(key, slot, KIND.value, payload, expiresMs);
    this.remove(replaced);
  }

  /** Writes a tombstone for each key, even one without a value, because an earlier write may still be on its way. */
  remove(keys: readonly Uint8Array[], payload: Uint8Array = NO_PAYLOAD): void {
    for (const key of keys) this.#write(key, this.table.find(key), KIND.tombstone, payload, 0);
    this.tombstones.bound();
    this.#options.written?.();
  }

  /** Writes a record of our own bookkeeping, to which no limit applies. */
  overwrite(key: Uint8Array, payload: Uint8Array, expiresMs = 0): void {
    this.#write(key, this.table.find(key), KIND.value, payload, expiresMs);
  }

  /**
   * Writes a record again under our writer name. Without `stamp`, it gets the clock's next stamp and keeps its expiry
   * time. With `stamp`, it gets that stamp, and its expiry time moves by as much as its timestamp does.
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
    const { writer, sequence } = this.nextWrite((key[0] ?? KEY_SPACE.shared) as Space);
    const value = encodeValue({ expiresMs, base: held ? latestSeen(held) : NO_BASE, payload });
    const entry = { key, writer, sequence, timeMs, counter, kind, value };
    this.stats.written++;
    this.#store(entry, parseKey(key) as RecordKey, slot, held, 'written');
  }

  /**
   * True when a slot holds a value, and not a tombstone. An expired value counts until its expiry has been reported.
   */
  #isValue(slot: number): boolean {
    return slot >= 0 && !this.#sets.ended.has(slot);
  }

  // Reading

  /** The value of a key, as a view; undefined when there is none or it has expired. */
  get(key: Uint8Array): RecordValue | undefined {
    const slot = this.table.find(key);
    return slot < 0 ? undefined : this.valueAt(slot);
  }

  /** The value in a slot, as a view. */
  valueAt(slot: number): RecordValue | undefined {
    return this.hasValueAt(slot) ? decodeValue(this.table.value(slot)) : undefined;
  }

  /** Like valueAt(), without decoding the value. */
  hasValueAt(slot: number): boolean {
    if (!this.table.has(slot) || this.table.kind(slot) !== KIND.value) return false;
    const expiresMs = expiryOf(this.table.value(slot));
    return expiresMs === 0 || expiresMs > this.wallMs;
  }

  /** The slots of a key group (see RecordKey), tombstones included. */
  group(space: Space, group: Uint8Array): number[] {
    return this.#sets.group(space, group);
  }

  /** The slots of a key group's values, which may have expired. Do not write to the store while iterating. */
  values(space: Space, group: Uint8Array): ReadonlySet<number> {
    return this.#sets.values(space, group);
  }

  /** The number of elements in a set. */
  elements(set: Uint8Array): number {
    return this.#sets.elements(set);
  }

  /** Slots of the values of a register, or of one element of a set. Do not write while iterating. */
  versions(space: Space, group: Uint8Array, element?: Uint8Array): ReadonlySet<number> {
    return this.#sets.versions(space, group, element);
  }

  /** The key groups (see RecordKey) in `space` that have values, such as the names of all sets. */
  groupsOf(space: Space): Uint8Array[] {
    return [...this.#sets.groupIds()].flatMap((id) => (id.charCodeAt(0) === space ? [unlatin1(id.slice(3))] : []));
  }

  /** All slots. Do not write while iterating. */
  *all(): IterableIterator<number> {
    for (let slot = 0; slot < this.table.slots; slot++) if (this.table.has(slot)) yield slot;
  }

  // Writes of others

  apply(
    nowMs: number,
    entries: readonly StateEntry[],
    covers: readonly Cover[],
    origin: Origin = 'restored',
  ): ApplyResult {
    const result = { applied: 0, stale: 0, refused: 0, obsolete: [] as number[] };
    const { wallMs } = this;
    this.#repair(wallMs);
    for (let i = 0; i < entries.length; i++) {
      const outcome = this.#apply(nowMs, wallMs, entries[i] as StateEntry, origin);
      if (outcome === 'obsolete') result.obsolete.push(i);
      else result[outcome]++;
      if (outcome === 'refused') this.#refusals.refused(nowMs, entries[i] as StateEntry);
      else this.#refusals.taken(entries[i] as StateEntry);
    }
    for (const cover of covers) if (!this.#isGone(cover.writer)) this.#refusals.cover(this.table.log, nowMs, cover);
    this.tombstones.bound();
    this.stats.applied += result.applied;
    this.stats.stale += result.stale;
    this.stats.refused += result.refused;
    this.stats.obsolete += result.obsolete.length;
    return result;
  }

  #apply(
    nowMs: number,
    wallMs: number,
    entry: StateEntry,
    origin: Origin,
  ): 'applied' | 'stale' | 'refused' | 'obsolete' {
    const key = parseKey(entry.key);
    if (key === undefined || !this.#isAllowed(wallMs, entry, key)) return 'refused';
    if (key.space === KEY_SPACE.counter && this.folds.contains(entry, key)) return this.#cover(entry);
    const slot = this.table.findOf(entry);
    const held = slot < 0 ? undefined : this.read(slot);
    // Do not accept a tombstone for an expiry that is still in our future. It comes from a snapshot (record.ts)
    // of a member whose clock is ahead of ours.
    if (entry.kind === KIND.tombstone && expiryOf(entry.value) > wallMs)
      return held?.writer === entry.writer && held.sequence === entry.sequence ? 'stale' : 'refused';
    if (!held) {
      // An expired horizon leaves no tombstone, so members that drop it at different moments
      // would pass it around for ever.
      if (key.space === KEY_SPACE.horizon && hasEnded(entry, wallMs)) return this.#cover(entry);
      if (this.tombstones.isObsolete(entry)) return 'obsolete';
      if (this.#awaken(entry)) return this.#cover(entry);
    } else {
      const limitMs = this.#limitMs(wallMs);
      if (!replaces(entry, held, limitMs)) {
        this.#noteConflict(held, entry, key);
        return this.#cover(entry);
      }
      // `held` is our own record from a snapshot, and its stamp is in the future. Keep it until a clock vote
      // (cluster-clock.ts) has shown whether that stamp or our time is wrong.
      if (held.timeMs > limitMs && this.restamper.isOurs(held)) return 'refused';
      if (this.restamper.defend(nowMs, slot, held, entry)) return 'stale';
      this.#noteConflict(entry, held, key);
    }
    if (!this.#isValue(slot) && !hasEnded(entry, wallMs) && !this.#hasRoom(entry, key)) return 'refused';
    this.clock.observe(entry);
    if (this.#isOursAlone(key) && this.#defend(entry, slot)) return 'stale';
    if (!held) this.tombstones.dormants.remove(entry.key);
    this.#store(entry, key, slot, held, origin);
    return 'applied';
  }

  #hasRoom(entry: StateEntry, key: RecordKey): boolean {
    const limit = this.capacity.refusalOf(key, bytesIn(entry));
    if (limit !== undefined) this.#options.full?.(limit);
    return limit === undefined;
  }

  #cover({ writer, sequence }: StateEntry): 'stale' {
    this.table.log.cover(writer, sequence - 1, sequence);
    return 'stale';
  }

  /** True when only this node may write the record: a key that it owns, its horizon, or its part of a counter. */
  #isOursAlone(key: RecordKey): boolean {
    const { space } = key;
    if (space === KEY_SPACE.own) return key.groupText === this.node;
    if (space === KEY_SPACE.horizon) return textOf(key.rest) === this.node;
    return space === KEY_SPACE.counter && this.#writers.has(writerOfPart(key.rest));
  }

  /**
   * Handles another member's newer version of a record that only this node may write. That version comes from a
   * previous process of this node, or it is forged. To override it, this node writes its own version again, or a
   * deletion when it has none. Returns false when there is nothing to defend.
   */
  #defend(entry: StateEntry, slot: number): boolean {
    const value = slot < 0 ? undefined : this.valueAt(slot);
    if (value) this.#write(entry.key, slot, KIND.value, value.payload.slice(), value.expiresMs);
    else if (entry.kind === KIND.value && entry.key[0] !== KEY_SPACE.horizon)
      this.#write(entry.key, slot, KIND.tombstone, NO_PAYLOAD, 0);
    else return false;
    return true;
  }

  #isAllowed(wallMs: number, entry: StateEntry, parsed: RecordKey): boolean {
    const { key, writer, timeMs, kind, value } = entry;
    const { limits, clockRefused } = this.#options;
    if (key.length > RECORD_KEY_BYTES_MAX || kind > KIND.tombstone || expiryOf(value) < 0) return false;
    if (!mayWrite(parsed, writer, kind === KIND.tombstone) || this.#isGone(writer)) return false;
    if (parsed.space === KEY_SPACE.horizon || parsed.space === KEY_SPACE.counter) {
      if (value.length > BOOKKEEPING_BYTES) return false;
    } else if (value.length > limits.valueBytes + VALUE_HEAD_BYTES) {
      this.#options.full?.('valueBytes');
      return false;
    }
    const limitMs = this.#limitMs(wallMs);
    if (!isAhead(entry, limitMs)) return true;
    // isAhead() is also true for a tombstone whose expiry time is in the future. Report the writer's clock as wrong
    // only if the stamp itself is ahead, because an early expiry is not the writer's fault.
    if (timeMs > limitMs) clockRefused?.(nodeOf(writer), timeMs - wallMs);
    return false;
  }

  #isGone(writer: string): boolean {
    return isOwnerWriter(writer) && this.#goneOwners.has(nodeOf(writer));
  }

  #limitMs(wallMs: number): number {
    return wallMs + this.#options.driftMaxMs;
  }

  #repair(wallMs: number): void {
    this.restamper.repair(wallMs, this.#limitMs(wallMs));
  }

  /** Stores a record that is newer than the present one, `held`. */
  #store(entry: StateEntry, key: RecordKey, slot: number, held: StateEntry | undefined, origin: Origin): void {
    const isLocal = origin === 'written';
    const previous = this.#payload(slot);
    if (held) this.#unindex(slot, key, held);
    const put = this.table.put(entry, slot);
    this.table.log.cover(entry.writer, entry.sequence - 1, entry.sequence);
    if (isLocal) this.#writers.note(entry.writer, entry.sequence);
    const isTimed = expiryOf(entry.value) > 0;
    // `isEnd`: the record counts as a tombstone. An expired horizon (a bookkeeping record of TombstoneCollector) must
    // not become a tombstone, so it counts as a value until sweep() drops it.
    const isEnd =
      isTimed && key.space !== KEY_SPACE.horizon ? hasEnded(entry, this.wallMs) : entry.kind === KIND.tombstone;
    this.keys.list(put, entry.key, entry.kind === KIND.value);
    this.#index(put, key, entry, isEnd);
    if (key.space === KEY_SPACE.counter) for (const folded of this.folds.note(entry, key)) this.#drop(folded);
    this.#options.stored?.(put, entry, origin);
    this.#reportChange(key, isEnd ? (isTimed ? 'expire' : 'delete') : 'set', put, previous, entry.writer, isLocal);
  }

  #index(slot: number, key: RecordKey, entry: StateEntry, isEnd: boolean): void {
    this.#sets.add(slot, key, entry, isEnd);
    this.keys.count(1, entry, isEnd);
    this.capacity.count(1, key, bytesIn(entry), isEnd);
  }

  #unindex(slot: number, key: RecordKey, entry: StateEntry): void {
    this.capacity.count(-1, key, bytesIn(entry), !this.#isValue(slot));
    this.keys.count(-1, entry, !this.#isValue(slot));
    this.#sets.remove(slot, key, entry);
  }

  /** Removes a write that another member knows to be deleted or expired. */
  discard(_nowMs: number, { key, writer, sequence }: WriteName): void {
    const slot = this.table.find(key);
    if (slot < 0) return;
    const held = this.read(slot);
    if (held.writer !== writer || held.sequence !== sequence) return;
    // Only we may delete this record, and we have not. The other member is wrong, so write the record again.
    if (this.valueAt(slot) && this.#isOursAlone(parseKey(key) as RecordKey)) {
      this.#defend({ ...held, key: key.slice() }, slot);
      return;
    }
    this.stats.discarded++;
    if (!this.#isValue(slot)) {
      this.tombstones.collect(slot);
      return;
    }
    const previous = this.#payload(slot);
    this.tombstones.purged.note(this.table.position(slot), held.timeMs);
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

  /** Reports the values that have expired, and corrects our stamps when the time has jumped. */
  sweep(): void {
    const { wallMs } = this;
    this.#repair(wallMs);
    for (const slot of this.#sets.due(wallMs)) this.#review(slot, wallMs);
    this.tombstones.bound();
  }

  /** Expires a value whose TTL is over, or revives one that expired only because our clock was ahead. */
  #review(slot: number, wallMs: number): void {
    const entry = this.read(slot);
    const key = parseKey(entry.key) as RecordKey;
    const isEnd = hasEnded(entry, wallMs);
    if (isEnd !== this.#isValue(slot)) return;
    if (isEnd) this.stats.expired++;
    // Drop an expired horizon (a bookkeeping record of TombstoneCollector) without leaving a tombstone. Otherwise
    // collecting tombstones would create new ones for ever.
    if (key.space === KEY_SPACE.horizon) {
      this.#drop(slot);
      return;
    }
    const previous = this.#payload(slot);
    this.#unindex(slot, key, entry);
    this.#index(slot, key, entry, isEnd);
    this.#reportChange(key, isEnd ? 'expire' : 'set', slot, previous, entry.writer, false);
  }

  /** Marks an owner as gone or as back. While it is gone, its records are removed and refused. */
  setOwnerGone(node: string, isGone: boolean): void {
    if (isGone === this.#goneOwners.has(node)) return;
    if (!isGone) {
      this.#goneOwners.delete(node);
      this.#refusals.forget((writer) => nodeOf(writer) === node);
      return;
    }
    this.#goneOwners.add(node);
    for (const slot of this.#slotsOfOwner(node)) {
      const { key, writer } = this.read(slot);
      const parsed = parseKey(key.slice()) as RecordKey;
      const previous = this.#payload(slot);
      this.stats.expired++;
      this.#drop(slot);
      this.#reportChange(parsed, 'expire', -1, previous, writer, false);
    }
    // No record of this owner is left, so forget which of its writes we have seen. If the owner comes back, we then
    // accept all its records as new.
    for (const writer of this.#ownerWriters()) if (nodeOf(writer) === node) this.table.log.forget(writer);
  }

  /** Names of the nodes that own records, or have owned some since they were last gone. */
  owners(): Set<string> {
    return new Set(this.#ownerWriters().map(nodeOf));
  }

  /**
   * The highest generation among the writer names (`node#generation!`) of the records that `node` owns or has owned; 0
   * if there is none. A generation is the time at which a process opened the map, by its own clock.
   */
  generationOfOwner(node: string): number {
    const writers = this.#ownerWriters().filter((writer) => nodeOf(writer) === node);
    return writers.reduce((latest, writer) => Math.max(latest, generationOf(writer) || 0), 0);
  }

  isOwner(node: string): boolean {
    return this.#slotsOfOwner(node).length > 0;
  }

  #ownerWriters(): string[] {
    return [...this.table.log.names()].filter(isOwnerWriter);
  }

  #slotsOfOwner(node: string): number[] {
    const bytes = bytesOf(node);
    const horizon = this.table.find(recordKey(KEY_SPACE.horizon, NO_PAYLOAD, bytes));
    return [...this.group(KEY_SPACE.own, bytes), ...(horizon < 0 ? [] : [horizon])];
  }

  /**
   * Reactivates a dormant tombstone when an old version of its key arrives (Demers et al. 1987, §2.3). We write the
   * tombstone again under our own writer name, with the smallest stamp after its original one.
   *
   * The original stamp would not do, because records with equal stamps are ordered by writer name. Under our name, the
   * tombstone could then lose against a value that it had beaten before, and the deleted value would come back.
   */
  #awaken(entry: StateEntry): boolean {
    const { key } = entry;
    const dormant = this.tombstones.dormants.endOf(entry);
    if (dormant === undefined) return false;
    this.tombstones.dormants.remove(key);
    const stamp = new HybridClock();
    stamp.observe(dormant);
    stamp.tick(0);
    const { timeMs, counter } = stamp;
    const { writer, sequence } = this.nextWrite(KEY_SPACE.shared);
    this.stats.awakened++;
    this.#store(
      { key, writer, sequence, timeMs, counter, kind: KIND.tombstone, value: AWAKENED },
      parseKey(key) as RecordKey,
      -1,
      undefined,
      'written',
    );
    return true;
  }

  // For snapshots

  /** True when a record of a snapshot is new here: it was neither replaced nor deleted. */
  lacks(entry: StateEntry, key: RecordKey): boolean {
    if (key.space === KEY_SPACE.counter && this.folds.contains(entry, key)) return false;
    const slot = this.table.find(entry.key);
    if (slot >= 0) return replaces(entry, this.read(slot), this.limitMs);
    return !this.tombstones.isObsolete(entry) && !this.tombstones.dormants.endOf(entry);
  }

  /** Restores a record of a snapshot. The coverage (which writes the store has seen) is restored separately. */
  restore(entry: StateEntry, key: RecordKey): void {
    if (!this.lacks(entry, key)) return;
    if (entry.timeMs > this.limitMs) this.restamper.noteRestoredAhead();
    else this.clock.observe(entry);
    const slot = this.table.find(entry.key);
    this.#store(copyEntry(entry), key, slot, slot < 0 ? undefined : this.read(slot), 'restored');
  }

  /** Makes our own records from a snapshot belong to this process. */
  adopt(): void {
    for (const slot of this.group(KEY_SPACE.own, bytesOf(this.node))) {
      const held = this.read(slot);
      if (!this.#isValue(slot) || this.#writers.has(held.writer)) continue;
      const { payload, expiresMs } = decodeValue(held.value) as RecordValue;
      this.#write(held.key.slice(), slot, KIND.value, payload.slice(), expiresMs);
    }
  }

  #drop(slot: number): void {
    const entry = this.read(slot);
    this.#unindex(slot, parseKey(entry.key) as RecordKey, entry);
    this.keys.list(slot, entry.key, false);
    this.table.drop(slot);
  }

  #payload(slot: number): Uint8Array | undefined {
    return this.#isValue(slot) && this.#isWatched ? payloadOf(this.read(slot)) : undefined;
  }

  #reportChange(
    key: RecordKey,
    type: StoreChange['type'],
    slot: number,
    previous: Uint8Array | undefined,
    writer: string,
    isLocal: boolean,
  ): void {
    if (!this.#isWatched || key.space === KEY_SPACE.horizon) return;
    // Do not report a tombstone for a value that this replica has never had, because nothing changes for the program.
    if (type !== 'set' && previous === undefined) return;
    const payload = type === 'set' ? payloadOf(this.read(slot)) : undefined;
    this.#options.changed?.({ key, type, payload, previous, node: nodeOf(writer), isLocal });
  }
}

function bytesIn({ key, value }: StateEntry): number {
  return key.length + value.length;
}

function payloadOf({ kind, value }: StateEntry): Uint8Array | undefined {
  return kind === KIND.value ? payloadIn(value).slice() : undefined;
}

function unlatin1(text: string): Uint8Array {
  return Uint8Array.from(text, (character) => character.charCodeAt(0));
}
