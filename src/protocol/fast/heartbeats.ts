import { bytesEqual } from '../../util/bytes.ts';
import { RoundTrips } from '../../util/round-trips.ts';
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
 * encoded and decoded only once.
 */
export class Heartbeats {
  readonly #context: Context;
  readonly #outbox: Outbox;
  #own: Heartbeat | undefined;
  #heard: Heartbeat | undefined;
  /** When the last heartbeat came, and from which member. */
  #heardMs = 0;
  #heardSlot = -1;
  #heardGeneration = 0;
  /** How late heartbeats usually are. We wait longer when they often are. */
  #lateness = new RoundTrips();

  constructor(context: Context, outbox: Outbox) {
    this.#context = context;
    this.#outbox = outbox;
  }

  /** Sends a heartbeat to our predecessor. */
  send(to: Neighbour): void {
    const { members, self, stats } = this.#context;
    let heartbeat = this.#own;
    const isNew = heartbeat?.slot !== to.slot || heartbeat.generation !== to.generation || heartbeat.ext !== self.ext;
    if (heartbeat === undefined || isNew) {
      heartbeat = { bytes: this.#encode(to.slot), slot: to.slot, generation: to.generation, ext: self.ext };
      this.#own = heartbeat;
    }
    stats.ringBeatsSent++;
    this.#outbox.commitKept(heartbeat.bytes, members.address(to.slot), SEND.extended);
  }

  /** A heartbeat came from our successor. */
  onHeartbeat(nowMs: number, from: Neighbour): void {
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

  /** One of our neighbours has changed. */
  forget(): void {
    this.#own = undefined;
    this.#heard = undefined;
  }

  /** True when the last heartbeat came from this member. */
  hasHeard({ slot, generation }: Neighbour): boolean {
    return this.#heardSlot === slot && this.#heardGeneration === generation;
  }

  /** When the last heartbeat came. */
  get heardMs(): number {
    return this.#heardMs;
  }

  /** How late a heartbeat may be, ms. */
  get graceMs(): number {
    const { ringTimeoutMs } = this.#context.config;
    const usualMs = Math.min(this.#lateness.timeoutMs(0), ringTimeoutMs * LATENESS_TIMEOUTS_MAX);
    return Math.max(Math.ceil(ringTimeoutMs / 2), usualMs);
  }

  #encode(slot: number): Uint8Array {
    const { members, self } = this.#context;
    const outbox = this.#outbox;
    // This may replace the buffer.
    outbox.reserve(PING_BYTES_MAX);
    return outbox.bytes.slice(
      outbox.top,
      self.encodePing(outbox.bytes, outbox.top, HEARTBEAT, members.nameBytes(slot)),
    );
  }
}
