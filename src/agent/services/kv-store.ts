import type { Cluster, ClusterMap } from '../../index.ts';
import { NOT_SAVED } from '../system/saved-files.ts';
import type { KvFiles } from './kv-files.ts';
import { WriteCopies } from './write-copies.ts';

/** The name of the map that holds the KV store on all agents. */
export const KV_MAP = 'hearsay.kv';
/**
 * The size of the trailer after each value. It holds three numbers: the flags, and the times of the first and the last
 * write.
 */
const BEHIND_BYTES = 24;
export const VALUE_BYTES_MAX = 65_536;
/** The limits of the KV store. Every agent holds the whole store, and scans all keys for a prefix query. */
const LIMITS = { records: 100_000, totalBytes: 64 << 20, valueBytes: VALUE_BYTES_MAX + BEHIND_BYTES };
/**
 * This fraction is added to an entry's creation time to mark that its flags are stored as a 64-bit integer. Flags are
 * normally stored as a float, and need the integer form only above Number.MAX_SAFE_INTEGER.
 *
 * An older agent would misread such flags as a float. With this mark it skips the entry instead, because the creation
 * time is not an integer.
 */
const WIDE_FLAGS = 0.5;
/** How long the first request waits for the keys of the other members, ms. */
const FIRST_MS = 2000;
/**
 * Up to this many other agents each get a copy of a write. All of them may write at once, so more would cost too much.
 */
const COPIES_MAX = 8;

export interface KvEntry {
  readonly key: string;
  readonly value: Uint8Array;
  /** Up to 64 bits; a bigint only beyond Number.MAX_SAFE_INTEGER. */
  readonly flags: number | bigint;
  /**
   * The times of the key's first and last write, ms since 1970. `modifiedAt` grows with each write, even if the
   * writer's clock is behind.
   */
  readonly createdAt: number;
  readonly modifiedAt: number;
}

/** Keys and values for `/v1/kv`, in a map that all agents share: the last writer wins, and there are no locks. */
export class KvStore {
  readonly #cluster: Cluster;
  readonly #followers: ((key: string) => void)[] = [];
  #opening: Promise<ClusterMap> | undefined;
  #files: KvFiles | undefined;
  #copy: WriteCopies | undefined;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Calls `listener` for every key that changes. */
  follow(listener: (key: string) => void): void {
    this.#followers.push(listener);
  }

  /**
   * Opens the store, which makes this agent one of its replicas. If `keep` is given, the store starts with the keys on
   * disk, and saves its changes there. Resolves when the other members' keys have arrived, or else after a few seconds.
   */
  open(keep?: (map: ClusterMap) => KvFiles): Promise<ClusterMap> {
    this.#opening ??= this.#open(keep);
    return this.#opening;
  }

  /**
   * Makes a write or deletion of these keys survive a crash of this agent. It saves them to disk, if the agent has a
   * data folder. It also replicates them to the other agents, so that the next request finds the change at any agent.
   * Resolves with a description of each step that has failed.
   */
  async commit(keys: readonly string[]): Promise<string[]> {
    const [isSaved = true, isCopied = true] = await Promise.all([this.#files?.save(keys), this.#copy?.make()]);
    return [...(isSaved ? [] : [NOT_SAVED]), ...(isCopied ? [] : ['no other agent has confirmed it yet'])];
  }

  async #open(keep: ((map: ClusterMap) => KvFiles) | undefined): Promise<ClusterMap> {
    const map = this.#cluster.map(KV_MAP, { limits: LIMITS });
    this.#files = keep?.(map);
    this.#copy = new WriteCopies(this.#cluster, map, COPIES_MAX);
    map.on('change', ({ space, key }) => {
      if (space === 'shared') for (const follower of this.#followers) follower(key);
    });
    const synced = map.synced({ signal: AbortSignal.timeout(FIRST_MS) }).catch(() => undefined);
    await Promise.all([synced, this.#files?.loaded]);
    return map;
  }
}

export function readEntry(map: ClusterMap, key: string): KvEntry | undefined {
  const stored = map.get(key);
  return stored && decode(key, stored);
}

/** All entries with this prefix, sorted by key. */
export function entriesBelow(map: ClusterMap, prefix: string): KvEntry[] {
  const entries = [...map.entries({ prefix })].flatMap(([key, stored]) => decode(key, stored) ?? []);
  return entries.sort((a, b) => (a.key < b.key ? -1 : 1));
}

export function writeEntry(
  map: ClusterMap,
  key: string,
  value: Uint8Array,
  flags: KvEntry['flags'],
  nowMs: number,
): void {
  const before = readEntry(map, key);
  const modifiedAt = Math.max(nowMs, (before?.modifiedAt ?? 0) + 1);
  const behind = new DataView(new ArrayBuffer(BEHIND_BYTES));
  const isWide = flags > Number.MAX_SAFE_INTEGER;
  if (isWide) behind.setBigUint64(0, BigInt(flags));
  else behind.setFloat64(0, Number(flags));
  behind.setFloat64(8, (before?.createdAt ?? modifiedAt) + (isWide ? WIDE_FLAGS : 0));
  behind.setFloat64(16, modifiedAt);
  map.set(key, Buffer.concat([value, new Uint8Array(behind.buffer)]));
}

/**
 * Decodes a value of the map into a KV entry. Returns undefined when another program has written the value in a
 * different format.
 */
function decode(key: string, stored: Uint8Array): KvEntry | undefined {
  const length = stored.length - BEHIND_BYTES;
  if (length < 0) return undefined;
  const behind = new DataView(stored.buffer, stored.byteOffset + length);
  const isWide = behind.getFloat64(8) % 1 === WIDE_FLAGS;
  const flags = isWide ? behind.getBigUint64(0) : behind.getFloat64(0);
  const [createdAt, modifiedAt] = [behind.getFloat64(8) - (isWide ? WIDE_FLAGS : 0), behind.getFloat64(16)];
  if (![isWide ? 0 : flags, createdAt, modifiedAt].every(Number.isSafeInteger)) return undefined;
  return { key, value: stored.subarray(0, length), flags, createdAt, modifiedAt };
}
