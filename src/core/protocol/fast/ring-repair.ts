import { bytesOf } from '../../util/bytes.ts';
import type { Digests } from '../../wire/digests.ts';
import { LONG_AGO_MS, TIMER } from '../base/timers.ts';
import type { AccusationChecks } from '../detector/accusation-checks.ts';
import { encodeHeartbeat } from '../detector/heartbeats.ts';
import type { Ring } from '../detector/ring.ts';
import type { Layers } from '../layer-runner/layers.ts';
import type { Outbox } from '../packets/outbox.ts';
import { UpdateBatch } from '../packets/update-batch.ts';
import type { PushPull } from '../sync/push-pull.ts';
import type { Context } from '../table/context.ts';
import { BURST } from '../table/join-burst.ts';
import { Shedding } from '../table/shedding.ts';
import { Mismatch, UNSETTLED_MS } from './mismatch.ts';
import type { SliceLeaders } from './slice-leaders.ts';

/** The time that an update needs to reach us and our neighbour, ms. Until then, our digests may differ. */
export const SETTLE_MS = 50;
/** A repair by packets resends the member changes of this most recent period, ms. */
const RECENT_MS = 2000;
/** The number of times that we try to repair a difference with packets, before we fall back to a state exchange. */
const PACKET_ATTEMPTS = 2;
/**
 * During a join burst, a repair by state exchange is postponed by this long, ms. The seed's list of new members is
 * probably on its way, and will remove the difference.
 */
const LIST_MS = 2000;
/** When the thread is overloaded (its timers fire late), a repair is postponed at most this many times in a row. */
const SHED_MAX = 40;
/** The longest wait for a batch of a slice leader, ms. */
const BATCH_MS = 20_000;

interface RepairParts {
  readonly context: Context;
  readonly outbox: Outbox;
  readonly ring: Ring;
  readonly checks: AccusationChecks;
  readonly pushPull: PushPull;
  readonly layers: Layers;
  readonly leaders: SliceLeaders | undefined;
}

/**
 * Repairs missed changes (protocol §24.9). Heartbeats carry a digest of the member list, and a checksum of each map.
 * When our digest differs from our ring successor's, the two members send each other their recent changes. If that does
 * not help, they exchange state. When a map's checksum differs, this class only reports it to the layers. While digests
 * and checksums agree, no repair messages are sent.
 */
export class RingRepair {
  readonly #parts: RepairParts;
  readonly #context: Context;
  readonly #shedding: Shedding;
  /** The successor that last sent digests, and its digests. */
  #peer = -1;
  #theirs: Digests | undefined;
  /** A new successor that has not sent digests yet. */
  #awaited: { readonly slot: number; untilMs: number } | undefined;
  readonly #list = new Mismatch();
  /** The value of our refutation counter at the time of the last state exchange. */
  #refutations = 0;
  /** The comparison state of each checksum, by checksum id. */
  #shared: Map<number, Mismatch> | undefined;
  /** The table's `stateDigest` when we last looked at it, to detect a change. */
  #noted = 0;
  /** True while our heartbeat may have outdated digests. */
  #hasChanged = false;
  #changedMs = LONG_AGO_MS;
  #answeredMs = LONG_AGO_MS;
  #token = 0;

  constructor(parts: RepairParts) {
    this.#parts = parts;
    this.#context = parts.context;
    this.#shedding = new Shedding(parts.context, SHED_MAX);
  }

  /** Call this after changes of the table. */
  onChanges(nowMs: number): void {
    const { stateDigest } = this.#context.members;
    if (stateDigest !== this.#noted) this.#onChange(nowMs);
    this.#noted = stateDigest;
  }

  /** Sets the checksum with this id. undefined removes it. */
  setChecksum(nowMs: number, id: number, checksum: number | undefined): void {
    this.#shared ??= new Map();
    if (checksum === undefined) {
      this.#context.checksums.delete(id);
      this.#shared.delete(id);
    } else {
      this.#context.checksums.set(id, checksum);
      if (!this.#shared.has(id)) this.#shared.set(id, new Mismatch());
    }
    this.#onChange(nowMs);
  }

  /** A heartbeat with digests came from the member in this slot. */
  onDigests(nowMs: number, slot: number, theirs: Digests): void {
    if (slot === this.#parts.ring.successor) {
      this.#peer = slot;
      this.#awaited = undefined;
      this.#theirs = theirs;
      this.#list.theirs = theirs.members;
      for (const [id, mismatch] of this.#shared ?? []) mismatch.theirs = theirs.checksums?.get(id) ?? mismatch.theirs;
      if (this.#hasChanged) return;
      // Compare no earlier than 2 x SETTLE_MS after our last change. One SETTLE_MS is for the successor to update its
      // heartbeat. The other allows for it learning of the change later than we did, because the members that forward
      // updates (SliceLeaders) delay an update that closely follows another.
      const atMs = Math.max(nowMs, this.#changedMs + 2 * SETTLE_MS);
      this.#tickAt(this.#differing(nowMs, 0).length > 0 ? atMs : undefined);
    } else if (theirs.members !== this.#digestLike(theirs) && nowMs - this.#answeredMs >= SETTLE_MS) {
      this.#answeredMs = nowMs;
      this.#recentChanges(nowMs)?.send(this.#parts.outbox, [slot]);
    }
  }

  /**
   * Fetches the member digest from the latest heartbeat that was handled outside the engine (see HeartbeatOffload), and
   * passes it to onDigests(). Returns false when there is no new digest.
   */
  readOffload(nowMs: number): boolean {
    const { heartbeats, successor } = this.#parts.ring;
    const members = heartbeats.offload?.takeDigest();
    if (members === undefined || this.#theirs === undefined || this.#peer !== successor) return false;
    this.onDigests(nowMs, successor, { members, checksums: this.#theirs.checksums });
    return true;
  }

  tick(nowMs: number, lateMs: number): void {
    const { ring } = this.#parts;
    if (this.#hasChanged) ring.refreshHeartbeat(nowMs);
    this.#hasChanged = false;
    this.#token = 0;
    if (this.#peer !== ring.successor) {
      this.#awaitSuccessor(nowMs);
      return;
    }
    const differing = this.#differing(nowMs, lateMs);
    if (differing.length === 0) return;
    const heartbeatMs = ring.heartbeats.heardMs;
    // Use a timer to compare again just after the next heartbeat. A heartbeat with unchanged digests is not decoded, so
    // it would not trigger a comparison itself.
    const nextMs = heartbeatMs + this.#context.config.ringIntervalMs + SETTLE_MS / 10;
    // A late timer backs off, because every member has such a timer in a mass failure.
    this.#tickAt(Math.max(nextMs > nowMs ? nextMs : nowMs + SETTLE_MS, nowMs + Math.min(lateMs, UNSETTLED_MS / 2)));
    const due = differing.filter(([, mismatch]) => mismatch.isDue(nowMs, heartbeatMs));
    if (due.length === 0 || this.#shedding.sheds(lateMs)) return;
    for (const [id, mismatch] of due) {
      if (id === undefined) this.#repairList(nowMs);
      else this.#repairShared(nowMs, id, mismatch);
    }
  }

  #onChange(nowMs: number): void {
    this.#changedMs = nowMs;
    if (this.#hasChanged || !this.#context.self.isFast) return;
    this.#hasChanged = true;
    this.#tickAt(this.#refreshMs(nowMs + SETTLE_MS));
  }

  /**
   * When to put new digests into our heartbeat: shortly before the next one is sent, so that all changes until then share
   * one timer. A new successor is awaited without that delay.
   */
  #refreshMs(earliestMs: number): number {
    const { heartbeats, knowsNeighbours, successor } = this.#parts.ring;
    const nextMs = heartbeats.offload?.nextMs ?? Number.POSITIVE_INFINITY;
    if (!Number.isFinite(nextMs) || !knowsNeighbours || this.#peer !== successor) return earliestMs;
    const sendMs = nextMs < earliestMs ? nextMs + this.#context.config.ringIntervalMs : nextMs;
    return Math.max(earliestMs, Math.floor(sendMs) - SETTLE_MS);
  }

  /**
   * Waits for the first heartbeat of a new ring successor. If none comes, the successor has missed the change that made
   * us neighbours, so we send it our recent changes.
   *
   * We cannot leave this repair to the comparison of digests. The successor's view of the ring may be so outdated that
   * no member compares digests with it.
   */
  #awaitSuccessor(nowMs: number): void {
    const { config, joinBurst, members } = this.#context;
    const { outbox, ring } = this.#parts;
    const slot = ring.successor;
    if (slot < 0 || !members.isRepaired(slot) || joinBurst.phase(nowMs) >= BURST.batched) return;
    const waitMs = config.ringIntervalMs + 2 * SETTLE_MS;
    if (this.#awaited?.slot !== slot) this.#awaited = { slot, untilMs: nowMs + waitMs };
    else if (nowMs >= this.#awaited.untilMs) {
      const batch = this.#recentChanges(nowMs);
      if (batch === undefined || batch.isEmpty) return;
      batch.send(outbox, [slot]);
      this.#awaited.untilMs = nowMs + waitMs;
    }
    this.#tickAt(this.#awaited.untilMs);
  }

  /**
   * Lists our digests and checksums that differ from those in the successor's last heartbeat. `id` is the checksum's
   * id, or undefined for the digest of the member list.
   */
  #differing(nowMs: number, lateMs: number): [id: number | undefined, Mismatch][] {
    const found: [number | undefined, Mismatch][] = [];
    if (this.#theirs === undefined || this.#peer !== this.#parts.ring.successor) return found;
    if (this.#list.compare(nowMs, lateMs, this.#digestLike(this.#theirs))) found.push([undefined, this.#list]);
    for (const [id, mismatch] of this.#shared ?? [])
      if (mismatch.compare(nowMs, lateMs, this.#context.checksums.get(id) as number)) found.push([id, mismatch]);
    return found;
  }

  /**
   * Returns our own digest of the same kind as the one in a received heartbeat: `stateDigest` if that heartbeat has
   * checksums, and otherwise `nameDigest`.
   */
  #digestLike({ checksums }: Digests): number {
    return checksums ? this.#context.members.stateDigest : this.#context.members.nameDigest;
  }

  #repairList(nowMs: number): void {
    const { config, joinBurst, stats, timers, unverified } = this.#context;
    const { checks, leaders, outbox } = this.#parts;
    const list = this.#list;
    leaders?.update();
    // Under overload, the difference is probably a batch that a leader is still holding or releasing (see SlicePacing).
    if (leaders?.hasSlices && timers.isOverloaded && list.ageMs(nowMs) < BATCH_MS) return;
    // Two conditions rule out a state exchange. One is a cluster in which more than a few members lack the fast profile
    // (see SliceLeaders.isMixed), because gossip may still bring the updates there.
    //
    // The other is a table flooded with spoofed members (see UnverifiedMembers), because an exchange would spread them.
    // We ignore the flood if we have refuted an accusation since the last exchange: we may have been partitioned, and
    // that makes real members look spoofed too.
    const mayExchange =
      !leaders?.isMixed &&
      (!unverified.isFlooded || stats.refutations > this.#refutations) &&
      nowMs >= list.exchangeMs &&
      checks.isIdle &&
      (joinBurst.phase(nowMs) < BURST.batched || list.ageMs(nowMs) >= LIST_MS);
    const batch = this.#recentChanges(nowMs);
    // So many changes came as a batch, which the successor's leader may still be releasing.
    if (batch === undefined && leaders?.hasSlices && list.ageMs(nowMs) < config.ringIntervalMs) return;
    if (mayExchange && (batch === undefined || list.attempts >= PACKET_ATTEMPTS)) this.#exchange(nowMs);
    else if (batch !== undefined && (!batch.isEmpty || list.attempts < PACKET_ATTEMPTS)) {
      const request = encodeHeartbeat(this.#context, this.#peer);
      batch.add(request, 0, request.length);
      batch.send(outbox, [this.#peer]);
    } else return;
    list.onRepair(nowMs);
    stats.repairs++;
  }

  #exchange(nowMs: number): void {
    const { members, stats } = this.#context;
    const before = members.stateDigest;
    this.#refutations = stats.refutations;
    // Allow the next exchange after UNSETTLED_MS, even if this one has not ended by then. Otherwise a peer that fails
    // during this exchange would block further exchanges until this one times out.
    this.#list.exchangeMs = nowMs + UNSETTLED_MS;
    this.#parts.pushPull.exchangeWith(nowMs, this.#peer, (atMs) =>
      this.#list.pause(atMs, members.stateDigest !== before),
    );
  }

  /**
   * Tells the layers that our checksum `id` differs from the successor's, so that they repair the state that it covers.
   *
   * If the successor has no such checksum (`isShared` is false), we report each change of our own checksum instead,
   * with slot -1. The layer then compares its state with another member.
   */
  #repairShared(nowMs: number, id: number, mismatch: Mismatch): void {
    if (nowMs < mismatch.exchangeMs && !mismatch.hasChanged) return;
    const isShared = this.#theirs?.checksums?.has(id) === true;
    if (!isShared) mismatch.theirs = this.#context.checksums.get(id);
    mismatch.pause(nowMs, mismatch.hasChanged);
    mismatch.onRepair(nowMs);
    this.#parts.layers.checksumDiffers(nowMs, id, isShared ? this.#peer : -1);
  }

  /** Returns the recent changes as a batch of updates, or undefined when there are too many. */
  #recentChanges(nowMs: number): UpdateBatch | undefined {
    const { members, unverified, updateMemory } = this.#context;
    const changes = updateMemory.changesSince(nowMs - RECENT_MS);
    if (changes === undefined) return undefined;
    const batch = new UpdateBatch();
    for (const name of new Set(changes.map(({ subject }) => subject))) {
      const slot = members.find(bytesOf(name));
      if (slot >= 0 && !unverified.isLikelySpoofed(slot)) batch.addMember(members, slot);
    }
    return batch.bytes <= 2 * this.#parts.outbox.updateCapacity ? batch : undefined;
  }

  #tickAt(atMs: number | undefined): void {
    const { timers } = this.#context;
    timers.cancel(this.#token);
    this.#token = atMs === undefined ? 0 : timers.schedule(atMs, TIMER.repair, 0);
  }
}
