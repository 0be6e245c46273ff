import type { PacketCodec } from '../../kernels/contract.ts';
import { type Address, formatAddress, sameEndpoint } from '../../util/address.ts';
import { MESSAGE, STATUS } from '../../wire/constants.ts';
import { encodeAliveAgain } from '../../wire/messages.ts';
import type { Sequences, Waiting } from '../base/sequences.ts';
import { TIMER } from '../base/timers.ts';
import { PING_BYTES_MAX } from '../detector/ping.ts';
import type { Membership } from '../membership/membership.ts';
import { ANSWERS_MAX } from '../packets/direct-updates.ts';
import type { Outbox } from '../packets/outbox.ts';
import type { Context } from '../table/context.ts';
import { BURST } from '../table/join-burst.ts';
import { RecordView } from '../table/record-view.ts';

/** Maximum number of newcomers that we ping at the same time. Updates about further newcomers are ignored. */
export const VALIDATIONS_MAX = 1024;

/** The number of pings sent to a newcomer that does not answer. */
export const VALIDATION_PINGS = 2;

/** The most messages of one newcomer that wait for its validation. */
export const DEFERRED_MAX = 4;

/**
 * An unknown sender is looked up by scanning the member table. These scans are rate-limited to an average of this many
 * rows per received datagram.
 */
const ROWS_PER_DATAGRAM = 64;

/**
 * The address of a datagram's sender, which also caches the fact that the sender is a member. The transport reuses one
 * address object for all datagrams of a sender, so this cache serves nearly all lookups. A Map lookup would cost ten
 * times as much.
 *
 * `memberOf` identifies the last engine that found a member at this address. `changeCount` is the change count of that
 * engine's table at the time; the cached result is valid until that count changes.
 */
interface Sender extends Address {
  memberOf?: number;
  changeCount?: number;
}

/** The number of engines that this thread has created. */
let engines = 0;

/** A newcomer that we have pinged. */
interface Candidate {
  readonly to: Address;
  readonly ping: Uint8Array;
  /** Pings that we may still send. */
  pingsLeft: number;
  readonly name: Uint8Array;
  /** The first and the latest alive message about the newcomer. */
  readonly updates: Uint8Array[];
  /** Its packets for layers, which wait for the result. */
  readonly messages: ((nowMs: number) => void)[];
  isThere: boolean;
  /** The timer of the latest ping. */
  token: number;
  readonly onSilence: (() => void) | undefined;
}

/**
 * Validates members that only an unknown sender has announced. Without keys, anybody can claim that there is a member
 * at some address, and all members would then send probes and gossip there. So such a newcomer gets a ping, and a
 * second one if it does not answer. It is accepted and gossiped only when it answers.
 *
 * An honest newcomer is rarely pinged: the member through which it joins announces it, and is a known sender.
 */
export class AddressValidation {
  readonly #context: Context;
  readonly #membership: Membership;
  readonly #outbox: Outbox;
  readonly #sequences: Sequences;
  readonly #record = new RecordView();
  readonly #engine = ++engines;
  /** The newcomers being validated, indexed by our ping's sequence number (#asked) and by address (#addresses). */
  readonly #asked = new Map<number, Candidate>();
  readonly #addresses = new Map<string, Candidate>();
  /** The number of datagrams from unknown senders since we last searched the table for a sender. */
  #unsearched = 0;

  constructor(context: Context, membership: Membership, outbox: Outbox, sequences: Sequences) {
    this.#context = context;
    this.#membership = membership;
    this.#outbox = outbox;
    this.#sequences = sequences;
  }

  /**
   * Refuses the updates about newcomers in one datagram, unless its sender `from` is a member. The datagram consists of
   * the records [first, first + count).
   */
  screen(nowMs: number, from: Sender, codec: PacketCodec, first: number, count: number): void {
    const { config, members } = this.#context;
    // With encryption enforced, no validation is needed: an outsider has no key.
    if (config.verifyIncoming && config.keyring !== undefined && config.keyring.size > 0) return;
    if (from.changeCount === members.changeCount && from.memberOf === this.#engine) return;
    if (members.recentSlotAt(from) >= 0 || this.#findsSender(from)) {
      from.memberOf = this.#engine;
      from.changeCount = members.changeCount;
      return;
    }
    // Validate a newcomer that requests our alive message (see DirectUpdates) even in a join burst. It may be waiting
    // for a join list of our previous process, and learns of our restart only from our answer.
    const isRequest = this.#record.of(codec, first + count - 1).kind === MESSAGE.suspect && count === 2;
    const isBurst = !isRequest && this.#context.joinBurst.phase(nowMs) >= BURST.batched;
    let left = ANSWERS_MAX;
    for (let i = first, isUnverified = false; i < first + count; i++) {
      const record = this.#record.of(codec, i);
      if (record.kind !== MESSAGE.alive || record.isRefused || !this.#isUnvalidated(record)) continue;
      // While very many members join at once (a join burst), do not ping newcomers. Most senders are new as well, and
      // all newcomers will later be announced together in a list. That list omits a known member that returns at
      // another address, so such a member is still pinged.
      const isListed = isBurst && members.find(record.name) < 0;
      isUnverified ||= isListed && sameEndpoint(record.address(config.address.port), from);
      // The datagram announces a newcomer, so search the table for its sender now, regardless of the rate limit in
      // #findsSender(). Dead members count as known senders, because a member that has just come back is still listed
      // as dead.
      if (!isUnverified && members.slotAt(from) >= 0) return;
      isUnverified = true;
      record.refuse();
      if (left > 0 && !isListed && this.ask(nowMs, record)) left--;
      else this.#context.stats.newcomersRefused++;
    }
  }

  /**
   * Searches the members for the sender, and returns true when it is found. Its later datagrams then hit the cache.
   * Searches are rate-limited, so the amortized cost per datagram is small at any cluster size.
   */
  #findsSender(from: Address): boolean {
    const { members } = this.#context;
    if (++this.#unsearched * ROWS_PER_DATAGRAM < members.slotsEnd) return false;
    this.#unsearched = 0;
    return members.slotAt(from) >= 0;
  }

  /** Called when the time for an answer is over, or the newcomer has just answered. */
  onTimer(nowMs: number, seqNo: number): void {
    const candidate = this.#asked.get(seqNo);
    if (candidate === undefined) return;
    if (!candidate.isThere && candidate.pingsLeft > 0) {
      this.#ping(nowMs, seqNo, candidate);
      return;
    }
    this.#asked.delete(seqNo);
    this.#addresses.delete(formatAddress(candidate.to));
    this.#sequences.release(seqNo);
    if (!candidate.isThere) {
      this.#context.stats.newcomersRefused++;
      candidate.onSilence?.();
    } else this.#membership.learn(nowMs, candidate.updates);
    for (const handle of candidate.messages) handle(nowMs);
  }

  /**
   * Lets a message from an unknown address wait until the validation of that address has ended. Returns false when
   * there is none, or no room. Otherwise a newcomer's first messages would be lost.
   */
  defer(from: Address, message: Uint8Array, handle: (nowMs: number, message: Uint8Array) => void): boolean {
    const messages = this.#addresses.size > 0 ? this.#addresses.get(formatAddress(from))?.messages : undefined;
    if (!messages || messages.length >= DEFERRED_MAX || message.length > this.#context.config.udpBufferBytes)
      return false;
    const copy = message.slice();
    messages.push((nowMs) => handle(nowMs, copy));
    return true;
  }

  /** True when this alive message would make us send packets to an address where no member was until now. */
  #isUnvalidated(record: RecordView): boolean {
    const { config, members } = this.#context;
    const slot = members.find(record.name);
    if (slot < 0) return true;
    return (
      members.status(slot) > STATUS.suspect && !sameEndpoint(members.address(slot), record.address(config.address.port))
    );
  }

  /**
   * Holds back the update, and pings the newcomer unless its validation is already running. Returns false when too many
   * validations are running, or a newcomer with another name has the same address.
   */
  ask(nowMs: number, record: RecordView, onSilence?: () => void): boolean {
    const { config, self, timers } = this.#context;
    const to = record.address(config.address.port);
    const address = formatAddress(to);
    const asked = this.#addresses.get(address);
    if (asked ? !record.isNamed(asked.name) : this.#asked.size >= VALIDATIONS_MAX) return false;
    const outbox = this.#outbox;
    outbox.reserve(PING_BYTES_MAX);
    const { ext, layers, number } = record;
    const updatesEnd = encodeAliveAgain(outbox.bytes, outbox.top, record, number, to.port, ext, layers);
    const update = outbox.bytes.slice(outbox.top, updatesEnd);
    if (asked) {
      asked.updates[1] = update;
      return true;
    }
    const waiting: Waiting = {
      // Merge the newcomer's updates from a timer, not here: the codec is still in use for the datagram with this ack.
      onAck: (ackMs) => {
        if (candidate.isThere) return;
        candidate.isThere = true;
        timers.cancel(candidate.token);
        timers.schedule(ackMs, TIMER.addressValidation, seqNo);
      },
      onNack: () => {},
    };
    const seqNo = this.#sequences.allocate(waiting);
    const ping = outbox.bytes.slice(outbox.top, self.encodePing(outbox.bytes, outbox.top, seqNo, record.name));
    const candidate: Candidate = {
      to,
      ping,
      name: record.name.slice(),
      updates: [update],
      messages: [],
      isThere: false,
      token: 0,
      onSilence,
      pingsLeft: VALIDATION_PINGS,
    };
    this.#asked.set(seqNo, candidate);
    this.#addresses.set(address, candidate);
    this.#ping(nowMs, seqNo, candidate);
    return true;
  }

  #ping(nowMs: number, seqNo: number, candidate: Candidate): void {
    const { to, ping } = candidate;
    candidate.pingsLeft--;
    const outbox = this.#outbox;
    outbox.reserve(ping.length);
    outbox.bytes.set(ping, outbox.top);
    outbox.commit(outbox.top + ping.length, to, 0);
    const { config, timers } = this.#context;
    candidate.token = timers.schedule(nowMs + 2 * config.probeTimeoutMs, TIMER.addressValidation, seqNo);
  }
}
