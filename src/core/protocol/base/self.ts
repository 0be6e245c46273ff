import type { Address } from '../../util/address.ts';
import { bytesOf } from '../../util/bytes.ts';
import { ringPosition } from '../../util/ring.ts';
import { EXT, OFFERS_BIT, REPAIR_BIT, START_BIT, WATCH_BIT } from '../../wire/constants.ts';
import {
  encodeAlive,
  encodeHeartbeatPing,
  encodeLeasePing,
  encodePing,
  type HeartbeatContent,
  type PingSource,
  pingSource,
} from '../../wire/messages.ts';
import { senderTag } from '../../wire/sender-tag.ts';
import type { LayerSetup } from '../layer.ts';
import { type EngineConfig, PROTOCOL_VERSION_MAX, PROTOCOL_VERSION_MIN } from './config.ts';

const PAUSE_BITS = 3 << EXT.pauseShift;
const NO_OFFERS = new Uint8Array(0);

/** What a member with this configuration announces in its capability flags. */
export function flagsOf({ deltaSync, ringIntervalMs }: EngineConfig): number {
  return EXT.present | (deltaSync ? EXT.deltaSync : 0) | (ringIntervalMs > 0 ? EXT.fast : 0);
}

/**
 * The bits for optional features (WATCH_BIT, REPAIR_BIT, START_BIT, OFFERS_BIT) that a member with this configuration
 * supports. It announces them together with the bits of its layers.
 */
export function abilitiesOf({ ringIntervalMs, startedMs, urgentNews }: EngineConfig): number {
  const ring = ringIntervalMs > 0 ? WATCH_BIT | (urgentNews ? REPAIR_BIT : 0) : 0;
  return ring | (startedMs === 0 ? 0 : START_BIT | OFFERS_BIT);
}

/**
 * Extracts the pause level from a member's capability flags. The level, 0 to 3, indicates how long the member's process
 * occasionally pauses.
 */
export function pauseLevelOf(ext: number): number {
  return (ext & PAUSE_BITS) >>> EXT.pauseShift;
}

/** What we announce about ourselves. (The incarnation is in the member table.) */
export class Self {
  readonly name: Uint8Array;
  readonly address: Address;
  readonly vsn: Uint8Array;
  meta: Uint8Array;
  offers: Uint8Array = NO_OFFERS;
  /** Our capability flags; 0 = we send only what memberlist sends (protocol §20). */
  ext: number;
  /** The layers that we run: bit n = the layer with id n. Never changes. */
  readonly layers: number;
  /** When our process started; 0 = we do not announce it. */
  readonly startedMs: number;
  #flags: number;
  #tag: Uint8Array | undefined;
  readonly #source: PingSource;

  constructor(config: EngineConfig) {
    this.name = bytesOf(config.name);
    this.address = { ip: config.address.ip.slice(), port: config.address.port };
    this.#source = pingSource({
      sourceAddr: this.address.ip,
      sourcePort: this.address.port,
      sourceNode: this.name,
    });
    this.vsn = Uint8Array.of(
      PROTOCOL_VERSION_MIN,
      PROTOCOL_VERSION_MAX,
      config.protocolVersion,
      config.delegateProtocolMin,
      config.delegateProtocolMax,
      config.delegateProtocolVersion,
    );
    this.meta = config.meta.slice();
    this.#flags = flagsOf(config);
    this.startedMs = config.extensions ? config.startedMs : 0;
    this.layers = config.extensions ? (layerBits(config.layers) | abilitiesOf(config)) >>> 0 : 0;
    this.ext = config.extensions ? this.#flags | (1 << EXT.sequenceShift) : 0;
  }

  /** The sender tag that identifies us in the packets of layers (see SenderTags). */
  get tag(): Uint8Array {
    this.#tag ??= senderTag(ringPosition(this.name), this.name);
    return this.#tag;
  }

  get isStalled(): boolean {
    return (this.ext & EXT.stalled) !== 0;
  }

  /** True when we run the fast profile (protocol §24). */
  get isFast(): boolean {
    return (this.ext & EXT.fast) !== 0;
  }

  /** True when a replicated map is open. */
  get replicates(): boolean {
    return (this.ext & EXT.state) !== 0;
  }

  /** Our pause level, 0 to 3: a measure of the length of this process's occasional pauses (protocol §24.7). */
  get pauseLevel(): number {
    return pauseLevelOf(this.ext);
  }

  setStalled(stalled: boolean): void {
    this.#set(EXT.stalled, stalled ? EXT.stalled : 0);
  }

  setReplicates(replicates: boolean): void {
    const bits = EXT.state | EXT.packed;
    this.#set(bits, replicates ? bits : 0);
  }

  /** Sets our pause level in the capability flags. Returns true if it changed. */
  setPauseLevel(level: number): boolean {
    if (level === this.pauseLevel) return false;
    this.#set(PAUSE_BITS, level << EXT.pauseShift);
    return true;
  }

  /**
   * Replaces the capability flags in `mask` with `bits`. It also increments the sequence number in the high bits of
   * `ext`, which tells other members that these flags are newer. That number skips 0 when it wraps.
   */
  #set(mask: number, bits: number): void {
    const sequence = ((this.ext >>> EXT.sequenceShift) + 1) & 0xffffff;
    this.#flags = (this.#flags & ~mask) | bits;
    this.ext = (this.#flags | (Math.max(1, sequence) << EXT.sequenceShift)) >>> 0;
  }

  /** Encodes a ping of ours to the member with this name. */
  encodePing(out: Uint8Array, at: number, seqNo: number, node: Uint8Array): number {
    return encodePing(out, at, seqNo, node, this.ext, this.#source);
  }

  /** @internal */
  encodeHeartbeat(out: Uint8Array, node: Uint8Array, content: HeartbeatContent): number {
    return encodeHeartbeatPing(out, node, this.ext, this.#source, content);
  }

  /** @internal */
  encodeLeasePing(out: Uint8Array, node: Uint8Array): number {
    return encodeLeasePing(out, node, this.ext, this.#source);
  }

  /** Encodes our alive message with the given incarnation. `address` overrides the address that it announces. */
  encodeAlive(out: Uint8Array, at: number, incarnation: number, address: Address = this.address): number {
    return encodeAlive(out, at, {
      incarnation,
      node: this.name,
      addr: address.ip,
      port: address.port,
      meta: this.meta.length === 0 ? null : this.meta,
      vsn: this.vsn,
      ext: this.ext,
      layers: this.layers,
      startedMs: this.startedMs,
      offers: this.offers,
    });
  }
}

/** Returns a bit set with the bit of each layer's id, plus the bits of the layers' optional abilities. */
function layerBits(layers: readonly LayerSetup[]): number {
  return layers.reduce((bits, { kind }) => (bits | ((1 << kind.id) | (kind.abilities ?? 0))) >>> 0, 0);
}
