import { textOf } from '../../../core/util/bytes.ts';
import { soughtBytesOf } from '../store/key-text.ts';
import type { MapStore } from '../store/map-store.ts';
import { expiryOf, KEY_SPACE, payloadIn, recordKey } from '../store/record.ts';
import { KIND } from '../store/record-table.ts';

/** The cache starts afresh when it has taken this many bytes. An entry counts as ENTRY_BYTES, its key and its text. */
const CACHED_BYTES_MAX = 1 << 20;
const ENTRY_BYTES = 160;
/** A longer value is decoded at each read, which costs little beside parsing it. */
const TEXT_BYTES_MAX = 1024;
const NO_GROUP = new Uint8Array(0);

interface Cached {
  readonly slot: number;
  readonly version: number;
  readonly expiresMs: number;
  text: string | undefined;
}

/**
 * Reads shared keys, and remembers where their values are, so that a repeated read neither encodes nor hashes its key.
 * Writes need not tell the cache: an entry is valid while its slot has the same version.
 */
export class KeyCache {
  readonly #store: MapStore;
  readonly #cached = new Map<string, Cached>();
  #bytes = 0;

  constructor(store: MapStore) {
    this.#store = store;
  }

  has(key: string): boolean {
    return this.#find(key) !== undefined;
  }

  /** The value as a view, which is valid until the map changes. */
  view(key: string): Uint8Array | undefined {
    const cached = this.#find(key);
    return cached && payloadIn(this.#store.table.value(cached.slot));
  }

  text(key: string): string | undefined {
    const cached = this.#find(key);
    if (!cached || cached.text !== undefined) return cached?.text;
    const payload = payloadIn(this.#store.table.value(cached.slot));
    if (payload.length > TEXT_BYTES_MAX) return textOf(payload);
    this.#charge(payload.length);
    cached.text = textOf(payload);
    return cached.text;
  }

  #find(key: string): Cached | undefined {
    const known = this.#cached.get(key);
    const cached = known && known.version === this.#store.table.version(known.slot) ? known : this.#load(key);
    return cached && (cached.expiresMs === 0 || cached.expiresMs > this.#store.wallMs) ? cached : undefined;
  }

  #load(key: string): Cached | undefined {
    const { table } = this.#store;
    const slot = table.find(recordKey(KEY_SPACE.shared, NO_GROUP, soughtBytesOf(key)));
    if (slot < 0 || table.kind(slot) !== KIND.value) return undefined;
    const cached = { slot, version: table.version(slot), expiresMs: expiryOf(table.value(slot)), text: undefined };
    this.#charge(ENTRY_BYTES + key.length);
    this.#cached.set(key, cached);
    return cached;
  }

  #charge(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes <= CACHED_BYTES_MAX) return;
    this.#cached.clear();
    this.#bytes = bytes;
  }
}
