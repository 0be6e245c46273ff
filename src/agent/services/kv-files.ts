import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterMap, HearsayError } from '../../index.ts';
import type { AgentLog } from '../log.ts';
import type { SavedFile, SavedFiles } from '../system/saved-files.ts';

/**
 * Keeps the KV store on disk, in two files. `kv.snapshot` has all keys, and is rewritten some time after each change.
 * `kv.recent` has only the keys that were written at this agent since the last `kv.snapshot`, and is saved before a
 * write is acknowledged. So the cost of a durable write does not grow with the size of the store.
 */
export class KvFiles {
  /** Resolves when both files are restored. Until then neither is written. */
  readonly loaded: Promise<void>;
  readonly #map: ClusterMap;
  readonly #log: AgentLog;
  readonly #all: SavedFile;
  readonly #recent: SavedFile;
  /**
   * The keys that belong in `kv.recent`. Each maps to the value that the counter #writes had at the key's last write.
   */
  readonly #keys = new Map<string, number>();
  #writes = 0;
  /** True while `kv.recent` has keys from the agent's previous run that `kv.snapshot` may lack. */
  #hasEarlierKeys = false;

  constructor(folder: string, map: ClusterMap, files: SavedFiles, log: AgentLog) {
    this.#map = map;
    this.#log = log;
    this.#all = files.add(join(folder, 'kv.snapshot'), () => this.#writeAll());
    this.#recent = files.add(join(folder, 'kv.recent'), () => this.#writeRecent());
    map.on('change', () => this.#all.changed());
    this.loaded = Promise.all([this.#restore(this.#all), this.#restore(this.#recent)]).then(([, recent]) => {
      this.#hasEarlierKeys = recent > 0;
    });
  }

  /** Resolves with true when the present state of these keys is on disk. */
  save(keys: readonly string[]): Promise<boolean> {
    for (const key of keys) this.#keys.set(key, ++this.#writes);
    this.#recent.changed();
    return this.#recent.save();
  }

  /** Returns the number of records. */
  async #restore(file: SavedFile): Promise<number> {
    if (!existsSync(file.path)) return 0;
    try {
      const { records, isVerified } = await this.#map.restore(file.path);
      if (!isVerified && file === this.#all) {
        const text = 'no agent remembers the time of this snapshot, so keys that others deleted since may be back';
        this.#log.info({ file: file.path }, text);
      }
      return records;
    } catch (err) {
      const { code, message } = err as HearsayError;
      if (message.includes('newer version')) file.protect('it is from a newer version of hearsay', err);
      else if (code === 'ERR_SNAPSHOT_INVALID') await file.setAside(err);
      else file.protect('it could not be loaded', err);
      return 0;
    }
  }

  async #writeAll(): Promise<void> {
    await this.loaded;
    this.#all.assertUnprotected();
    const writes = this.#writes;
    await this.#map.snapshot(this.#all.path);
    const hadKeys = this.#hasEarlierKeys || this.#keys.size > 0;
    this.#hasEarlierKeys = false;
    for (const [key, write] of this.#keys) if (write <= writes) this.#keys.delete(key);
    if (hadKeys) this.#recent.changed();
  }

  async #writeRecent(): Promise<void> {
    if (this.#hasEarlierKeys) {
      this.#all.changed();
      if (!(await this.#all.save())) throw Object.assign(new Error('kv.snapshot first'), { code: this.#all.problem });
    }
    await this.#map.snapshot(this.#recent.path, { keys: this.#keys.keys() });
  }
}
