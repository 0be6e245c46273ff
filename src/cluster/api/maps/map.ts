import { EventEmitter } from 'node:events';
import { readFile } from 'node:fs/promises';
import { bytesEqual } from '../../../core/util/bytes.ts';
import type { Clock } from '../../../core/util/clock.ts';
import { invalidArgument } from '../../../core/util/error-helpers.ts';
import { HearsayError } from '../../../core/util/errors.ts';
import { EventBuffer } from '../../../core/util/event-buffer.ts';
import { AS_IS, NUMBER, readOptions } from '../../../core/util/options.ts';
import { PrefixIndex } from '../../../core/util/prefix-index.ts';
import type { Counter, MapSet, MultiRegister } from '../../../features/maps/crdts.ts';
import { bytesIn, MergedChanges } from '../../../features/maps/merged-changes.ts';
import { NO_MAP } from '../../../features/maps/reconcile/port.ts';
import type {
  ConflictHandler,
  MapChange,
  MapConflict,
  MapRecord,
  MapStats,
  MapUsage,
  Namespace,
  ReplicatedMap,
  SetOptions,
  SnapshotOptions,
} from '../../../features/maps/replicated-map.ts';
import type { ExchangeReport } from '../../../features/maps/replication/exchange/exchanges.ts';
import type { RestoredSnapshot } from '../../../features/maps/store/snapshot.ts';
import { MAGIC, MAGIC_BYTES_MAX, newerVersionProblem } from '../../../features/maps/store/snapshot-version.ts';
import { consumerOf } from '../../events/event-streams.ts';
import type { Warn } from '../../events/logger.ts';
import { checkEventNames, type EventNames } from '../../input/mistakes.ts';
import type { ListenerCalls } from '../topics/listener-calls.ts';
import { readStart, writeAtomically } from './atomic-file.ts';

/** Timeout of an anti-entropy exchange with another member, ms. Normally the exchange ends by itself earlier. */
const EXCHANGE_TIMEOUT_MS = 60_000;
/** How long restore() waits for the comparison with other members, ms. */
const VERIFY_MS = 5000;
/** A loop skips overwritten values once a change has waited this long for it, ms. */
const BEHIND_MS = 1000;

export interface RestoreResult extends RestoredSnapshot {
  /**
   * True when keys that were deleted after the snapshot was taken have stayed deleted. False when this could not be
   * verified, because none of the members that answered knows all deletions since the snapshot. Deleted keys may then
   * have reappeared.
   */
  readonly isVerified: boolean;
}

/** Options of a map's `subscribe()`. */
export interface SubscribeOptions {
  /** Only changes of keys with this prefix. Default all. */
  readonly prefix?: string | undefined;
  /** Ends the iteration. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Maximum number of changes that are buffered for a slow consumer. The buffer also holds at most 64 MiB. A full buffer
   * skips overwritten values. If that is not enough, the oldest changes are dropped with a warning. Both count in
   * `dropped`. Without this option, a loop also skips overwritten values when it is over a second behind. A `for await`
   * loop whose body awaits nothing gets every change.
   */
  readonly capacity?: number | undefined;
}

/** The events of a ClusterMap, with their arguments. */
export interface ClusterMapEvents {
  /** A key was set or deleted, or has expired, here or on another node. */
  change: [change: MapChange];
  /** Two nodes wrote one key concurrently: see onConflict(). */
  conflict: [conflict: MapConflict];
}

/**
 * A map that every node of a cluster reads and writes locally, and whose replicas converge (docs/maps.md).
 *
 * ```js
 * const services = cluster.map('services');
 * services.own.setJson('web', { port: 8080 });           // removed a minute after this node is gone
 * services.set('config/limit', '100', { ttlMs: 60_000 }); // everybody may write it; the last writer wins
 * services.get('config/limit');                           // bytes, at once, from memory
 * services.on('change', ({ type, key }) => console.log(type, key));
 * ```
 *
 * Reads and writes are local and synchronous. A write is sent at once, or batched at high rates and among many replicas.
 * Writes that get lost, in a partition or a restart, are repaired by anti-entropy. Values are bytes;
 * strings are written as UTF-8.
 */
export class ClusterMap extends EventEmitter<ClusterMapEvents> {
  readonly #map: ReplicatedMap;
  readonly #clock: Clock;
  readonly #buffers = new PrefixIndex<EventBuffer<MapChange>>();
  readonly #warn: Warn;
  readonly #listeners: ListenerCalls;
  readonly #forget: () => void;
  #handler: ConflictHandler | undefined;
  /** Callbacks that end the pending calls of synced(). */
  readonly #waiting = new Set<() => void>();
  /** The tail of a promise chain that makes snapshots and restores run one after the other. */
  #disk: Promise<unknown> = Promise.resolve();

  /** @internal Created by Cluster.map(). */
  constructor(map: ReplicatedMap, clock: Clock, warn: Warn, listeners: ListenerCalls, forget: () => void) {
    super();
    checkEventNames('a map', this, { change: true, conflict: true } satisfies EventNames<ClusterMapEvents>);
    this.#map = map;
    this.#clock = clock;
    this.#warn = warn;
    this.#listeners = listeners;
    this.#forget = forget;
    map.onChange(
      (change) => this.#emitChange(change),
      () => !this.#buffers.isEmpty || this.listenerCount('change') > 0,
    );
    map.onConflict((conflict) => {
      listeners.emit(this, 'conflict', conflict);
      return this.#handler?.(conflict);
    });
  }

  /** The name that was given to `cluster.map()`. */
  get name(): string {
    return this.#map.name;
  }

  /** A copy of the value; undefined when there is none. */
  get(key: string): Uint8Array | undefined {
    return this.#map.get(key);
  }

  /** The value parsed as JSON; undefined when there is none. Throws SyntaxError when it is not JSON. */
  getJson(key: string): unknown {
    return this.#map.getJson(key);
  }

  /** True when this node's replica has a value for the shared key. */
  has(key: string): boolean {
    return this.#map.has(key);
  }

  /**
   * Writes a value. Throws ERR_MAP_LIMIT (which names the limit: key, value, records or totalBytes),
   * ERR_ARGUMENT_INVALID and ERR_MAP_CLOSED, and then changes nothing.
   */
  set(key: string, value: Uint8Array | string, options?: SetOptions): void {
    this.#map.set(key, value, options);
  }

  /** Like set(), with the value as JSON, for getJson(). Throws for what JSON would lose, such as a Set or NaN. */
  setJson(key: string, value: unknown, options?: SetOptions): void {
    this.#map.setJson(key, value, options);
  }

  /**
   * Deletes a key. This also deletes an earlier write to the key that has not reached this node yet. Returns false when
   * this replica had no value for the key.
   */
  delete(key: string): boolean {
    return this.#map.delete(key);
  }

  /** @internal See ReplicatedMap.deleteFor(). */
  deleteFor(token: Uint8Array, key: string): boolean {
    return this.#map.deleteFor(token, key);
  }

  /** Keys and copies of their values, optionally only keys that begin with `prefix`, in no special order. */
  entries(options?: { readonly prefix?: string | undefined }): IterableIterator<[key: string, value: Uint8Array]> {
    return this.#map.entries(options);
  }

  /** All values with their writers, for inspection. They are valid until the map changes. */
  records(): IterableIterator<MapRecord> {
    return this.#map.records();
  }

  /** The shared keys that have a value, or only those with `prefix`. */
  keys(options?: { readonly prefix?: string | undefined }): IterableIterator<string> {
    return this.#map.keys(options);
  }

  /** The same as entries(). */
  [Symbol.iterator](): IterableIterator<[key: string, value: Uint8Array]> {
    return this.#map.entries();
  }

  /** The number of shared keys, which are the keys that every node may write. */
  get size(): number {
    return this.#map.size;
  }

  /**
   * The namespace of this node: only this node writes here. It is removed everywhere `ownerTtlMs` (a minute)
   * after the node is gone.
   */
  get own(): ReplicatedMap['own'] {
    return this.#map.own;
  }

  /** The namespace of another node, for reading. */
  of(owner: string): Namespace {
    return this.#map.of(owner);
  }

  /** Names of the nodes with records in their namespace. */
  owners(): string[] {
    return this.#map.owners();
  }

  /** A counter to which all nodes add. */
  counter(name: string): Counter {
    return this.#map.counter(name);
  }

  /** A set. An element that is added survives a deletion by a node that had not seen the addition. */
  orSet(name: string): MapSet {
    return this.#map.orSet(name);
  }

  /** A register that keeps all concurrent values. */
  register(name: string): MultiRegister {
    return this.#map.register(name);
  }

  /**
   * Sets a handler for conflicts. A conflict arises when two nodes write the same key without knowing of each other's
   * write. The later write wins first. Then every node that sees both values calls its handler and emits 'conflict'.
   *
   * The handler's return value is used only on the node whose write lost: that node writes it as the key's new value.
   * If that node is gone, the value of the later write stays.
   */
  onConflict(handler: ConflictHandler | undefined): void {
    this.#handler = handler;
  }

  /**
   * Returns the map's changes as an async iterator, including the changes that this node makes. It ends when the map is
   * closed, the cluster stops or `signal` aborts.
   */
  subscribe(options: SubscribeOptions = {}): EventBuffer<MapChange> {
    const forms = { prefix: AS_IS, signal: AS_IS, capacity: NUMBER };
    const {
      prefix: given = '',
      signal,
      capacity = Number.MAX_SAFE_INTEGER,
    } = readOptions('map.subscribe()', options, forms);
    const prefix = String(given);
    if (!Number.isInteger(capacity) || capacity < 1) {
      throw invalidArgument(`capacity: expected a whole number from 1 up, got ${String(capacity)}`);
    }
    const close = (): void => buffer.close();
    const buffer = new EventBuffer<MapChange>(
      capacity,
      () => {
        this.#buffers.delete(prefix, buffer);
        signal?.removeEventListener('abort', close);
      },
      bytesIn,
    );
    buffer.merging = () => new MergedChanges();
    const source = `subscribe() of map ${JSON.stringify(this.name)}`;
    buffer.consumer = consumerOf(source, this.#clock, this.#warn);
    if (options.capacity === undefined) {
      const message = `the loop that reads ${source} is over a second behind, and skips overwritten values; for every change, pass a large \`capacity\``;
      buffer.patience = {
        after: (run) => this.#clock.after(BEHIND_MS, run),
        onSkip: () => this.#warn('HEARSAY_SLOW_LISTENER', { map: this.name }, message),
      };
    }
    if (signal?.aborted || this.#map.isClosed) buffer.close();
    else {
      this.#buffers.add(prefix, buffer);
      signal?.addEventListener('abort', close, { once: true });
    }
    return this.#listeners.running.loops.follow(buffer, source, () => buffer.size);
  }

  /**
   * Compares this replica with a member's replica now, and resolves with the result. Rejects with ERR_MEMBER_UNKNOWN
   * when no member of this name shares the map, and with ERR_TIMEOUT.
   */
  async exchange(member: string): Promise<ExchangeReport> {
    const unknown = (): HearsayError =>
      new HearsayError(
        'ERR_MEMBER_UNKNOWN',
        `member: expected one that shares map ${JSON.stringify(this.name)} (${this.#map.peers.join(', ') || 'none yet'}), got ${JSON.stringify(member)}`,
      );
    // `peers` lists the members that are known to share the map. A member that has just opened the map can already
    // answer, but is not listed until its announcement arrives. So also try a member that may share it.
    const isPeer = this.#map.peers.includes(member);
    if (!isPeer && !this.#map.mayShare(member)) throw unknown();
    const report = new Promise<ExchangeReport>((resolve, reject) => {
      const forget = this.#clock.after(EXCHANGE_TIMEOUT_MS, () =>
        reject(new HearsayError('ERR_TIMEOUT', `exchange with ${member}: not over after ${EXCHANGE_TIMEOUT_MS} ms`)),
      );
      this.#map.exchange(member, (outcome) => {
        forget();
        if (!isPeer && outcome.problem === NO_MAP) reject(unknown());
        else resolve(outcome);
      });
    });
    return this.#clock.during(report);
  }

  /**
   * Resolves when this node's replica is up to date after a start. That is the case once it has been compared with
   * three other members, or with all members that share the map if there are fewer. Members that do not answer are
   * tried again or replaced by others.
   *
   * The result is the number of members compared. A node that is alone resolves with 0 at once; use `requireJoin` to
   * rule that out.
   *
   * Rejects with ERR_ABORTED when `signal` aborts, and with ERR_MAP_CLOSED when the map is closed in the meantime.
   * Rejects with ERR_MAP_INCOMPLETE when the last member with a complete copy was lost while it was sending that copy.
   */
  synced(options: { readonly signal?: AbortSignal | undefined } = {}): Promise<number> {
    const { signal } = readOptions('map.synced()', options, { signal: AS_IS });
    const compared = new Promise<number>((resolve, reject) => {
      const finish = (settle: () => void): void => {
        this.#waiting.delete(close);
        signal?.removeEventListener('abort', abort);
        settle();
      };
      const close = (): void => finish(() => reject(closed(this.name)));
      const abort = (): void =>
        finish(() =>
          reject(
            new HearsayError(
              'ERR_ABORTED',
              `map ${JSON.stringify(this.name)}: the wait for a comparison with ${this.peers.join(', ')} was aborted`,
              { cause: signal?.reason },
            ),
          ),
        );
      if (signal?.aborted) return abort();
      this.#map.synced((count, lostWith) =>
        finish(() => (lostWith === undefined ? resolve(count) : reject(incomplete(this.name, lostWith)))),
      );
      this.#waiting.add(close);
      signal?.addEventListener('abort', abort, { once: true });
    });
    return this.#clock.during(compared);
  }

  /** @internal See ReplicatedMap.isEstablished. */
  get isEstablished(): boolean {
    return this.#map.isEstablished;
  }

  /** Known members that share the map, without this node. */
  get peers(): readonly string[] {
    return this.#map.peers;
  }

  /** A checksum of the replica, which is equal on two nodes with the same records. It includes tombstones. */
  get digest(): string {
    return this.#map.digest;
  }

  /** The whole content as sorted lines of text. For tests. */
  dump(): string[] {
    return this.#map.dump();
  }

  /** The map's size, and this node's counters since it opened the map. */
  get stats(): MapStats {
    return this.#map.stats;
  }

  /** @internal For the statistics of the node. */
  get usage(): MapUsage {
    return this.#map.usage;
  }

  /**
   * Writes the whole map to a file. An existing file is replaced only when everything is on disk, so a crash
   * or a full disk leaves the old one. Only the user of this process may read the file. The map may be
   * changed in the meantime. Resolves with the number of bytes. Rejects with ERR_SNAPSHOT_FAILED, also when
   * the file is a snapshot from a newer version.
   */
  async snapshot(file: string, options: SnapshotOptions = {}): Promise<number> {
    const { keys } = readOptions('map.snapshot()', options, { keys: AS_IS });
    const chosen = keys ? { keys: Array.from(keys) } : {};
    return this.#queue(async () => {
      try {
        const problem = newerVersionProblem(await readStart(file, MAGIC_BYTES_MAX));
        if (problem !== undefined) throw new Error(problem);
        return await writeAtomically(file, this.#map.snapshot(chosen));
      } catch (cause) {
        throw failed('write', file, cause);
      }
    });
  }

  /**
   * Merges a snapshot into the map. Records that are newer than the snapshot's are kept, and deleted ones stay deleted.
   * After the merge, restore() compares the map with other members, for at most 5 s. It is best called right after
   * map(), before the node has written anything.
   *
   * Rejects with ERR_SNAPSHOT_INVALID when the file is damaged, belongs to another map or is from a newer version, and
   * with ERR_MAP_LIMIT. In both cases the map is unchanged. Rejects with ERR_SNAPSHOT_FAILED when the file cannot be
   * read.
   */
  async restore(file: string): Promise<RestoreResult> {
    const release = this.#map.hold();
    const restored = await this.#queue(() => this.#read(file)).finally(release);
    const limit = new AbortController();
    const cancel = this.#clock.after(VERIFY_MS, () => limit.abort());
    const isCompared = await this.synced({ signal: limit.signal }).then(
      () => true,
      () => false,
    );
    cancel();
    return { ...restored, isVerified: isCompared && this.#map.knowsDeletionsSinceSnapshot };
  }

  async #read(file: string): Promise<RestoredSnapshot> {
    let bytes: Uint8Array;
    try {
      // Read only the first bytes at first, so that a large file that is not a snapshot is refused without being
      // loaded. For a pipe, `start` is empty, and this check is skipped.
      const start = await readStart(file, MAGIC_BYTES_MAX);
      const isForeign = start.length > 0 && !bytesEqual(start.subarray(0, MAGIC.length), MAGIC);
      bytes = isForeign ? start : await readFile(file);
    } catch (cause) {
      throw failed('read', file, cause);
    }
    try {
      return this.#map.restore(bytes);
    } catch (error) {
      if (error instanceof HearsayError) throw new HearsayError(error.code, `${file}: ${error.message}`);
      throw error;
    }
  }

  /**
   * Ends this node's use of the map. Its last writes still go to the members that keep the map, in the background. The
   * content can still be read.
   */
  close(): void {
    if (this.#map.isClosed) return;
    this.#map.close();
    this.end();
    this.#forget();
  }

  /** @internal The cluster has stopped. */
  end(): void {
    for (const buffer of this.#buffers.all()) buffer.close();
    for (const close of this.#waiting) close();
  }

  #queue<T>(step: () => Promise<T>): Promise<T> {
    const result = this.#disk.then(step);
    this.#disk = this.#listeners.running.watch(result, 'snapshot', this.name, () => undefined);
    return result;
  }

  #emitChange(change: MapChange): void {
    this.#buffers.match(change.key, (buffer) => buffer.push(change));
    this.#listeners.emit(this, 'change', change);
  }
}

function closed(name: string): HearsayError {
  return new HearsayError('ERR_MAP_CLOSED', `map ${JSON.stringify(name)} was closed; open it again`);
}

function incomplete(name: string, member: string): HearsayError {
  return new HearsayError(
    'ERR_MAP_INCOMPLETE',
    `map ${JSON.stringify(name)}: ${JSON.stringify(member)} was gone before it had sent its whole copy, and no other member has one; restore a snapshot, or go on with what has arrived`,
  );
}

function failed(what: string, file: string, cause: unknown): HearsayError {
  return new HearsayError(
    'ERR_SNAPSHOT_FAILED',
    `could not ${what} the snapshot ${file}: ${(cause as Error).message}`,
    {
      cause,
    },
  );
}
