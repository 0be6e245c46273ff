import type { HeartbeatKeeper } from '../../transport/heartbeat-keeper.ts';
import type { Address } from '../../util/address.ts';
import { bytesEqual } from '../../util/bytes.ts';
import { RoundTrips } from '../../util/round-trips.ts';
import { encodeDigests } from '../../wire/digests.ts';
import { scaledProbeIntervalMs } from '../base/math.ts';
import { HEARTBEAT } from '../base/sequences.ts';
import { type Outbox, SEND } from '../packets/outbox.ts';
import { PING_BYTES_MAX } from '../probe/prober.ts';
import type { Context } from '../table/context.ts';

/**
 * Upper limit for the additional time that we wait for a heartbeat, in ring timeouts, however late heartbeats
 * usually come.
 */
const LATENESS_TIMEOUTS_MAX = 3;
const LOST_SHARE = 0.8;
/** So many heartbeats on time make any lateness forgotten. */
const ON_TIME_MAX = 32;

/** A member in the table. The slot may be used again for another one. */
export interface Neighbour {
  readonly slot: number;
  readonly generation: number;
}

/** A heartbeat that is repeated byte for byte. `ext` is the extension word of its sender. */
interface Heartbeat extends Neighbour {
  readonly bytes: Uint8Array;
  readonly ext: number;
}

/**
 * The heartbeats on the ring (protocol §24.1): our own to the predecessor, and those of the successor to us.
 * A heartbeat has the same bytes as the one before, until something about its sender changes. So it is
 * encoded and decoded only once. With a keeper (`config.heartbeats`) the engine does not even run for each.
 */
export class Heartbeats {
  readonly #context: Context;
  readonly #outbox: Outbox;
  readonly #keeper: HeartbeatKeeper | undefined;
  /** The keys with which the keeper's datagrams were sealed and opened. */
  #keys: readonly Uint8Array[] | undefined;
  #own: Heartbeat | undefined;
  /** Changes with the digests in it. */
  #ownDigest = 0;
  #heard: Heartbeat | undefined;
  /** True after the keeper has listened to the present successor. */
  #isTaken = false;
  /** True while the keeper waits longer than usual. */
  #isLenient = false;
  /** What count() has counted. */
  #sent = 0;
  #taken = 0;
  /** Lengths of the keeper's datagrams. */
  #sentBytes = 0;
  #takenBytes = 0;
  /** When the last heartbeat came, and from which member. */
  #heardMs = 0;
  #heardSlot = -1;
  #heardGeneration = 0;
  /** How late heartbeats usually are. We wait longer when they often are. */
  readonly #lateness = new RoundTrips();

  constructor(context: Context, outbox: Outbox) {
    this.#context = context;
    this.#outbox = outbox;
    this.#keeper = context.self.isFast ? context.config.heartbeats : undefined;
    this.#keys = context.config.keyring?.keys;
  }

  /** True when a keeper sends our heartbeats. Then call send() only when something may have changed. */
  get isKept(): boolean {
    return this.#keeper !== undefined;
  }

  /** True when the keeper's datagrams no longer fit our extension word or our keys. */
  get isOutdated(): boolean {
    if (this.#keeper === undefined) return false;
    const { config, self } = this.#context;
    return this.#keys !== config.keyring?.keys || (this.#own !== undefined && this.#own.ext !== self.ext);
  }

  /** Sends a heartbeat to our predecessor. */
  send(nowMs: number, to: Neighbour): void {
    const { checksums, config, members, self, stats } = this.#context;
    let digest = members.stateDigest;
    for (const [id, checksum] of checksums) digest ^= id + checksum;
    let heartbeat = this.#own;
    const isDue = heartbeat?.slot !== to.slot || heartbeat.generation !== to.generation || heartbeat.ext !== self.ext;
    const isNew = isDue || digest !== this.#ownDigest;
    this.#ownDigest = digest;
    if (heartbeat === undefined || isNew) {
      heartbeat = {
        bytes: encodeHeartbeat(this.#context, to.slot),
        slot: to.slot,
        generation: to.generation,
        ext: self.ext,
      };
      this.#own = heartbeat;
    }
    if (this.#keeper === undefined) {
      stats.ringBeatsSent++;
      this.#outbox.commitKept(heartbeat.bytes, members.address(to.slot), SEND.extended);
    } else if (isNew) {
      this.count();
      // A repeated datagram is no second use of its nonce: the plaintext is the same.
      const datagram = this.#outbox.sealed(heartbeat.bytes);
      this.#sentBytes = datagram.length;
      // All digests change at the same moment, so a new digest keeps the phase.
      this.#keeper.send(datagram, members.address(to.slot), isDue ? nowMs : undefined, config.ringIntervalMs);
    }
  }

  /** We have no predecessor. */
  rest(): void {
    this.#own = undefined;
    this.#keeper?.rest();
  }

  /** A heartbeat came from our successor. */
  onHeartbeat(nowMs: number, from: Neighbour): void {
    this.#catchUp();
    const { ringIntervalMs } = this.#context.config;
    const lateMs = nowMs - this.#heardMs - ringIntervalMs;
    // A very late heartbeat means that one was lost in between, so do not count it.
    if (this.hasHeard(from) && lateMs < ringIntervalMs * LOST_SHARE) this.#lateness.add(Math.max(0, lateMs));
    this.#heardSlot = from.slot;
    this.#heardGeneration = from.generation;
    this.#heardMs = nowMs;
  }

  /** A heartbeat came that has these bytes and contains nothing else. */
  remember(from: Neighbour, ext: number, packet: Uint8Array): void {
    this.#heard = { bytes: packet.slice(), slot: from.slot, generation: from.generation, ext };
  }

  /**
   * True when a packet equals the last heartbeat of our successor. Then it need not be decoded: only the time
   * at which we heard the successor changes.
   */
  isRepeated(packet: Uint8Array, { slot, generation }: Neighbour): boolean {
    const heartbeat = this.#heard;
    if (heartbeat === undefined || !bytesEqual(packet, heartbeat.bytes)) return false;
    const { members } = this.#context;
    return (
      heartbeat.slot === slot &&
      generation === heartbeat.generation &&
      members.generation(slot) === generation &&
      members.ext(slot) === heartbeat.ext
    );
  }

  /** One of our neighbours has changed, or isOutdated. */
  forget(): void {
    this.#keys = this.#context.config.keyring?.keys;
    this.#own = undefined;
    this.#heard = undefined;
    if (this.#isTaken) this.#keeper?.ignore();
    this.#isTaken = false;
  }

  /** True when the last heartbeat came from this member. */
  hasHeard({ slot, generation }: Neighbour): boolean {
    return this.#heardSlot === slot && this.#heardGeneration === generation;
  }

  /** When the last heartbeat came. */
  get heardMs(): number {
    this.#catchUp();
    return this.#heardMs;
  }

  /** How late a heartbeat may be, ms. */
  get graceMs(): number {
    const { ringTimeoutMs } = this.#context.config;
    const usualMs = Math.min(this.#lateness.timeoutMs(0), ringTimeoutMs * LATENESS_TIMEOUTS_MAX);
    return Math.max(Math.ceil(ringTimeoutMs / 2), usualMs);
  }

  /** True while the keeper waits for the heartbeats of our successor. It reports only late ones. */
  get isTaken(): boolean {
    return this.#isTaken && this.#keeper?.isListening === true;
  }

  /** Accounts for what the keeper has sent and taken since the last call. */
  count(): void {
    if (this.#keeper === undefined) return;
    const { awareness, reachability, stats } = this.#context;
    const { sent, taken } = this.#keeper;
    // As int32: after one double, V8 would box these counters in the statistics of every engine.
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
    // The keeper takes only heartbeats that are on time.
    for (let i = 0; i < Math.min(newTaken, ON_TIME_MAX); i++) this.#lateness.add(0);
    this.#keeper.setTimeoutMs(this.#nextTimeoutMs());
  }

  /** From now on the keeper takes datagrams like this one, which contained the last heartbeat. */
  listen(nowMs: number, from: Address, datagram: Uint8Array): void {
    if (this.#keeper === undefined) return;
    this.count();
    this.#takenBytes = datagram.length;
    this.#keeper.listen(datagram, from, nowMs, this.#nextTimeoutMs());
    this.#isTaken = true;
  }

  #nextTimeoutMs(): number {
    const { awareness, config } = this.#context;
    const timeoutMs = scaledProbeIntervalMs(config.ringIntervalMs, awareness.score) + this.graceMs;
    this.#isLenient = timeoutMs > config.ringIntervalMs + Math.ceil(config.ringTimeoutMs / 2);
    return timeoutMs;
  }

  /** Learns from the keeper when the last heartbeat came. */
  #catchUp(): void {
    if (this.#isTaken && this.#keeper) this.#heardMs = Math.max(this.#heardMs, this.#keeper.heardMs);
  }
}

/** All engines of a thread use it, each during one call. */
const ping = new Uint8Array(PING_BYTES_MAX);

/** Our present heartbeat for a member. */
export function encodeHeartbeat({ checksums, members, self }: Context, slot: number): Uint8Array {
  const digests = encodeDigests(
    members.isRepaired(slot) && members.isRepaired(members.selfSlot)
      ? { members: members.stateDigest, checksums }
      : { members: members.nameDigest, checksums: undefined },
  );
  return ping.slice(0, self.encodePing(ping, 0, HEARTBEAT, members.nameBytes(slot), digests));
}
