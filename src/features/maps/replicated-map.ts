import { bytesEqual, bytesOf, jsonIn, textOf } from '../../core/util/bytes.ts';
import { invalidArgument } from '../../core/util/error-helpers.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { jsonText } from '../../core/util/json-text.ts';
import { AS_IS, MS, readOptions } from '../../core/util/options.ts';
import { MapChanges } from './changes.ts';
import { Counter, MapSet, MultiRegister } from './crdts.ts';
import type { MapChange } from './map-change.ts';
import { KeyCache } from './reads/key-cache.ts';
import type { StateEntry } from './reconcile/port.ts';
import type { ExchangeReport } from './replication/exchange/exchanges.ts';
import type { Synced } from './replication/exchange/initial-sync.ts';
import type { Replica } from './replication/replica.ts';
import type { ReplicaStats } from './replication/replica-stats.ts';
import { keyBytesOf, soughtBytesOf } from './store/key-text.ts';
import type { MapLimits } from './store/limits.ts';
import type { MapStore } from './store/map-store.ts';
import { groupKey, KEY_SPACE, nodeOf, parseKey, payloadIn, recordKey, type Space } from './store/record.ts';
import { KIND } from './store/record-table.ts';
import { type RestoredSnapshot, restoreSnapshot, snapshotChunks } from './store/snapshot.ts';
import type { StoreConflict, StoreStats } from './store/store-types.ts';

export type { MapChange };

const NO_GROUP = new Uint8Array(0);
const TTL_MAX_MS = 31_536_000_000_000;

/** Options of a write to a map. */
export interface SetOptions {
  /** The value expires after this time, ms from now. Default never. */
  readonly ttlMs?: number | undefined;
}

/** Options of a map's `snapshot()`. */
export interface SnapshotOptions {
  /**
   * Limits the snapshot to these shared keys, including their deletions. Use it for an incremental snapshot, which you
   * restore after a full one. Default: the whole map.
   */
  readonly keys?: Iterable<string> | undefined;
}

/** Two nodes have written the same key without knowing of each other's write. */
export interface MapConflict {
  /** The key that both nodes wrote. */
  readonly key: string;
  /** The value that stays, and the node that wrote it. An undefined value means that it was deleted. */
  readonly winner: { readonly value: Uint8Array | undefined; readonly node: string };
  /** The value that was overwritten, and the node that wrote it. */
  readonly loser: { readonly value: Uint8Array | undefined; readonly node: string };
}

/**
 * Called for each conflict, on every node that sees both values. A returned value is written as the merged value, but
 * only by the node whose write has lost. The other nodes ignore the result.
 */
export type ConflictHandler = (conflict: MapConflict) => Uint8Array | undefined;

/** The size of a map, and this node's counters since it opened the map. */
export interface MapStats extends StoreStats, ReplicaStats {
  /** Number of records, tombstones included. */
  readonly records: number;
  /** Number of tombstones and expired values that wait to be collected. */
  readonly tombstones: number;
  /** Number of dormant tombstones: those kept after all members have seen them (see the option `retentionSites`). */
  readonly dormant: number;
  /** Bytes of all keys and values. */
  readonly bytes: number;
  /** New records that wait to be sent to others. */
  readonly rumorsWaiting: number;
  /** New records that did not fit into the gossip queue. Anti-entropy spreads them. */
  readonly rumorsDropped: number;
}

/** Keys and values of one owner. */
export interface Namespace {
  /** Name of the node that writes this namespace. */
  readonly owner: string;
  /** The value in this node's replica; undefined when there is none. */
  get(key: string): Uint8Array | undefined;
  /** The value parsed as JSON; undefined when there is none. Throws SyntaxError when it is not JSON. */
  getJson(key: string): unknown;
  /** All keys of the namespace, with their values. */
  entries(): IterableIterator<[key: string, value: Uint8Array]>;
}

/** A value with its origin. */
export interface MapRecord {
  /** The key. For a value in a node's namespace, it begins with that node's name and a slash. */
  readonly key: string;
  /** Its value. */
  readonly value: Uint8Array;
  /** The node that wrote it. */
  readonly by: string;
  /** When it was written, by the clock of that node, in ms since 1970. */
  readonly at: number;
}

/** What a map needs of its Replicator. */
interface MapNode {
  /** Ms on a clock that never jumps. */
  now(): number;
  wake(): void;
  /** Called when the map has been closed. */
  closed(): void;
  /** Called when the value that a conflict handler has returned could not be written. */
  mergeRefused(key: string, error: HearsayError): void;
  /** Called once, when listeners that are behind first skip an overwritten value. */
  changesSkipped(): void;
}

/** How large this node's replica of a map is. */
export interface MapUsage extends Pick<MapStats, 'tombstones' | 'bytes' | 'refused'> {
  /** The name of the map. */
  readonly name: string;
  /** Number of values. */
  readonly values: number;
  /** For each of these limits, the share that is used, from 0 to 1. At 1, this node cannot add a value. */
  readonly used: Pick<MapLimits, 'records' | 'ownRecords' | 'totalBytes'>;
}

/**
 * A map that every node reads and writes locally, and that becomes the same on all nodes; see
 * docs/maps.md. All methods are synchronous, because nothing waits for other nodes.
 */
export class ReplicatedMap {
  readonly name: string;
  /** Called for every accepted record, before any listener sees it. It is meant for invariant checkers. */
  observer: ((entry: StateEntry, isLocal: boolean) => void) | undefined;
  /** @internal The queue of changes for listeners. Only the replicator uses it. */
  readonly changes: MapChanges;
  readonly #store: MapStore;
  readonly #cache: KeyCache;
  readonly #replica: Replica;
  readonly #node: MapNode;
  /** The handlers, each with a function that says whether it is listening. */
  readonly #changeHandlers = new Map<(change: MapChange) => void, () => boolean>();
  #conflictHandler: ConflictHandler | undefined;
  #isClosed = false;

  /** Created by a Replicator. */
  constructor(name: string, store: MapStore, replica: Replica, node: MapNode) {
    this.name = name;
    this.#store = store;
    this.#cache = new KeyCache(store);
    this.#replica = replica;
    this.#node = node;
    const emit = (change: MapChange): void => {
      for (const handler of this.#changeHandlers.keys()) handler(change);
    };
    this.changes = new MapChanges(store, emit, node.changesSkipped);
  }

  /** A copy of the value; undefined when there is none. */
  get(key: string): Uint8Array | undefined {
    return this.#cache.view(key)?.slice();
  }

  /** The value parsed as JSON; undefined when there is none. Throws SyntaxError when it is not JSON. */
  getJson(key: string): unknown {
    return parsed(this.#cache.text(key), this.name, key);
  }

  has(key: string): boolean {
    return this.#cache.has(key);
  }

  /** Writes a value: bytes, or text as UTF-8. Throws ERR_MAP_LIMIT and ERR_MAP_CLOSED. */
  set(key: string, value: Uint8Array | string, options: SetOptions = {}): void {
    this.#set(KEY_SPACE.shared, NO_GROUP, key, value, options);
  }

  setJson(key: string, value: unknown, options: SetOptions = {}): void {
    this.set(key, jsonText(value, 'value', 'ERR_MAP_LIMIT'), options);
  }

  /** Deletes a key, even if its value has not arrived here yet. Returns false when this replica had no value. */
  delete(key: string): boolean {
    return this.#delete(KEY_SPACE.shared, NO_GROUP, key);
  }

  /**
   * @internal delete() for a request that may be repeated, here or at another replica. The tombstone of a value keeps
   * the request's token, so the repetition returns true as well.
   */
  deleteFor(token: Uint8Array, key: string): boolean {
    this.#assertOpen();
    const whole = recordKey(KEY_SPACE.shared, NO_GROUP, soughtBytesOf(key));
    const held = this.record(whole);
    const isRepeated = held?.kind === KIND.tombstone && bytesEqual(payloadIn(held.value), token);
    if (!isRepeated && !this.has(key)) return this.delete(key);
    this.#store.remove([whole], token);
    return true;
  }

  /**
   * Keys and copies of their values, optionally only keys that begin with `prefix`, in no special order.
   * Changes during the iteration may be missing.
   */
  entries(options: { readonly prefix?: string | undefined } = {}): IterableIterator<[key: string, value: Uint8Array]> {
    const { prefix = '' } = readOptions('map.entries()', options, { prefix: AS_IS });
    return this.#entries(String(prefix));
  }

  *#entries(prefix: string): IterableIterator<[key: string, value: Uint8Array]> {
    const store = this.#store;
    for (const { text, slot } of store.keys.withPrefix(prefix))
      if (store.hasValueAt(slot)) yield [text, payloadIn(store.table.value(slot)).slice()];
  }

  /**
   * All values, including those in namespaces, with the node that wrote each, and when. The key of a value in
   * a namespace begins with its owner and a slash. The values are valid until the map changes.
   */
  *records(): IterableIterator<MapRecord> {
    const store = this.#store;
    for (const slot of store.keys.values) {
      const { key, writer, timeMs } = store.table.read(slot);
      const { space, group, rest } = parseKey(key) ?? {};
      const value = store.valueAt(slot);
      if (!value || !group || !rest) continue;
      const name = space === KEY_SPACE.own ? `${textOf(group)}/${textOf(rest)}` : textOf(rest);
      yield { key: name, value: value.payload, by: nodeOf(writer), at: timeMs };
    }
  }

  keys(options: { readonly prefix?: string | undefined } = {}): IterableIterator<string> {
    const { prefix = '' } = readOptions('map.keys()', options, { prefix: AS_IS });
    return this.#keys(String(prefix));
  }

  *#keys(prefix: string): IterableIterator<string> {
    for (const { text, slot } of this.#store.keys.withPrefix(prefix)) if (this.#store.hasValueAt(slot)) yield text;
  }

  /** Number of keys. */
  get size(): number {
    return this.#store.keys.size(this.#store.wallMs);
  }

  /**
   * The namespace of this node. Only this node writes here; others read it with of(). It is removed
   * `ownerTtlMs` after the node is gone.
   */
  readonly own = {
    get: (key: string): Uint8Array | undefined => this.#view(this.#nodeBytes, key)?.slice(),
    getJson: (key: string): unknown => parsed(this.#view(this.#nodeBytes, key), this.name, key),
    set: (key: string, value: Uint8Array | string, options: SetOptions = {}): void =>
      this.#set(KEY_SPACE.own, this.#nodeBytes, key, value, options),
    setJson: (key: string, value: unknown, options: SetOptions = {}): void =>
      this.own.set(key, jsonText(value, 'value', 'ERR_MAP_LIMIT'), options),
    delete: (key: string): boolean => this.#delete(KEY_SPACE.own, this.#nodeBytes, key),
    entries: (): IterableIterator<[key: string, value: Uint8Array]> => this.of(this.#store.node).entries(),
  } as const;

  /** The namespace of another node. */
  of(owner: string): Namespace {
    const group = soughtBytesOf(owner);
    const store = this.#store;
    return {
      owner,
      get: (key) => this.#view(group, key)?.slice(),
      getJson: (key) => parsed(this.#view(group, key), this.name, key),
      *entries() {
        for (const slot of [...store.values(KEY_SPACE.own, group)]) {
          const value = store.valueAt(slot);
          const key = value && parseKey(store.table.read(slot).key);
          // The slot may have been reused during the iteration.
          if (value && key?.space === KEY_SPACE.own && bytesEqual(key.group, group))
            yield [textOf(key.rest), value.payload.slice()];
        }
      },
    };
  }

  /** Nodes with records in their namespace. */
  owners(): string[] {
    const store = this.#store;
    return [...store.owners()].filter((name) => {
      for (const slot of store.values(KEY_SPACE.own, bytesOf(name))) if (store.hasValueAt(slot)) return true;
      return false;
    });
  }

  /** A counter to which all nodes add (PN-counter). */
  counter(name: string): Counter {
    return new Counter(this.#store, this.#nameBytes(name), () => this.#assertOpen());
  }

  /**
   * A set (OR-set). An element that is added survives a deletion by a node that had not seen the addition.
   */
  orSet(name: string): MapSet {
    return new MapSet(this.#store, this.#nameBytes(name), () => this.#assertOpen());
  }

  /** A register that keeps all concurrent values (multi-value register, dotted version vectors). */
  register(name: string): MultiRegister {
    return new MultiRegister(this.#store, this.#nameBytes(name), () => this.#assertOpen());
  }

  /**
   * Calls `handler` for each change. Call the returned function to stop. While `isListening` returns false for all
   * handlers, changes are not tracked and cost nothing.
   */
  onChange(handler: (change: MapChange) => void, isListening: () => boolean = () => true): () => void {
    this.#changeHandlers.set(handler, isListening);
    return () => void this.#changeHandlers.delete(handler);
  }

  /** Sets the handler for conflicts; see ConflictHandler. */
  onConflict(handler: ConflictHandler | undefined): void {
    this.#conflictHandler = handler;
  }

  /** Starts an anti-entropy exchange with a member now. `report` is called with the result. */
  exchange(member: string, report?: (report: ExchangeReport) => void): void {
    this.#assertOpen();
    const reported = report && ((outcome: ExchangeReport) => this.changes.afterPostponed(() => report(outcome)));
    this.#replica.exchange(this.#node.now(), member, reported);
    this.#node.wake();
  }

  /**
   * Calls `done` once this replica has synced with three members since it was opened, or with all members if there are
   * fewer. `done` gets the number of those members, 0 when this node is alone.
   */
  synced(done: Synced): void {
    this.#assertOpen();
    this.#replica.synced((...result) => this.changes.afterPostponed(() => done(...result)));
    this.#node.wake();
  }

  /** @internal True when the replica is past its start, so that a read need not wait for synced(). */
  get isEstablished(): boolean {
    return this.#replica.isEstablished(this.#node.now());
  }

  /** Known members that share the map, without this node. */
  get peers(): readonly string[] {
    return this.#replica.peers(this.#node.now());
  }

  /** True for a live member that has this map, or that may have just opened it without our knowing yet. */
  mayShare(member: string): boolean {
    return this.#replica.mayShare(member);
  }

  /** A checksum of the map: the number of records and a 64-bit sum. Equal on two nodes with the same records. */
  get digest(): string {
    const sum = { count: 0, low: 0, high: 0 };
    this.#store.index.sum(0, 0, sum);
    return `${sum.count}-${sum.high.toString(16).padStart(8, '0')}${sum.low.toString(16).padStart(8, '0')}`;
  }

  /** The underlying store. It is meant for invariant checkers, and for the dishonest members of simulations. */
  get store(): MapStore {
    return this.#store;
  }

  /** The stored record for a full store key (see record.ts). It is meant for invariant checkers. */
  record(key: Uint8Array): StateEntry | undefined {
    const slot = this.#store.table.find(key);
    return slot < 0 ? undefined : this.#store.read(slot);
  }

  /** The whole content as sorted lines of text, with tombstones. For tests. */
  dump(): string[] {
    return this.#store.table.dump();
  }

  get stats(): MapStats {
    return {
      ...this.#store.stats,
      ...this.#replica.stats,
      records: this.#store.table.size,
      tombstones: this.#store.tombstones.size,
      dormant: this.#store.tombstones.dormants.size,
      bytes: this.#store.table.bytes,
      rumorsWaiting: this.#replica.spreader.waiting,
      rumorsDropped: this.#replica.spreader.dropped,
    };
  }

  /** @internal For the statistics of the node. */
  get usage(): MapUsage {
    const { capacity } = this.#store;
    const { tombstones, bytes, refused } = this.stats;
    const used = capacity.usedBy(groupKey(KEY_SPACE.own, this.#nodeBytes));
    return { name: this.name, values: capacity.values, tombstones, bytes, refused, used };
  }

  /** The pieces of a snapshot, about ten thousand bytes each. The map may be changed between them. */
  snapshot(options: SnapshotOptions = {}): IterableIterator<Uint8Array> {
    const { keys } = readOptions('map.snapshot()', options, { keys: AS_IS });
    const chosen = keys && Array.from(keys, (key) => recordKey(KEY_SPACE.shared, NO_GROUP, soughtBytesOf(key)));
    return snapshotChunks(this.#store, this.name, chosen);
  }

  /**
   * Merges a snapshot into the map. Records in the map that are newer than the snapshot's are kept. Throws
   * ERR_SNAPSHOT_INVALID or ERR_MAP_LIMIT, and then changes nothing.
   */
  restore(bytes: Uint8Array): RestoredSnapshot {
    this.#assertOpen();
    const { latestMs, ...restored } = restoreSnapshot(this.#store, this.name, this.#node.now(), bytes);
    this.#replica.noteRestored(this.#node.now(), latestMs);
    this.#node.wake();
    this.changes.deliver();
    return restored;
  }

  /** Defers all messages from other members until the returned function is called. Use it while a snapshot is read. */
  hold(): () => void {
    this.#replica.restoration.hold();
    return () => {
      this.#replica.restoration.release(this.#node.now());
      this.#node.wake();
    };
  }

  /**
   * True when this replica cannot have missed a deletion made after a restored snapshot was taken (the oldest one, if
   * several were restored). Also true when none was restored.
   */
  get knowsDeletionsSinceSnapshot(): boolean {
    const restoredMs = this.#replica.restoration.latestMs;
    return restoredMs === 0 || this.#replica.historyMs(this.#node.now()) <= restoredMs;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Stops replication, once the members that keep the map have its last writes. The content can still be read. */
  close(): void {
    this.changes.flush();
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#node.closed();
  }

  /** True when the map's changes have a listener. Only the replicator uses it. */
  get isWatched(): boolean {
    if (this.#isClosed) return false;
    for (const isListening of this.#changeHandlers.values()) if (isListening()) return true;
    return false;
  }

  /** Passes a conflict to the conflict handler. Only the replicator calls it. */
  conflicted({ key, winner, loser, isOurs }: StoreConflict): void {
    if (this.#isClosed) return;
    const text = textOf(key);
    const side = ({ payload, node }: StoreConflict['winner']) => ({ value: payload, node });
    this.changes.defer(() => {
      const merged = this.#conflictHandler?.({ key: text, winner: side(winner), loser: side(loser) });
      if (merged && isOurs && !this.#isClosed) this.#writeMerged(text, merged);
    });
  }

  /**
   * Writes the value that a conflict handler has returned. This does not run inside a call of the program, so an error
   * is reported instead of thrown.
   */
  #writeMerged(key: string, value: Uint8Array): void {
    try {
      this.set(key, value);
    } catch (error) {
      if (!(error instanceof HearsayError)) throw error;
      this.#node.mergeRefused(key, error);
    }
  }

  get #nodeBytes(): Uint8Array {
    return bytesOf(this.#store.node);
  }

  #nameBytes(name: string): Uint8Array {
    return keyBytesOf('name', name, this.#store.limits.keyBytes);
  }

  #view(owner: Uint8Array, key: string): Uint8Array | undefined {
    return this.#store.get(recordKey(KEY_SPACE.own, owner, soughtBytesOf(key)))?.payload;
  }

  #set(space: Space, group: Uint8Array, key: string, value: Uint8Array | string, options: SetOptions): void {
    this.#assertOpen();
    const { ttlMs = 0 } = readOptions('map.set()', options, { ttlMs: MS });
    const keyBytes = keyBytesOf('key', key, this.#store.limits.keyBytes);
    if (typeof value !== 'string' && !(value instanceof Uint8Array)) {
      throw invalidArgument(`value: expected bytes or a text, got ${typeof value}`);
    }
    if (!Number.isInteger(ttlMs) || ttlMs < 0 || ttlMs > TTL_MAX_MS) {
      throw invalidArgument(`ttlMs: expected a whole number from 0 to ${TTL_MAX_MS}, got ${String(ttlMs)}`);
    }
    const bytes = typeof value === 'string' ? borrowedBytesOf(value) : value;
    this.#store.write(recordKey(space, group, keyBytes), bytes, ttlMs === 0 ? 0 : this.#store.wallMs + ttlMs);
  }

  #delete(space: Space, group: Uint8Array, key: string): boolean {
    this.#assertOpen();
    const keyBytes = soughtBytesOf(key);
    const whole = recordKey(space, group, keyBytes);
    const hasValue = this.#store.get(whole) !== undefined;
    // Write a tombstone even if we have no value, as long as another node's write of this key may still be on its way
    // (`mayArrive`). Other nodes can write only shared keys of a valid length.
    const mayArrive =
      space === KEY_SPACE.shared && keyBytes.length > 0 && keyBytes.length <= this.#store.limits.keyBytes;
    if (hasValue || mayArrive) this.#store.remove([whole]);
    return hasValue;
  }

  #assertOpen(): void {
    if (this.#isClosed)
      throw new HearsayError('ERR_MAP_CLOSED', `map ${JSON.stringify(this.name)} was closed; open it again`);
  }
}

const encoder = new TextEncoder();
const scratch = new Uint8Array(16_384);

/** Like bytesOf(), but the result is valid only until the next call. A new buffer would cost more than the encoding. */
function borrowedBytesOf(text: string): Uint8Array {
  if (3 * text.length > scratch.length) return bytesOf(text);
  return scratch.subarray(0, encoder.encodeInto(text, scratch).written);
}

function parsed(value: Uint8Array | string | undefined, map: string, key: string): unknown {
  try {
    return value === undefined ? undefined : jsonIn(value);
  } catch (cause) {
    throw new SyntaxError(`map ${JSON.stringify(map)}: the value of ${JSON.stringify(key)} is not JSON`, { cause });
  }
}
