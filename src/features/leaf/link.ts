import type { Address } from '../../core/util/address.ts';
import { ID_BYTES } from '../layers/broadcast/message.ts';
import { LeafChannel } from '../layers/leaves/channel.ts';
import {
  encodeLeafMessage,
  HEARTBEAT,
  LEAF_MESSAGE,
  type LeafMessage,
  PULSE_IDS_MAX,
} from '../layers/leaves/message.ts';
import type { RetransmitTimeout } from '../layers/leaves/retransmit-timeout.ts';

/** Interval of a leaf's heartbeats to its core members, ms. */
export const HEARTBEAT_MS = 2000;
/**
 * An unanswered heartbeat is repeated after at least REPEAT_MS. After HEARTBEATS_MAX of them the core member counts as
 * lost.
 */
const REPEAT_MS = 500;
const HEARTBEATS_MAX = 5;
/**
 * The delay of the next heartbeat after an answer with the maximum number of broadcast ids, ms. It is short because the
 * core member may have more ids than fitted into that answer.
 */
const MORE_MS = 100;
/** The list of other core members is renewed after this many heartbeats. */
const PLACES_HEARTBEATS = 30;
/** Longest frame to a leaf: the longest broadcast, and its header. */
const FRAME_BYTES_MAX = 17 * 1024 * 1024;

export interface LinkPort {
  readonly timeout: RetransmitTimeout;
  random(): number;
  send(to: Address, body: Uint8Array): void;
  take(nowMs: number, link: CoreLink, frame: Uint8Array): void;
}

/** A leaf's connection to one of its core members. */
export class CoreLink {
  readonly address: Address;
  readonly session: number;
  /** The core member's boot id. */
  readonly core: number;
  readonly channel: LeafChannel;
  readonly #port: LinkPort;
  /** True for the one core member that sends us all broadcasts. */
  isEager = false;
  /**
   * True for a temporary link (a "guide"): a link to a seed that is not one of our two preferred core members. The
   * leaf's name determines which two it prefers. The link is closed once we are attached to both.
   */
  isGuide = false;
  /** The position, in the core member's log, of the last broadcast whose id we know. */
  #position: number;
  #heartbeats = 0;
  #unanswered = 0;
  /** The number of unanswered heartbeats that were sent before makeEager(), and so lack HEARTBEAT.eager. */
  #outdated = 0;
  #heartbeatMs: number;
  /** When the oldest unanswered heartbeat was sent. */
  #askedMs = 0;

  constructor(nowMs: number, address: Address, core: number, welcome: LeafMessage, port: LinkPort) {
    this.address = address;
    this.core = core;
    this.session = welcome.number;
    this.#port = port;
    this.#position = welcome.word(0);
    this.#heartbeatMs = nowMs;
    this.channel = new LeafChannel(
      this.session,
      {
        random: () => port.random(),
        send: (body) => port.send(address, body),
        take: (now, frame) => port.take(now, this, frame),
      },
      port.timeout,
      FRAME_BYTES_MAX,
    );
  }

  /** When tick() is due. */
  get dueMs(): number {
    return Math.min(this.#heartbeatMs, this.channel.dueMs);
  }

  /** Lets this core member send us all broadcasts. */
  makeEager(nowMs: number): void {
    this.isEager = true;
    this.#outdated = this.#unanswered;
    this.#heartbeatMs = nowMs;
  }

  /** Sends the heartbeat and the retransmissions that are due. Returns false when the core member stopped answering. */
  tick(nowMs: number): boolean {
    if (this.channel.dueMs <= nowMs) this.channel.tick(nowMs);
    if (nowMs < this.#heartbeatMs) return true;
    if (this.#unanswered >= HEARTBEATS_MAX) return false;
    const flags =
      HEARTBEAT.ids |
      (this.isEager ? HEARTBEAT.eager : 0) |
      (this.#heartbeats % PLACES_HEARTBEATS === 0 ? HEARTBEAT.places : 0);
    this.#port.send(this.address, encodeLeafMessage(LEAF_MESSAGE.heartbeat, this.session, [this.#position, flags]));
    if (this.#unanswered++ === 0) this.#askedMs = nowMs;
    this.#heartbeatMs = nowMs + this.#port.timeout.waitMs(REPEAT_MS);
    return true;
  }

  /**
   * Handles the core member's answer to a heartbeat. Returns the ids of the broadcasts that it has received in the
   * meantime.
   */
  onPulse(nowMs: number, message: LeafMessage): Uint8Array {
    this.#position = message.word(0);
    this.#heartbeats++;
    if (this.#unanswered > 0) this.#port.timeout.note(nowMs - this.#askedMs, this.#unanswered > 1);
    else this.#port.timeout.noteSecond();
    this.#unanswered = 0;
    const ids = message.after(1);
    this.#heartbeatMs = nowMs + (ids.length < ID_BYTES * PULSE_IDS_MAX ? HEARTBEAT_MS : MORE_MS);
    // If `#outdated` > 0, this may be the answer to a heartbeat that was sent before makeEager(). We then cannot tell
    // whether the core member has received HEARTBEAT.eager, so send another heartbeat at once. Otherwise we might get
    // no broadcasts until the next regular heartbeat.
    if (this.#outdated > 0) {
      this.#outdated--;
      this.#heartbeatMs = nowMs;
    }
    return ids;
  }

  close(): void {
    this.#port.send(this.address, encodeLeafMessage(LEAF_MESSAGE.bye, this.session, []));
    this.channel.close();
  }
}
