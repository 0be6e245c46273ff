import type { Heartbeat, HeartbeatOffload } from '../../transport/heartbeat-offload.ts';
import type { Address } from '../../util/address.ts';
import { RoundTrips } from '../../util/round-trips.ts';
import { encodeDigests } from '../../wire/digests.ts';
import { scaledProbeIntervalMs } from '../base/math.ts';
import type { Outbox } from '../packets/outbox.ts';
import type { Context } from '../table/context.ts';
import { PING_BYTES_MAX } from './ping.ts';
import { followsLoss, heartbeatGraceMs } from './timing.ts';

/** After this many punctual heartbeats, earlier late ones no longer affect the estimate in `#lateness`. */
const ON_TIME_MAX = 32;

/** Identifies a ring neighbour by slot and generation, because the slot may be reused for another member. */
export interface Neighbour {
  readonly slot: number;
  readonly generation: number;
}

/**
 * Sends our heartbeats to our ring predecessor, and receives those of our successor (protocol §24.1). A member repeats
 * the same heartbeat bytes until their content changes, so each heartbeat is encoded and decoded only once. The repeats
 * are handled without the engine by the HeartbeatOffload, called "the offload" below.
 */
export class Heartbeats {
  readonly #context: Context;
  readonly #outbox: Outbox;
  offload: HeartbeatOffload | undefined;
  /** The keys with which the cached heartbeat datagrams were encrypted. `isOutdated` compares them with the keyring. */
  #keys: readonly Uint8Array[] | undefined;
  #own: (Neighbour & { readonly ext: number; readonly isWatching: boolean }) | undefined;
  /** A hash of the digests in our heartbeat, to detect when they change. */
  #ownDigest = 0;
  /** True once listen() has told the HeartbeatOffload to consume the current successor's heartbeats. */
  #isTaken = false;
  /** True while the heartbeat timeout is above its minimum, because of late heartbeats or a poor local health score. */
  #isLenient = false;
  /** How many heartbeats the HeartbeatOffload had sent and received at the last call of count(). */
  #sent = 0;
  #taken = 0;
  /** The size of one heartbeat that the HeartbeatOffload sends, and of one that it receives, for the statistics. */
  #sentBytes = 0;
  #takenBytes = 0;
  /** When the last heartbeat came, and from which member. */
  #heardMs = 0;
  #heardFrom: Neighbour | undefined;
  /** When the last heartbeat outside the schedule came. The gaps before and after it say nothing about lateness. */
  #urgentMs = -1;
  /** An estimate of how late the successor's heartbeats usually are. A higher estimate lengthens our timeout. */
  readonly #lateness = new RoundTrips();

  constructor(context: Context, outbox: Outbox) {
    this.#context = context;
    this.#outbox = outbox;
    this.offload = context.config.heartbeats;
    this.#keys = context.config.keyring?.keys;
  }

  /** True when our capability flags or encryption keys have changed since the offload got its datagrams. */
  get isOutdated(): boolean {
    if (!this.#context.self.isFast) return false;
    const { config, self } = this.#context;
    return this.#keys !== config.keyring?.keys || (this.#own !== undefined && this.#own.ext !== self.ext);
  }

  /**
   * Hands our current heartbeat to the HeartbeatOffload, which sends it to our ring predecessor at each interval.
   * While heartbeats are a proof of life, the end of `isWatching` (see HeartbeatContent) is also sent at once.
   */
  send(nowMs: number, { slot, generation }: Neighbour, isWatching: boolean): void {
    const { checksums, config, heartbeatProof, members, self } = this.#context;
    let digest = members.stateDigest;
    for (const [id, checksum] of checksums) digest ^= id + checksum;
    const own = this.#own;
    const isDue = own?.slot !== slot || own.generation !== generation || own.ext !== self.ext;
    if (!isDue && own.isWatching === isWatching && digest === this.#ownDigest) return;
    this.#own = { slot, generation, ext: self.ext, isWatching };
    this.#ownDigest = digest;
    this.count();
    // Resending the same encrypted datagram is not a nonce reuse, because the plaintext is the same.
    const datagram = this.#outbox.encoded(encodeHeartbeat(this.#context, slot, isWatching));
    this.#sentBytes = datagram.length;
    // When only the digest has changed, keep the existing send schedule (by passing undefined). The digests of all
    // members change at the same moment, so restarting the schedule would synchronize their heartbeats.
    this.offload?.send(datagram, members.address(slot), isDue ? nowMs : undefined, config.ringIntervalMs);
    if (!isDue && own.isWatching && !isWatching && heartbeatProof.isAccepted)
      this.#outbox.sendEncoded([datagram], slot);
  }

  /** Stops sending heartbeats. Call this when we have no predecessor. */
  idle(): void {
    this.#own = undefined;
    this.offload?.rest();
  }

  /** A heartbeat came from our successor. `isUrgent`: it may have been sent outside the schedule (see send()). */
  onHeartbeat(nowMs: number, from: Neighbour, isUrgent: boolean): void {
    const { config } = this.#context;
    const { heardMs } = this;
    const lateMs = nowMs - heardMs - config.ringIntervalMs;
    const isInterval = this.hasHeard(from) && !isUrgent && heardMs !== this.#urgentMs;
    if (isInterval && !followsLoss(config, lateMs)) this.#lateness.add(Math.max(0, lateMs));
    if (isUrgent) this.#urgentMs = nowMs;
    this.#heardFrom = from;
    this.#heardMs = nowMs;
  }

  /** Discards the cached heartbeats. Call this when one of our neighbours has changed, or when `isOutdated` is true. */
  forget(): void {
    this.#keys = this.#context.config.keyring?.keys;
    this.#own = undefined;
    if (this.#isTaken) this.offload?.ignore();
    this.#isTaken = false;
  }

  /** True when the last heartbeat came from this member. */
  hasHeard({ slot, generation }: Neighbour): boolean {
    return this.#heardFrom?.slot === slot && this.#heardFrom.generation === generation;
  }

  /** When the last heartbeat came. */
  get heardMs(): number {
    if (this.#isTaken && this.offload) this.#heardMs = Math.max(this.#heardMs, this.offload.heardMs);
    return this.#heardMs;
  }

  /** How late a heartbeat may be, ms. */
  get graceMs(): number {
    return heartbeatGraceMs(this.#context.config, this.#lateness.timeoutMs(0));
  }

  /** True while the HeartbeatOffload consumes our successor's heartbeats. The engine then hears only of late ones. */
  get isTaken(): boolean {
    return this.#isTaken && this.offload?.isListening === true;
  }

  /** Adds to the statistics the heartbeats that the offload has sent and received since the last call. */
  count(): void {
    if (this.offload === undefined) return;
    const { awareness, reachability, stats } = this.#context;
    const { sent, taken } = this.offload;
    if (this.offload.moveFinished(stats)) reachability.onPinged();
    this.offload.probes?.moveCounters(stats);
    // `| 0` keeps the differences int32. If a counter in `stats` held a double even once, V8 would box that field in
    // the statistics of every engine.
    const newSent = (sent - this.#sent) | 0;
    const newTaken = (taken - this.#taken) | 0;
    this.#sent = sent;
    this.#taken = taken;
    stats.ringBeatsSent += newSent;
    stats.packetsSent += newSent;
    stats.bytesSent += newSent * this.#sentBytes;
    stats.ringBeatsReceived += newTaken;
    stats.packetsReceived += newTaken;
    stats.bytesReceived += newTaken * this.#takenBytes;
    if (newTaken === 0) return;
    awareness.apply(-newTaken);
    reachability.onPinged();
    if (!this.#isLenient) return;
    // Every heartbeat that the HeartbeatOffload consumed was on time, so record a lateness of 0 for each.
    for (let i = 0; i < Math.min(newTaken, ON_TIME_MAX); i++) this.#lateness.add(0);
    this.offload.setTimeoutMs(this.#nextTimeoutMs());
  }

  /** Tells the offload to consume repeats of this heartbeat's datagram, so that they do not reach the engine. */
  listen(nowMs: number, from: Address, heartbeat: Heartbeat): void {
    if (this.offload === undefined) return;
    this.count();
    this.#takenBytes = heartbeat.datagram.length;
    this.offload.listen(heartbeat, from, nowMs, this.#nextTimeoutMs());
    this.#isTaken = true;
  }

  #nextTimeoutMs(): number {
    const { awareness, config } = this.#context;
    const timeoutMs = scaledProbeIntervalMs(config.ringIntervalMs, awareness.score) + this.graceMs;
    this.#isLenient = timeoutMs > config.ringIntervalMs + heartbeatGraceMs(config, 0);
    return timeoutMs;
  }
}

/** A scratch buffer that all engines of a thread share. It is valid only during one call. */
const ping = new Uint8Array(PING_BYTES_MAX);

/** Encodes our current heartbeat, addressed to the member in `slot`. */
export function encodeHeartbeat({ checksums, members, self }: Context, slot: number, isWatching = false): Uint8Array {
  const digests = encodeDigests(
    members.isRepaired(slot) && members.isRepaired(members.selfSlot)
      ? { members: members.stateDigest, checksums }
      : { members: members.nameDigest, checksums: undefined },
  );
  return ping.slice(0, self.encodeHeartbeat(ping, members.nameBytes(slot), { digests, isWatching }));
}
