import { Buffer } from 'node:buffer';
import type { ShardClock, ShardConflict } from '../index.ts';
import { bytesOf, textOf } from '../util/bytes.ts';
import { StateCache } from './state-cache.ts';
import type { Session, States } from './states.ts';
import type { StoredState } from './store.ts';
import { Refusal } from './wire.ts';

/** The most that a handoff can move. A write beyond it is refused, or a drain would lose the whole shard. */
export const ACTOR_SHARD_BYTES_MAX = 16 * 1024 * 1024;
/** A packed shard is this line, then `key as JSON, tab, version, tab, state` for each actor. */
const HEADER = 'hearsay actors 1\n';
const NEWLINE = 10;

/** The states of a shard without a store. They move with it. */
export class MemoryStates implements States, Session {
  readonly #cache: StateCache;
  /** The size of pack(). */
  #bytes = HEADER.length;

  constructor(packed: Uint8Array | undefined, clock: ShardClock, idleMs: number, isBusy: (key: string) => boolean) {
    this.#cache = new StateCache(clock, idleMs, (key, { state }) => {
      if (isBusy(key)) return false;
      this.#bytes -= sizeOf(key, state);
      return true;
    });
    if (!packed) return;
    for (const [key, state] of unpack(packed)) this.#cache.set(key, state);
    this.#bytes = packed.length;
  }

  session(): Session {
    return this;
  }

  read(key: string): StoredState | undefined {
    return this.#cache.get(key)?.state;
  }

  write(key: string, state: StoredState | undefined): void {
    const old = this.read(key);
    const growth = state && old ? valueBytes(state) - valueBytes(old) : sizeOf(key, state) - sizeOf(key, old);
    if (growth > 0 && this.#bytes + growth > ACTOR_SHARD_BYTES_MAX) {
      const problem = `its shard would exceed ${ACTOR_SHARD_BYTES_MAX} bytes; use a store, or a higher count`;
      throw new Refusal('ERR_MESSAGE_TOO_LARGE', `the method ran and changed nothing: ${problem}`);
    }
    this.#bytes += growth;
    if (state) this.#cache.set(key, state);
    else this.#cache.entries.delete(key);
  }

  confirm(): undefined {}

  close(): void {
    this.#cache.close();
  }

  pack(): Uint8Array {
    return pack(Array.from(this.#cache.entries, ([key, { state }]) => [key, state as StoredState]));
  }
}

/**
 * Keeps the actors of both copies. Where both have a key, the winner's stays and the other is reported. After
 * a common history a key that only the loser has may have been deleted, so it is reported too.
 */
export function mergeShards(winner: Uint8Array, loser: Uint8Array, conflict: ShardConflict): Uint8Array {
  const kept = unpack(winner);
  const lost = new Map<string, StoredState>();
  let bytes = winner.length;
  for (const [key, state] of unpack(loser)) {
    const known = kept.get(key);
    if (known && conflict.hasCommonHistory && known.json === state.json) continue;
    if (known || conflict.hasCommonHistory || bytes + sizeOf(key, state) > ACTOR_SHARD_BYTES_MAX) lost.set(key, state);
    else {
      kept.set(key, state);
      bytes += sizeOf(key, state);
    }
  }
  if (lost.size > 0) conflict.discard(pack(lost));
  return pack(kept);
}

export function countActors(packed: Uint8Array): number {
  return packed.reduce((lines, byte) => lines + Number(byte === NEWLINE), 0) - 1;
}

export function unpack(packed: Uint8Array): Map<string, StoredState> {
  const text = textOf(packed);
  if (!text.startsWith(HEADER)) throw new Error('the state of this shard is not of actors, or of a later release');
  const states = new Map<string, StoredState>();
  for (const line of text.slice(HEADER.length).split('\n').slice(0, -1)) {
    const [key = '', version, json = ''] = line.split('\t');
    // A substring would keep the text of the whole shard alive.
    states.set(JSON.parse(key), { version: Number(version), json: textOf(bytesOf(json)) });
  }
  return states;
}

function pack(states: Iterable<readonly [string, StoredState]>): Uint8Array {
  return bytesOf(HEADER + Array.from(states, ([key, state]) => lineOf(key, state)).join(''));
}

function lineOf(key: string, { version, json }: StoredState): string {
  return `${JSON.stringify(key)}\t${version}\t${json}\n`;
}

function sizeOf(key: string, state: StoredState | undefined): number {
  return state ? Buffer.byteLength(JSON.stringify(key)) + valueBytes(state) + 3 : 0;
}

function valueBytes({ version, json }: StoredState): number {
  return String(version).length + Buffer.byteLength(json);
}
