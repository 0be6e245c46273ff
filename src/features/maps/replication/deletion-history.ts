import { BoundedMap } from '../../../core/util/bounded-map.ts';
import { ByteWriter } from '../../../core/util/byte-writer.ts';
import { MessageReader } from '../reconcile/codec.ts';
import type { MapStore } from '../store/map-store.ts';
import { readPurged, writePurged } from '../store/purged-tombstones.ts';

/** The retry interval for a member that has not answered, ms, and the total number of attempts. */
const RETRY_MS = 250;
const TRIES = 3;
/** The number of members whose history is fetched after the map was opened. */
const FIRST_SOURCES = 3;
/**
 * The minimum interval between fetches that fill possible gaps in the history (see noteReunion()), ms. It is long,
 * because a history has up to 150 kB.
 */
const PAUSE_MS = 300_000;
/** How long we wait for a history that we have requested, ms. It equals the timeout of a stream. */
const ANSWER_MS = 15_000;
const PARTNERS_MAX = 64;

interface Request {
  readonly askedMs: number;
  tries: number;
}

/**
 * Passes the deletion history of a map (PurgedTombstones) from member to member. Tombstones are eventually collected. A
 * member that was away during a deletion, or started later, then has no evidence of it, and would accept the deleted
 * key from an old snapshot. The history provides that evidence, even after every member that saw the deletion is gone.
 */
export class DeletionHistory {
  readonly #store: MapStore;
  readonly #ask: (to: string, body: Uint8Array) => void;
  readonly #requests = new Map<string, Request>();
  /**
   * Our `sinceMs` at the last comparison with each recent partner. A partner inherits no more than that: if we have
   * caught up with an older replica since then, the partner has not.
   */
  readonly #sharedSinceMs = new BoundedMap<string, number>(PARTNERS_MAX);
  #sources = 0;
  #fetchedMs = Number.NEGATIVE_INFINITY;
  #mayHaveGaps = false;
  /**
   * The history holds all deletions since this time, counting those that other members sent us. It is a time on the
   * monotonic clock (`nowMs`).
   */
  sinceMs: number;

  constructor(nowMs: number, store: MapStore, ask: (to: string, body: Uint8Array) => void) {
    this.#store = store;
    this.#ask = ask;
    this.sinceMs = nowMs;
  }

  /** When tick() is due. Infinity when no answer is awaited. */
  get dueMs(): number {
    let dueMs = Number.POSITIVE_INFINITY;
    for (const { askedMs, tries } of this.#requests.values())
      if (tries <= TRIES) dueMs = Math.min(dueMs, askedMs + tries * RETRY_MS);
    return dueMs;
  }

  /** Call this when unreachable members are back. They may have collected tombstones that we never saw. */
  noteReunion(): void {
    this.#mayHaveGaps = true;
  }

  /**
   * Call this after comparing the map with a member. It may request that member's deletion history. The history is
   * useful only after a comparison, because we must first have seen the writes that it refers to. `isOlder` is true
   * when the member's replica has existed for longer than ours.
   */
  noteCompared(nowMs: number, peer: string, isOpener: boolean, isOlder: boolean): void {
    this.#sharedSinceMs.set(peer, this.sinceMs);
    if (!isOpener && !isOlder) return;
    const isWanted =
      isOlder || this.#sources < FIRST_SOURCES || (this.#mayHaveGaps && nowMs - this.#fetchedMs >= PAUSE_MS);
    if (!isWanted || this.#requests.has(peer)) return;
    if (this.#sources++ >= FIRST_SOURCES) {
      this.#mayHaveGaps = false;
      this.#fetchedMs = nowMs;
    }
    this.#requests.set(peer, { askedMs: nowMs, tries: 0 });
    this.tick(nowMs);
  }

  tick(nowMs: number): void {
    for (const [peer, request] of this.#requests) {
      if (nowMs - request.askedMs > ANSWER_MS) this.#requests.delete(peer);
      else if (nowMs >= request.askedMs + request.tries * RETRY_MS && request.tries++ < TRIES) {
        const out = new ByteWriter(8);
        out.u32(this.#store.tombstones.purged.checksum);
        this.#ask(peer, out.toBytes());
      }
    }
  }

  /** The answer to a member's request. It omits the history when the member's checksum equals ours. */
  answer(nowMs: number, peer: string, request: Uint8Array): Uint8Array {
    const { index } = this.#store;
    const { purged } = this.#store.tombstones;
    const out = new ByteWriter();
    out.u32(index.keyId);
    out.varint(nowMs - (this.#sharedSinceMs.get(peer) ?? this.sinceMs));
    writePurged(out, new MessageReader(request).u32() === purged.checksum ? [] : purged);
    return out.toBytes();
  }

  /** Merges the history from a member's answer into ours. Returns false when the answer is malformed. */
  hear(nowMs: number, peer: string, answer: Uint8Array): boolean {
    const input = new MessageReader(answer);
    const [keyId, ageMs, theirs] = [input.u32(), input.varint(), readPurged(input)];
    if (!input.isComplete()) return false;
    const { tombstones, index, limitMs } = this.#store;
    // Ignore a history that we did not request. Also ignore it if the member has a different hash key, because its hash
    // buckets then stand for different keys than ours.
    if (!this.#requests.delete(peer) || keyId !== index.keyId) return true;
    tombstones.purged.restore(theirs.filter(([, timeMs]) => timeMs <= limitMs));
    this.sinceMs = Math.min(this.sinceMs, nowMs - ageMs);
    return true;
  }
}
