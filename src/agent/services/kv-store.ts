import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Cluster, ClusterMap } from '../../index.ts';
import type { AgentLog } from '../context.ts';

/** Where keys and values are, on all agents that were asked for one. */
const MAP = 'hearsay.kv';
/** Behind each value stand its flags and when it was written first and last: three numbers. */
const BEHIND_BYTES = 24;
export const VALUE_BYTES_MAX = 65_536;
/** All agents hold everything, and look through all keys for those that begin alike. */
const LIMITS = { records: 100_000, totalBytes: 64 << 20, valueBytes: VALUE_BYTES_MAX + BEHIND_BYTES };
/**
 * Flags beyond 2^53 are stored as a 64-bit integer, not as a float. This is added to the time of creation to
 * say so, which also makes an agent that knows only floats skip the entry.
 */
const WIDE_FLAGS = 0.5;
/** How long the first question waits for the keys of the other members, ms. */
const FIRST_MS = 2000;
const FILE = 'kv.snapshot';
/** How long changes wait for the next writing of the file, ms. The other agents have them meanwhile. */
const SAVE_MS = 5000;

export interface KvEntry {
  readonly key: string;
  readonly value: Uint8Array;
  /** Up to 64 bits; a bigint only beyond Number.MAX_SAFE_INTEGER. */
  readonly flags: number | bigint;
  /** When it was written, ms since 1970. It grows with each write, whatever the clocks say. */
  readonly createdAt: number;
  readonly modifiedAt: number;
}

/**
 * Keys and values for `/v1/kv`, in a map that all agents share: of two writes at the same time the later one
 * stays, and nobody can lock anything.
 */
export class KvStore {
  readonly #cluster: Cluster;
  readonly #log: AgentLog;
  readonly #followers: ((key: string) => void)[] = [];
  #opening: Promise<ClusterMap> | undefined;
  /** Keeps the keys for the next start of the agent. */
  #file: string | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(cluster: Cluster, log: AgentLog) {
    this.#cluster = cluster;
    this.#log = log;
  }

  /** Calls `listener` for every key that changes. */
  follow(listener: (key: string) => void): void {
    this.#followers.push(listener);
  }

  /** Resolves when the keys of the other members are here, or after two seconds with what there is. */
  open(): Promise<ClusterMap> {
    this.#opening ??= this.#open();
    return this.#opening;
  }

  /** Keeps the keys in this folder, and begins with those that are there. */
  async keepIn(folder: string): Promise<void> {
    this.#file = join(folder, FILE);
    if (existsSync(this.#file)) await this.open();
  }

  /** Writes what is not in the file yet. */
  async close(): Promise<void> {
    if (this.#timer) await this.#save();
  }

  async #open(): Promise<ClusterMap> {
    const map = this.#cluster.map(MAP, { limits: LIMITS });
    if (this.#file !== undefined && existsSync(this.#file)) {
      await map
        .restore(this.#file)
        .catch((err: unknown) => this.#log.error({ err }, 'the keys of the last run are lost'));
    }
    map.on('change', ({ space, key }) => {
      if (space !== 'shared') return;
      for (const follower of this.#followers) follower(key);
      if (this.#file !== undefined) this.#timer ??= setTimeout(() => void this.#save(), SAVE_MS).unref();
    });
    await map.synced({ signal: AbortSignal.timeout(FIRST_MS) }).catch(() => undefined);
    return map;
  }

  async #save(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const map = await this.open();
    await map.snapshot(this.#file as string).catch((err: unknown) => {
      this.#log.warn({ err }, 'dataDir cannot be written: when all agents stop, the keys are lost');
    });
  }
}

export function readEntry(map: ClusterMap, key: string): KvEntry | undefined {
  const stored = map.get(key);
  return stored && decode(key, stored);
}

/** All that begin so, in the order of their keys. */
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

/** undefined: another program has written this, and not for Consul's clients. */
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
