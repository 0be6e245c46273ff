import { ByteWriter } from '../../../core/util/byte-writer.ts';
import { bytesOf } from '../../../core/util/bytes.ts';
import { MessageReader, readSum, writeSum } from '../reconcile/codec.ts';
import { isSame } from '../reconcile/exchange-state.ts';
import { shortId } from '../reconcile/hashes.ts';
import type { RangeSum } from '../reconcile/port.ts';
import type { MapStore } from '../store/map-store.ts';
import { KEY_SPACE, recordKey } from '../store/record.ts';
import { TOLERANCE_MS } from './cluster-clock.ts';
import { isReachable, type Peer } from './peers/peers.ts';

const NO_GROUP = new Uint8Array(0);
/** The longest wait for a member to confirm that it has a tombstone, as a multiple of `intervalMs`. */
const GRACE_INTERVALS = 40;
/**
 * We delay collection for a failed member only while the number of tombstones is at most this share of
 * `limits.records`. Our delay stops all members from collecting, so a busy map would grow everywhere after each crash.
 */
const AWAITED_SHARE = 0.1;
/**
 * How long the tombstone of an expired value is still kept after collection (see DormantTombstones), as a multiple of
 * `intervalMs`. It is never kept longer than `retentionMs`.
 */
const EXPIRED_INTERVALS = 120;

export interface CertificateOptions {
  /**
   * How often nodes compare the checksums of their tombstones, ms. Use the same value on all nodes; different values
   * cause additional rounds.
   */
  readonly intervalMs: number;
  /** Tombstones younger than this many ms are ignored, because they are still being spread. */
  readonly settleMs: number;
  /** Number of nodes that keep a collected tombstone. */
  readonly sites: number;
  /** How long those nodes keep a collected tombstone, ms. */
  readonly retentionMs: number;
}

/** A checksum of one node's tombstones up to a given time. */
interface Horizon {
  readonly untilMs: number;
  readonly sum: RangeSum;
}

/**
 * Decides when tombstones may be deleted (Demers et al. 1987, §2: death certificates; chitchat has the same
 * goal, but only waits). A tombstone may be forgotten when every live member has it.
 *
 * To find this out, each node publishes a sum of all its tombstones up to a time, in its own namespace. (The time is a
 * multiple of the interval, so most nodes use the same one.) A node that has no tombstones does so too when it sees
 * that others have some. When the sums of all live members equal ours for the same times, all of them have everything
 * up to the earliest of these times, and we delete those tombstones. This costs a few bytes per node and interval,
 * however many tombstones there are, and nothing when there are none. A node that has missed the tombstones learns from
 * the others that its old records were deleted or have expired.
 *
 * A failed member may be behind a partition, so collection waits for it during a grace period. If it returns after the
 * tombstones are gone, it learns only that its own version of a key was deleted. It may then receive and show a later
 * version that was deleted as well, until it learns of that deletion too.
 *
 * No tombstone is kept beyond that grace period, even if the sums never match. That can happen when deleted keys are
 * constantly written again, or when clocks are far apart. The limit keeps the map
 * bounded in these cases too.
 *
 * Some nodes, chosen by the key (`sites`), keep a copy of the tombstone for `retentionMs`. After that, a node
 * that comes back with an old version can restore it, if it meets no member that covers the version. This is
 * the limit of the method.
 */
export class TombstoneCollector {
  readonly #store: MapStore;
  readonly #options: CertificateOptions;
  #published: Horizon | undefined;
  #live: readonly string[] = [];
  /** When the clock last jumped (see timeStepped()). */
  #steppedMs = Number.NEGATIVE_INFINITY;
  /** For each failed member that had the map, the time of its failure. The earliest comes first. */
  readonly #failed = new Map<string, { readonly peer: Peer; readonly atMs: number }>();
  /** The members whose tombstone checksum was missing, or differed from ours, at the last tick(). */
  missing: readonly string[] = [];

  constructor(store: MapStore, options: CertificateOptions) {
    this.#store = store;
    this.#options = options;
    store.tombstones.isKeptHere = (key) => this.#isKeptHere(key);
  }

  /** Notes a change of a peer. `hadMap` is true when it shared the map before. */
  notePeer(nowMs: number, peer: Peer, hadMap: boolean): void {
    if (isReachable(peer) || peer.hasLeft) this.#failed.delete(peer.name);
    else if (hadMap) this.#failed.set(peer.name, { peer, atMs: nowMs });
  }

  /** The members that had the map, have failed or are cut off, and may still return. */
  get failed(): Peer[] {
    return Array.from(this.#failed.values(), ({ peer }) => peer);
  }

  /** Call this when our time has jumped, because a young tombstone may then look old. */
  timeStepped(nowMs: number): void {
    this.#steppedMs = nowMs;
  }

  /**
   * Publishes the checksum of our tombstones, and collects them if the checksums of all members in `live` match ours.
   * `live` lists the other live members that may have the map.
   */
  tick(nowMs: number, live: readonly string[]): void {
    const { intervalMs, settleMs, retentionMs } = this.#options;
    const store = this.#store;
    const { wallMs, tombstones } = store;
    this.#live = live;
    tombstones.dormants.forget(wallMs - retentionMs, wallMs - Math.min(retentionMs, EXPIRED_INTERVALS * intervalMs));
    this.missing = [];
    const graceMs = GRACE_INTERVALS * intervalMs;
    if (nowMs - this.#steppedMs > graceMs) tombstones.collectUntil(wallMs - graceMs);
    for (const [name, { atMs }] of this.#failed) if (nowMs - atMs > graceMs) this.#failed.delete(name);
    // Delay collection until the failed members return or their grace period ends. We do so by not publishing our
    // checksum, without which no other member collects either.
    if (this.#failed.size > 0 && tombstones.size <= AWAITED_SHARE * store.limits.records) return;
    // A failed member's clock may be behind ours, and it would take a collected value for expired before its time.
    const mayBeEarly = this.#failed.size > 0 && tombstones.hasExpiredSince(wallMs - TOLERANCE_MS);
    const keptMs = mayBeEarly ? Math.max(settleMs, TOLERANCE_MS) : settleMs;
    const untilMs = Math.floor((wallMs - keptMs) / intervalMs) * intervalMs;
    const sum = tombstones.sum(untilMs);
    if (sum.count === 0 && !this.#othersWait(untilMs)) return;
    this.#publish({ untilMs, sum });
    if (sum.count === 0) return;
    const missing: string[] = [];
    // Each member's checksum covers the tombstones up to its own `untilMs`, which may differ from ours because clocks
    // differ. So compute our checksum for each such time, and cache it in `sums`.
    const sums = new Map([[untilMs, sum]]);
    let commonMs = untilMs;
    for (const name of live) {
      const theirs = this.#horizonOf(name);
      if (!theirs) {
        missing.push(name);
        continue;
      }
      const mine = sums.get(theirs.untilMs) ?? tombstones.sum(theirs.untilMs);
      sums.set(theirs.untilMs, mine);
      if (!isSame(theirs.sum, mine)) missing.push(name);
      commonMs = Math.min(commonMs, theirs.untilMs);
    }
    if (missing.length > 0) {
      this.missing = missing;
      return;
    }
    tombstones.collectUntil(commonMs);
  }

  /**
   * True when some member has published a non-empty sum of tombstones for `untilMs` or later, and so waits for ours.
   */
  #othersWait(untilMs: number): boolean {
    for (const slot of this.#store.values(KEY_SPACE.horizon, NO_GROUP)) {
      const value = this.#store.valueAt(slot);
      const horizon = value && decode(value.payload);
      if (horizon && horizon.untilMs >= untilMs && horizon.sum.count > 0) return true;
    }
    return false;
  }

  #publish(horizon: Horizon): void {
    const known = this.#published;
    if (known?.untilMs === horizon.untilMs && isSame(known.sum, horizon.sum)) return;
    this.#published = horizon;
    const { intervalMs } = this.#options;
    // The published sum has a TTL, so it expires by itself when nobody needs it any more.
    this.#store.overwrite(keyOf(this.#store.node), encode(horizon), this.#store.wallMs + 4 * intervalMs);
  }

  #horizonOf(name: string): Horizon | undefined {
    const value = this.#store.get(keyOf(name));
    return value && decode(value.payload);
  }

  /**
   * True when this node keeps the key's dormant tombstone, by rendezvous hashing (Thaler, Ravishankar 1998). Members
   * that agree on who is alive also agree on who keeps a key.
   */
  #isKeptHere(key: Uint8Array): boolean {
    const { sites } = this.#options;
    const { hash } = this.#store.table;
    hash.ofKey(key);
    const { low, high } = hash;
    const scoreOf = (name: string): number => {
      hash.ofKey(bytesOf(name));
      return shortId(low ^ hash.low, high ^ hash.high, 0x5bd1e995);
    };
    const own = scoreOf(this.#store.node);
    let better = 0;
    for (const name of this.#live) if (scoreOf(name) > own && ++better >= sites) break;
    return better < sites;
  }
}

function keyOf(name: string): Uint8Array {
  return recordKey(KEY_SPACE.horizon, NO_GROUP, bytesOf(name));
}

function encode({ untilMs, sum }: Horizon): Uint8Array {
  const out = new ByteWriter(32);
  out.varint(untilMs);
  writeSum(out, sum);
  return out.toBytes();
}

function decode(payload: Uint8Array): Horizon | undefined {
  const input = new MessageReader(payload);
  const untilMs = input.varint();
  const sum = readSum(input);
  return input.isComplete() ? { untilMs, sum } : undefined;
}
