import { ByteWriter } from '../../../core/util/byte-writer.ts';
import { bytesOf, textOf } from '../../../core/util/bytes.ts';
import { MessageReader } from '../reconcile/codec.ts';
import type { MapStore } from '../store/map-store.ts';
import type { Peer } from './peers/peers.ts';

/** How long the records of an expired owner are refused, ms, in case a member that was away brings them back. */
const REFUSED_MS = 3_600_000;
/** The maximum number of owners that one request asks about. The remaining owners follow after the next exchange. */
const NAMES_MAX = 1024;

interface Absence {
  sinceMs: number;
  /**
   * True when `sinceMs` is when the owner really failed or left, as seen by us or by a member that told us. Otherwise
   * `sinceMs` is only when its absence was noticed.
   */
  isExact: boolean;
  isExpired: boolean;
}

export interface OwnerExpiryPort {
  readonly peers: ReadonlyMap<string, Peer>;
  hasMap(member: string): boolean;
}

/**
 * Removes an owner's records `ttlMs` after the owner's end, that is, after it has failed or left. Only the member list
 * decides whether an owner is alive. A member that starts later has not seen the end, so it asks the others when that
 * was. All members then remove the records at the same time. The messages for this are:
 *
 *   request   count, (length and name) ...
 *   answer    count, (length and name | for how long it has been absent, ms | 1 if that is exact) ...
 */
export class OwnerExpiry {
  /** When tick() is due. */
  dueMs = Number.POSITIVE_INFINITY;
  readonly #store: MapStore;
  readonly #ttlMs: number;
  readonly #port: OwnerExpiryPort;
  readonly #absent = new Map<string, Absence>();
  /** Absent owners whose time of departure is not exact, and whose records have not expired yet. */
  readonly #unsure = new Set<string>();
  #needsReview = false;

  constructor(store: MapStore, ttlMs: number, port: OwnerExpiryPort) {
    this.#store = store;
    this.#ttlMs = ttlMs;
    this.#port = port;
  }

  /** Call this when a peer's status has changed. `wasLive` is true when the peer was live before the change. */
  notePeer(nowMs: number, name: string, wasLive: boolean): void {
    const lacksMap = !this.#port.hasMap(name);
    if (this.#absent.has(name) || (lacksMap && this.#store.isOwner(name))) this.review(nowMs, name, wasLive);
    else this.#needsReview ||= lacksMap;
  }

  /** Call this when an owner may have appeared, or may have lost the map, without a call of review(). */
  reviewLater(): void {
    this.#needsReview = true;
  }

  /**
   * Reviews every owner, if necessary. Checking when a record arrives is not enough, because an exchange can tell us of
   * an owner through its WriterVersion alone, without any record.
   */
  reviewAll(nowMs: number): void {
    if (!this.#needsReview) return;
    this.#needsReview = false;
    for (const owner of this.#store.owners()) this.review(nowMs, owner);
  }

  /**
   * Checks whether an owner is absent, and starts or cancels the countdown to the removal of its records. Pass
   * `isExact` when the owner has failed or left just now, so that the time of its end is known.
   */
  review(nowMs: number, owner: string, isExact = false): void {
    const absence = this.#absent.get(owner);
    if (this.#isLiving(owner, absence)) {
      if (absence) this.#forget(owner);
      return;
    }
    if (absence) return;
    const peer = this.#port.peers.get(owner);
    const sinceMs = peer?.isLive === false ? peer.goneSinceMs : nowMs;
    this.#absent.set(owner, { sinceMs, isExact, isExpired: false });
    if (!isExact) this.#unsure.add(owner);
    this.dueMs = Math.min(this.dueMs, sinceMs + this.#ttlMs);
  }

  tick(nowMs: number): void {
    if (nowMs < this.dueMs) return;
    this.#needsReview = true;
    this.dueMs = Number.POSITIVE_INFINITY;
    for (const [owner, absence] of this.#absent) {
      if (!absence.isExpired && nowMs >= absence.sinceMs + this.#ttlMs) {
        absence.isExpired = true;
        this.#unsure.delete(owner);
        this.#store.setOwnerGone(owner, true);
      }
      const dueMs = absence.sinceMs + this.#ttlMs + (absence.isExpired ? REFUSED_MS : 0);
      if (nowMs >= dueMs) this.#forget(owner);
      else this.dueMs = Math.min(this.dueMs, dueMs);
    }
  }

  /** Encodes a request that asks when the owners in `#unsure` failed or left. Returns undefined if there are none. */
  request(): Uint8Array | undefined {
    if (this.#unsure.size === 0) return undefined;
    const names = [...this.#unsure].slice(0, NAMES_MAX);
    const out = new ByteWriter();
    out.varint(names.length);
    for (const name of names) writeName(out, name);
    return out.toBytes();
  }

  /** Returns the answer to a member's request; undefined when the request cannot be read. */
  answer(nowMs: number, request: Uint8Array): Uint8Array | undefined {
    const names = readList(request, readName);
    if (!names) return undefined;
    const known = names.filter((name) => this.#absent.has(name));
    const out = new ByteWriter();
    out.varint(known.length);
    for (const name of known) {
      const { sinceMs, isExact } = this.#absent.get(name) as Absence;
      writeName(out, name);
      out.varint(Math.max(0, nowMs - sinceMs));
      out.u8(Number(isExact));
    }
    return out.toBytes();
  }

  /** Updates the owners' departure times from a member's answer to request(). Returns false if it is malformed. */
  hear(nowMs: number, answer: Uint8Array): boolean {
    const ages = readList(answer, (input) => [readName(input), input.varint(), input.u8() === 1] as const);
    for (const [name, ageMs, isExact] of ages ?? []) {
      const absence = this.#unsure.has(name) ? this.#absent.get(name) : undefined;
      if (!absence) continue;
      absence.sinceMs = Math.min(absence.sinceMs, nowMs - ageMs);
      absence.isExact = isExact;
      if (isExact) this.#unsure.delete(name);
      this.dueMs = Math.min(this.dueMs, absence.sinceMs + this.#ttlMs);
    }
    return ages !== undefined;
  }

  /**
   * True when an owner's records should be kept. They are always kept for a live member that has the map open, because
   * that member maintains its namespace itself. If a live member does not have the map open, its records are kept only
   * if its current process wrote them. Those of an earlier process with the same name expire.
   */
  #isLiving(owner: string, absence: Absence | undefined): boolean {
    if (owner === this.#store.node || this.#port.hasMap(owner)) return true;
    const peer = this.#port.peers.get(owner);
    if (!peer?.isLive) return false;
    if (peer.isCutOff && !absence) return true;
    // A writer's generation is the time at which it opened the map. So the owner's current process wrote the records if
    // their generation is not before `startedMs`.
    //
    // Also return true once the old records have expired here, so that we accept records from this owner again. If
    // another member later sends us old records, we still recognize them by their generation.
    return absence?.isExpired === true || this.#store.generationOfOwner(owner) >= (peer.startedMs ?? 0);
  }

  #forget(owner: string): void {
    this.#absent.delete(owner);
    this.#unsure.delete(owner);
    this.#store.setOwnerGone(owner, false);
  }
}

function writeName(out: ByteWriter, name: string): void {
  const bytes = bytesOf(name);
  out.varint(bytes.length);
  out.bytes(bytes);
}

function readName(input: MessageReader): string {
  return textOf(input.bytes(input.varint()));
}

function readList<T>(message: Uint8Array, read: (input: MessageReader) => T): T[] | undefined {
  const input = new MessageReader(message);
  const items: T[] = [];
  for (let left = Math.min(NAMES_MAX, input.count(1)); left > 0 && input.refused === undefined; left--)
    items.push(read(input));
  return input.isComplete() ? items : undefined;
}
