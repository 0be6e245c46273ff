import { LANE } from '../../kernels/contract.ts';
import type { Address } from '../../util/address.ts';
import { EVIDENCE, MESSAGE, STATUS } from '../../wire/constants.ts';
import { encodeAliveAgain, encodeDead, encodeSuspect } from '../../wire/messages.ts';
import { transmitLimit } from '../base/math.ts';
import type { UpdateQueue } from '../packets/update-queue.ts';
import { ChangeView } from '../table/change-view.ts';
import type { Context } from '../table/context.ts';
import type { JournalEntry } from '../table/journal.ts';
import type { RecordView } from '../table/record-view.ts';
import type { GossipTicks } from './gossip-ticks.ts';
import { ROUTE, URGENCY, type UrgentPath } from './urgent-path.ts';

/** How many times we transmit the death of a member that is likely spoofed (see UnverifiedMembers). */
const LIKELY_SPOOFED_TRANSMITS = 3;

const runChange = new ChangeView();

/** Forwards updates to the members that this node does not gossip to directly: those in other zones (see Scope). */
export interface Forwarder {
  /**
   * Forwards the update bytes[start, end) about a member to other zones, if this node is a relay of that member's zone.
   */
  pass(slot: number, bytes: Uint8Array, start: number, end: number): void;
}

/**
 * Sends membership updates (protocol §10). UrgentPath chooses the routes of each update. An update that is routed to
 * gossip is queued, and then piggybacked on pings and acks or sent in gossip packets.
 *
 * All updates about a member are queued under its name, refutations too. So a newer update replaces an older update
 * that is still waiting (protocol §9.5 explains why).
 */
export class Dissemination {
  readonly #context: Context;
  readonly #queue: UpdateQueue;
  readonly #ticks: GossipTicks;
  readonly #urgent: UrgentPath;
  /** Forwards updates to the members outside our scope. undefined when all members are in our scope. */
  readonly #forward: Forwarder | undefined;

  constructor(context: Context, queue: UpdateQueue, ticks: GossipTicks, urgent: UrgentPath, forward?: Forwarder) {
    this.#context = context;
    this.#queue = queue;
    this.#ticks = ticks;
    this.#urgent = urgent;
    this.#forward = forward;
  }

  /**
   * Forwards an alive message, or an alive entry of a push/pull, about the member in `slot`. `change` is the change
   * that it caused in the table.
   *
   * The forwarded message carries the incarnation at which we accepted it, and the newest capability flags that we
   * know. A message about our own name keeps its original flags, because it describes another process.
   */
  forwardAlive(record: RecordView, slot: number, incarnation: number, urgency: number, change?: ChangeView): void {
    const { config, kernels, members, unverified, timers } = this.#context;
    // Do not pass on a member that is likely spoofed. If it is real, any node that hears from it directly will announce
    // it with announceMember().
    if (unverified.isLikelySpoofed(slot)) return;
    if (this.#urgent.takeJoin(timers.nowMs, slot, urgency)) return;
    const route = this.#route(urgency);
    if (change !== undefined && this.#leaveToKernel(change, route)) return;
    const isSelf = members.isSelf(slot);
    const port = record.port === 0 ? config.address.port : record.port;
    const ext = isSelf ? record.ext : members.ext(slot);
    const layers = isSelf ? record.layers : members.layers(slot);
    const start = this.#queue.open();
    const end = encodeAliveAgain(kernels.queue.u8, start, record, incarnation, port, ext, layers);
    this.#stage(start, end, slot, 0, route);
  }

  /**
   * Passes on a change that the table has merged without the engine (see FastMergedChanges), unless a later change has
   * replaced it.
   */
  forwardEntry(entry: JournalEntry, urgency: number): void {
    const { kernels, members, timers, unverified } = this.#context;
    const { slot, status } = entry;
    if (
      status === STATUS.alive &&
      (unverified.isLikelySpoofed(slot) || this.#urgent.takeJoin(timers.nowMs, slot, urgency))
    )
      return;
    const route = this.#route(urgency);
    if (route === 0 && !this.#context.scope.isRelay) this.#queue.drop(entry.nameId);
    else if (members.status(slot) === status && members.incarnation(slot) === entry.incarnation) {
      const start = this.#queue.open();
      this.#stage(start, members.encodeUpdate(kernels.queue.u8, start, slot, entry.accuser), slot, 0, route);
    }
  }

  /** Like forwardEntry(), for consecutive deaths. Returns false when the caller must forward each separately. */
  forwardDeaths(slots: Int32Array): boolean {
    const { members, scope, timers } = this.#context;
    if (scope.isRelay || this.#urgent.route(timers.nowMs, URGENCY.gonePassedOn, 0) !== 0) return false;
    // route() also counts the deaths, which forwardEntry() would have done.
    this.#urgent.route(timers.nowMs, URGENCY.gonePassedOn, slots.length);
    for (let i = 0; i < slots.length && !this.#queue.isEmpty; i++) this.#queue.drop(members.nameId(slots[i] as number));
    return true;
  }

  /**
   * Like forwardAlive(), for consecutive metadata changes in the table's list of changes. `first` is the index of the
   * first change, and `slots` are their members. Returns false when the caller must encode each update separately.
   */
  forwardRun(first: number, slots: Int32Array): boolean {
    const { kernels, unverified } = this.#context;
    const route = this.#route(URGENCY.passedOn);
    if (this.#needsBytes(route)) return false;
    for (let i = 0; route !== 0 && i < slots.length; i++)
      if (!unverified.isLikelySpoofed(slots[i] as number)) this.#mark(runChange.of(kernels.table, first + i));
    return true;
  }

  /** Announces a member that we have heard from, with everything that we know about it. */
  announceMember(slot: number, route: number = ROUTE.gossip): void {
    const { kernels, members } = this.#context;
    const start = this.#queue.open();
    this.#stage(start, members.encodeAlive(kernels.queue.u8, start, slot), slot, 0, route);
  }

  /**
   * If this node forwards urgent updates to a group of members (a slice, see SliceLeaders), sends that group an alive
   * message about the member in `slot`.
   */
  forwardToSlice(slot: number): void {
    const route = this.#route(this.#urgent.covers(slot) ? URGENCY.passedOn : URGENCY.none);
    if ((route & ROUTE.slice) !== 0) this.announceMember(slot, route);
  }

  /**
   * A slice leader forwards a confirmed death that it knows only as unconfirmed, although its table sees no change. It
   * may have learned of the death while it was cut off from its slice.
   */
  forwardConfirmation(record: RecordView): void {
    if ((this.#route(URGENCY.passedOn) & ROUTE.slice) === 0) return;
    const { members } = this.#context;
    const slot = members.find(record.name);
    if (slot < 0 || members.status(slot) !== STATUS.dead || members.incarnation(slot) !== record.number) return;
    if ((members.evidence(slot) & EVIDENCE.confirmed) !== 0) return;
    members.confirmDeath(slot);
    this.announceAccusation(MESSAGE.dead, slot, record.number, record.from, URGENCY.passedOn);
  }

  /**
   * Announces that we are alive, by default at our current incarnation and address. To learn when the update has been
   * transmitted often enough, pass a nonzero `token`. The queue then reports that token as finished.
   */
  announceSelf(urgency: number, token = 0, incarnation?: number, address?: Address): void {
    const { kernels, members, self } = this.#context;
    const slot = members.selfSlot;
    const start = this.#queue.open();
    const end = self.encodeAlive(kernels.queue.u8, start, incarnation ?? members.incarnation(slot), address);
    this.#stage(start, end, slot, token, this.#route(urgency));
  }

  /**
   * Passes on that `from` suspects a member, or that the member is dead or has left. `kind` is a type of
   * MESSAGE. `change` is the change that a received message of this kind has caused.
   */
  announceAccusation(
    kind: number,
    slot: number,
    incarnation: number,
    from: Uint8Array,
    urgency: number,
    token = 0,
    change?: ChangeView,
  ): void {
    const { kernels, members } = this.#context;
    const route = this.#route(urgency);
    if (change !== undefined && token === 0 && this.#leaveToKernel(change, route)) return;
    const encode = kind === MESSAGE.suspect ? encodeSuspect : encodeDead;
    const start = this.#queue.open();
    const end = encode(kernels.queue.u8, start, {
      incarnation,
      node: members.nameBytes(slot),
      from,
      evidence: members.evidence(slot),
    });
    this.#stage(start, end, slot, token, route);
  }

  #route(urgency: number): number {
    return this.#urgent.route(this.#context.timers.nowMs, urgency);
  }

  #needsBytes(route: number): boolean {
    return this.#context.scope.isRelay || (route & ~ROUTE.gossip) !== 0;
  }

  /**
   * Leaves a gossip-only update to the kernel, which encodes and queues all such updates of a merge in one call.
   * Returns false if the update also takes another route; the caller must then encode it.
   */
  #leaveToKernel(change: ChangeView, route: number): boolean {
    if (this.#needsBytes(route)) return false;
    if (route === 0) this.#unqueue(change.slot);
    else this.#mark(change);
    return true;
  }

  /**
   * Removes the queued update about a member. A newer update makes it obsolete, even if the newer one is not gossiped.
   */
  #unqueue(slot: number): void {
    // Test the queue first, because reading the member's row is often a cache miss.
    if (!this.#queue.isEmpty) this.#queue.drop(this.#context.members.nameId(slot));
  }

  #mark(change: ChangeView): void {
    this.#queue.mark(change, this.#transmitsMade(change.slot));
    this.#ticks.onQueued();
  }

  /**
   * The transmit count with which an update enters the queue. It is 0 unless the member is likely spoofed. Then it is
   * high, so that the update is sent after all others, and only LIKELY_SPOOFED_TRANSMITS times.
   */
  #transmitsMade(slot: number): number {
    const { config, scope, unverified } = this.#context;
    if (!unverified.isLikelySpoofed(slot)) return 0;
    return Math.max(0, transmitLimit(config.retransmitMult, scope.memberCount) - LIKELY_SPOOFED_TRANSMITS);
  }

  /**
   * True when an update should also be gossiped. Normally its `route` decides that. But an update from another zone is
   * not gossiped when RingRepair would make up for its loss anyway. Several relays of our zone receive each such update
   * (see Zones), and a backlog would build up if all of them gossiped it.
   *
   * The same holds for our own accusations under overload. The leaders then batch deaths (see SlicePacing), and each
   * member that got one earlier would start a repair.
   */
  #isGossiped(slot: number, route: number): boolean {
    const { members, scope, timers } = this.#context;
    if ((route & ROUTE.gossip) === 0) return false;
    if ((route & ROUTE.leaders) === 0 || !this.#urgent.isRepaired) return true;
    const isAccusation = members.status(slot) === STATUS.suspect || members.status(slot) === STATUS.dead;
    return scope.has(slot) && !(isAccusation && timers.isOverloaded);
  }

  /**
   * Sends an encoded update on each route in `route`, and queues it if it is to be gossiped. The update is at [start,
   * end) of the queue's bytes, where `start` is the result of UpdateQueue.open().
   */
  #stage(start: number, end: number, slot: number, token: number, route: number): void {
    const { kernels, members, timers } = this.#context;
    const { u8 } = kernels.queue;
    this.#forward?.pass(slot, u8, start, end);
    if (this.#urgent.send(timers.nowMs, route, u8.subarray(start, end), slot) && !this.#isGossiped(slot, route)) {
      this.#unqueue(slot);
      return;
    }
    this.#queue.stage(end, members.nameId(slot), LANE.membership, token, 0, this.#transmitsMade(slot));
    this.#ticks.onQueued();
  }
}
