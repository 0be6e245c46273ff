import { LANE } from '../../kernels/contract.ts';
import type { Address } from '../../util/address.ts';
import { MESSAGE } from '../../wire/constants.ts';
import { encodeAliveAgain, encodeDead, encodeSuspect } from '../../wire/messages.ts';
import { transmitLimit } from '../base/math.ts';
import type { UpdateQueue } from '../packets/update-queue.ts';
import { ChangeView } from '../table/change-view.ts';
import type { Context } from '../table/context.ts';
import type { RecordView } from '../table/record-view.ts';
import type { GossipTicks } from './gossip-ticks.ts';
import { NO_GOSSIP, URGENCY, type UrgentPath } from './urgent-path.ts';

/** How often we send the update that a member is dead when it probably never existed. */
const LIKELY_FAKE_TRANSMITS = 3;

const runChange = new ChangeView();

/** Sends the update bytes[start, end) about a member to the members outside of our Scope. */
export type Forwarder = (slot: number, bytes: Uint8Array, start: number, end: number) => void;

/**
 * Outgoing membership updates (protocol §10). They are queued and leave in pings, acks and gossip packets.
 * Urgent updates (URGENCY) are also sent to everybody at once.
 *
 * All updates about a member are queued under its name, refutations too. So a newer update replaces an older
 * update that is still waiting (protocol §9.5 explains why).
 */
export class Dissemination {
  readonly #context: Context;
  readonly #queue: UpdateQueue;
  readonly #ticks: GossipTicks;
  readonly #urgent: UrgentPath;
  /** undefined when all members are in our scope. */
  readonly #forward: Forwarder | undefined;

  constructor(context: Context, queue: UpdateQueue, ticks: GossipTicks, urgent: UrgentPath, forward?: Forwarder) {
    this.#context = context;
    this.#queue = queue;
    this.#ticks = ticks;
    this.#urgent = urgent;
    this.#forward = forward;
  }

  /**
   * Passes on an alive message (or an alive entry of a push/pull) about `slot`. It is sent with the
   * incarnation at which we accepted it, and with the newest extension word. A message about our own name
   * comes from another process, so its extension word is kept. `change` is the change that it has caused.
   */
  relayAlive(record: RecordView, slot: number, incarnation: number, urgency: number, change?: ChangeView): void {
    const { config, kernels, members, unverified, timers } = this.#context;
    // Do not pass on members that may not exist. The member that hears from them announces them:
    // announceMember().
    if (unverified.isLikelyFake(slot)) return;
    if (this.#urgent.takeJoin(timers.nowMs, slot, urgency)) return;
    if (change !== undefined && this.#leaveToKernel(change, urgency)) return;
    const isSelf = members.isSelf(slot);
    const port = record.port === 0 ? config.address.port : record.port;
    const ext = isSelf ? record.ext : members.ext(slot);
    const layers = isSelf ? record.layers : members.layers(slot);
    const start = this.#queue.open();
    const end = encodeAliveAgain(kernels.queue.u8, start, record, incarnation, port, ext, layers);
    this.#stage(start, end, slot, 0, urgency);
  }

  /** False when updates are also forwarded, which needs each one encoded. */
  get relaysRuns(): boolean {
    return this.#forward === undefined;
  }

  /** relayAlive() for a run of changes from `first` on, none of which is urgent. */
  relayRun(first: number, slots: Int32Array): void {
    const { kernels, unverified } = this.#context;
    let isQueued = false;
    for (let i = 0; i < slots.length; i++) {
      if (unverified.isLikelyFake(slots[i] as number)) continue;
      this.#queue.mark(runChange.of(kernels.table, first + i), 0);
      isQueued = true;
    }
    if (isQueued) this.#ticks.onQueued(false);
  }

  /** Announces a member that we have heard from, with everything that we know about it. */
  announceMember(slot: number): void {
    const { kernels, members } = this.#context;
    const start = this.#queue.open();
    this.#stage(start, members.encodeAlive(kernels.queue.u8, start, slot), slot, 0, URGENCY.none);
  }

  /**
   * Announces that we are alive, by default at our present incarnation and address. `token` is reported when
   * the update was sent.
   */
  announceSelf(urgency: number = URGENCY.none, token = 0, incarnation?: number, address?: Address): void {
    const { kernels, members, self } = this.#context;
    const slot = members.selfSlot;
    const start = this.#queue.open();
    const end = self.encodeAlive(kernels.queue.u8, start, incarnation ?? members.incarnation(slot), address);
    this.#stage(start, end, slot, token, urgency);
  }

  /**
   * Passes on an accusation that has changed the table. Returns false when it must be encoded here:
   * announceAccusation().
   */
  relayAccusation(change: ChangeView, urgency: number): boolean {
    return this.#leaveToKernel(change, urgency);
  }

  /**
   * Passes on that `from` suspects a member, or that the member is dead or has left. `kind` is a type of
   * MESSAGE.
   */
  announceAccusation(
    kind: number,
    slot: number,
    incarnation: number,
    from: Uint8Array,
    urgency: number = URGENCY.none,
    token = 0,
  ): void {
    const { kernels, members } = this.#context;
    const encode = kind === MESSAGE.suspect ? encodeSuspect : encodeDead;
    const start = this.#queue.open();
    const end = encode(kernels.queue.u8, start, {
      incarnation,
      node: members.nameBytes(slot),
      from,
      evidence: members.evidence(slot),
    });
    this.#stage(start, end, slot, token, urgency);
  }

  /**
   * Most updates are only gossiped, so the kernel can encode and queue them for all changes of a merge
   * together. Returns false for an update that is also sent in another way.
   */
  #leaveToKernel(change: ChangeView, urgency: number): boolean {
    const sent = this.#forward === undefined ? this.#urgent.trySkip(this.#context.timers.nowMs, urgency) : -1;
    if (sent < 0) return false;
    if (sent === NO_GOSSIP) return true;
    const transmits = this.#transmitsMade(change.slot, sent);
    this.#queue.mark(change, transmits);
    this.#ticks.onQueued(transmits > 0);
    return true;
  }

  /** How many transmits of an update count as made. The urgent path has replaced `sent` of them. */
  #transmitsMade(slot: number, sent: number): number {
    const { config, scope, unverified } = this.#context;
    if (!unverified.isLikelyFake(slot)) return sent;
    // Sort it after all other updates.
    return Math.max(0, transmitLimit(config.retransmitMult, scope.memberCount) - LIKELY_FAKE_TRANSMITS);
  }

  /** Queues the message that was encoded from queue.open() to `end`. */
  #stage(start: number, end: number, slot: number, token: number, urgency: number): void {
    const { kernels, members, timers } = this.#context;
    this.#forward?.(slot, kernels.queue.u8, start, end);
    const transmits = this.#transmitsMade(slot, this.#urgent.send(timers.nowMs, urgency, kernels.queue.u8, start, end));
    if (transmits === NO_GOSSIP) return;
    this.#queue.stage(end, members.nameId(slot), LANE.membership, token, 0, transmits);
    this.#ticks.onQueued(transmits > 0);
  }
}
