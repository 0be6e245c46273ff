import { CHANGE_FLAG, CHANGE_KIND, MERGE_FLAG, NEED, type PacketCodec } from '../../kernels/contract.ts';
import type { Address } from '../../util/address.ts';
import { assert } from '../../util/assert.ts';
import { EVIDENCE, EXT, MESSAGE, REJECT, STATUS } from '../../wire/constants.ts';
import { encodeDead } from '../../wire/messages.ts';
import { countReject } from '../base/stats.ts';
import type { Dissemination } from '../gossip/dissemination.ts';
import { URGENCY, type UrgentPath } from '../gossip/urgent-path.ts';
import { type DirectUpdates, UPDATE_BYTES_MAX } from '../packets/direct-updates.ts';
import type { UpdateQueue } from '../packets/update-queue.ts';
import { JOINS, slotsOfRun, UPDATES } from '../table/change-runs.ts';
import { ChangeView } from '../table/change-view.ts';
import { addPacket } from '../table/codec-fields.ts';
import type { Context } from '../table/context.ts';
import { BURST } from '../table/join-burst.ts';
import { forgetExtensions, RecordView } from '../table/record-view.ts';
import { hasGoneMembers, listedChanges, mayReap, neededSpace, ownIncarnation } from '../table/table-fields.ts';
import { growTable, reserveTable } from '../table/table-growth.ts';
import { type Cause, isBulk, isStream, JOIN_URGENCY, OWN, RECEIVED, SOURCE } from './cause.ts';
import type { AccusationScreen, SuspicionTimers } from './detector-port.ts';
import type { EndedProcesses } from './ended-processes.ts';
import { isGone, isRefutation, isRestart, type MemberEvents } from './member-events.ts';
import { INCARNATION_MAX, NameConflicts } from './name-conflicts.ts';

/**
 * The minimum number of changes that we must still expect from a received member list to treat it as a bulk change.
 * With that many, scanning all members once afterwards may be cheaper than tracking each change.
 */
const BULK_CHANGES = 64;

/** Callbacks through which other parts of the engine observe the member table. */
export interface TableWatcher {
  onChange(nowMs: number, slot: number): void;
  /** The batch form of onChange(), for members that have joined or changed their metadata. */
  onRun(nowMs: number, slots: Int32Array): void;
  /** Is called once after one or more changes. */
  afterChanges(nowMs: number): void;
  /**
   * Called before so many rows change that one scan of all members afterwards is cheaper than following each change.
   */
  beforeBulkChange(): void;
  /** Called when we have refuted an accusation. Its arrival shows that other members can reach us again. */
  onRefuted(nowMs: number, accuser: string): void;
}

/**
 * Passes records to the member table and acts on the changes: events, updates to pass on, suspicions, our own
 * refutations (protocol §9). The table alone decides how a record changes a row, and this class decides what follows
 * from it. The exception is a change that the table has merged on the fast path (see FastMergedChanges).
 */
export class Membership {
  readonly nameConflicts: NameConflicts;
  /** `accusations` and `suspicions` are injected by the failure detector after construction. */
  accusations!: AccusationScreen;
  suspicions!: SuspicionTimers;
  /** Also injected, because it applies updates through this class. */
  ended!: EndedProcesses;
  /**
   * The slots of the members that the last merge() added and that we need not announce, because they came from a bulk
   * source (see isBulk()). There is one array for each sequence of consecutive joins.
   */
  readonly listed: Int32Array[] = [];
  readonly #context: Context;
  readonly #queue: UpdateQueue;
  readonly #updates: Dissemination;
  readonly #direct: DirectUpdates;
  readonly #changes = new ChangeView();
  readonly #records = new RecordView();
  readonly #urgent: UrgentPath;
  readonly #events: MemberEvents;
  #watcher!: TableWatcher;
  /** True while we announce the end of our previous process: from #goBeyond() until reappear(). */
  #isReturning = false;

  constructor(
    context: Context,
    queue: UpdateQueue,
    updates: Dissemination,
    direct: DirectUpdates,
    urgent: UrgentPath,
    events: MemberEvents,
  ) {
    this.#direct = direct;
    this.nameConflicts = new NameConflicts(context, updates);
    this.#urgent = urgent;
    this.#events = events;
    this.#context = context;
    this.#queue = queue;
    this.#updates = updates;
  }

  get listedCount(): number {
    return this.listed.reduce((sum, run) => sum + run.length, 0);
  }

  watch(watcher: TableWatcher): void {
    this.#watcher = watcher;
  }

  /** Reserves capacity before merging a list of `nodes` states: for the new members, and for the updates about them. */
  expect(nodes: number, source: number): void {
    const unknown = nodes - this.#context.members.count;
    this.#context.joinBurst.isLoneJoin = nodes === 1;
    reserveTable(this.#context, nodes);
    if (!isBulk(source) && unknown > 0) this.#queue.expect(unknown);
  }

  /**
   * Applies records [first, first + count) of a codec to the member table, and grows the table when it is full. If the
   * records are part of a longer list of node states, `following` is the number of states after them.
   *
   * Returns the number of changes, not counting joins that cause only an event (see #applyListed()).
   */
  merge(
    nowMs: number,
    codec: PacketCodec,
    first: number,
    count: number,
    flags: number,
    source: number = SOURCE.packets,
    following = 0,
  ): number {
    return this.#merge(nowMs, codec, first, count, flags, RECEIVED[source] as Cause, following);
  }

  #merge(
    nowMs: number,
    codec: PacketCodec,
    first: number,
    count: number,
    flags: number,
    cause: Cause,
    following: number,
  ): number {
    const { config, kernels, unverified } = this.#context;
    const { table } = kernels;
    if (!config.extensions) forgetExtensions(codec, first, count);
    this.listed.length = 0;
    let at = first;
    let changes = 0;
    const end = first + count;
    // table.merge() overwrites the table's list of changes. If this call is nested in another merge, that list may
    // still hold changes that are marked for gossip, so queue their updates first.
    this.#queue.forward();
    while (at < end) {
      const used = table.merge(nowMs, codec, at, end - at, flags);
      at += used;
      const density = used === 0 ? 0 : listedChanges(table) / used;
      changes += this.#applyChanges(nowMs, cause, codec, density * (end - at + following));
      if (at === end) break;
      const need = neededSpace(table);
      // NEED.out means that the table's list of changes was full. Those changes have just been handled, so retry. If
      // another part of the table was full, grow it before retrying.
      if (need === NEED.out && used > 0) continue;
      if (need !== NEED.refusal && growTable(this.#context, need)) continue;
      // The table is full. Evict members to make room only for records from a stream. Records from packets must not
      // cause evictions, because packets can bring thousands of spoofed members at once.
      if (need === NEED.rows && isStream(cause.source) && unverified.mayEvict(nowMs) && this.#evict(nowMs)) continue;
      this.#records.of(codec, at).refuse();
      if (need === NEED.refusal) countReject(this.#context.stats, REJECT.collision);
      else this.#context.stats.refusedByMembersMax++;
    }
    return changes;
  }

  /**
   * Announces ourselves with the next incarnation. Our own alive message goes through the table like any
   * other.
   */
  announce(nowMs: number, cause = OWN): void {
    const { kernels, members, self } = this.#context;
    const { codec, table } = kernels;
    const incarnation = Math.min(ownIncarnation(table) + 1, INCARNATION_MAX);
    this.#mergeOne(nowMs, self.encodeAlive(codec.u8, codec.inboxOffset, incarnation), MERGE_FLAG.bootstrap, cause);
    assert(members.selfSlot >= 0, 'our own alive message made us a member');
  }

  /** Stops gossiping the update about ourselves. */
  dropOwnUpdate(): void {
    const { members } = this.#context;
    this.#queue.drop(members.nameId(members.selfSlot));
  }

  /**
   * Stops gossiping suspicions and unconfirmed deaths, because memberlist members would believe them without checking.
   */
  dropAccusations(): void {
    const { members } = this.#context;
    for (const slot of members.slots()) {
      const isAccused = members.status(slot) === STATUS.suspect || members.status(slot) === STATUS.dead;
      if (isAccused && (members.evidence(slot) & EVIDENCE.confirmed) === 0) this.#queue.drop(members.nameId(slot));
    }
  }

  /**
   * Announces that a failed member has left, so that nobody waits for it any longer. Returns false when its status is
   * not `dead`. If the member is alive after all, it refutes this like every other message.
   */
  giveUp(nowMs: number, slot: number): boolean {
    const { kernels, members } = this.#context;
    if (members.status(slot) !== STATUS.dead) return false;
    const { codec } = kernels;
    // A "dead" message is a leave when it comes from the member itself. So we write it in the member's name.
    const node = members.nameBytes(slot).slice();
    const message = { incarnation: members.incarnation(slot), node, from: node };
    this.#mergeOne(nowMs, encodeDead(codec.u8, codec.inboxOffset, message), 0);
    return members.status(slot) === STATUS.left;
  }

  /** Call this with a member's confirmed dead message, before the table merges it. */
  onConfirmedDeath(record: RecordView): void {
    this.#updates.forwardConfirmation(record);
  }

  /** Applies validated messages, many in each call of the table. Each is copied before the next is requested. */
  learn(nowMs: number, messages: Iterable<Uint8Array>): void {
    const { codec } = this.#context.kernels;
    let [count, top] = [0, 0];
    for (const message of messages) {
      codec.u8.set(message, codec.inboxOffset + top);
      addPacket(codec, count++, top, message.length);
      top += message.length;
      if (count < codec.packetCapacity && top + UPDATE_BYTES_MAX <= codec.inboxBytes) continue;
      this.#mergeInbox(nowMs, count);
      [count, top] = [0, 0];
    }
    if (count > 0) this.#mergeInbox(nowMs, count);
  }

  /** Applies the message that is in the codec's inbox and ends at `end`. */
  #mergeOne(nowMs: number, end: number, flags: number, cause = OWN): void {
    const { codec } = this.#context.kernels;
    addPacket(codec, 0, 0, end - codec.inboxOffset);
    this.#mergeInbox(nowMs, 1, flags, cause);
  }

  #mergeInbox(nowMs: number, messages: number, flags = 0, cause = OWN): void {
    const { codec } = this.#context.kernels;
    const records = codec.index(messages);
    assert(records === messages, 'the messages are valid');
    this.#merge(nowMs, codec, 0, records, flags, cause, 0);
  }

  /**
   * Announces that our previous process is alive, so that we can announce its leave afterwards. memberlist ignores the
   * leave of a member that it lists as dead.
   */
  reviveEarlierBoot(nowMs: number, address: Address, incarnation: number): void {
    this.#goBeyond(nowMs, incarnation);
    this.#updates.announceSelf(URGENCY.none, 0, incarnation, address);
  }

  /** Announces that our previous process, which the others know as alive at this incarnation, has left. */
  endEarlierBoot(nowMs: number, incarnation: number): void {
    const { members, self } = this.#context;
    this.#goBeyond(nowMs, incarnation);
    this.#updates.announceAccusation(MESSAGE.dead, members.selfSlot, incarnation, self.name, URGENCY.own);
    this.#direct.sayGoodbye(nowMs, incarnation);
  }

  /**
   * Raises our incarnation to at least `incarnation`, that of our previous process, by refuting a made-up suspicion of
   * ourselves. Otherwise our own updates would look older than those that we send on behalf of that process.
   */
  #goBeyond(nowMs: number, incarnation: number): void {
    this.#isReturning = true;
    this.accuse(nowMs, this.#context.members.selfSlot, MESSAGE.suspect, incarnation - 1);
  }

  /** Announces that we are alive, after endEarlierBoot() has announced the leave of our previous process. */
  reappear(nowMs: number): void {
    this.#isReturning = false;
    this.announce(nowMs);
  }

  /** Announces new capability flags of ours, at the same incarnation. */
  announceExt(nowMs: number): void {
    const { members, scope } = this.#context;
    // A stalled member is no relay. It still forwards both ends of its stall as one, because its zone may have no other.
    if (!scope.isRelay) scope.onMemberChange(members.selfSlot);
    this.#updates.announceSelf(URGENCY.own);
    scope.onMemberChange(members.selfSlot);
    this.#events.onRevised(members.selfSlot);
    this.#watcher.afterChanges(nowMs);
  }

  /**
   * Suspects a member or declares it dead, on our own decision. `kind` is MESSAGE.suspect or MESSAGE.dead. Declaring
   * ourselves dead means that we leave.
   */
  accuse(nowMs: number, slot: number, kind: number, incarnation: number, cause = OWN): void {
    this.#queue.forward();
    if (this.#context.kernels.table.accuse(nowMs, slot, kind, incarnation, cause.evidence) > 0)
      this.#applyChanges(nowMs, cause);
  }

  /** Call this when we have heard from the member itself: it answered, or sent something from its own address. */
  onHeard(slot: number): void {
    const { members, unverified, timers } = this.#context;
    if (!unverified.isUnverified(slot)) return;
    const wasLikelySpoofed = unverified.isLikelySpoofed(slot);
    unverified.onHeard(slot);
    // We did not pass on this member's join, because it looked spoofed. Announce it now.
    if (wasLikelySpoofed && members.status(slot) === STATUS.alive) {
      this.#updates.announceMember(slot);
      this.#watcher.onChange(timers.nowMs, slot);
      this.#watcher.afterChanges(timers.nowMs);
    }
  }

  /**
   * Notes capability flags (`ext`) from a ping or an ack of the member itself.
   *
   * If we know no flags of the member yet, these are ignored, and we wait for its alive message (protocol §20). That
   * message also carries the member's layer bits, which pings and acks lack. With flags but no layers, the member would
   * be mistaken for one that runs an outdated release.
   */
  noteExt(nowMs: number, slot: number, ext: number): void {
    const { config, kernels, members, self } = this.#context;
    if (ext === 0 || !config.extensions) return;
    const known = members.ext(slot);
    const isIncomplete = known === 0 || (self.layers !== 0 && members.layers(slot) === 0);
    if (isIncomplete && !isGone(members.status(slot)) && this.#direct.mayWarn()) this.#direct.requestAlive(slot);
    if (known === 0 || ext === known || kernels.table.noteExt(slot, ext, nowMs) === 0) return;
    this.#applyChanges(nowMs, OWN);
    // If the flag `stalled` or `state` has changed, forward it now to the members that rely on us for updates (our
    // slice, see SliceLeaders). Waiting for the member's gossip would not work: by then our table has the change, and
    // we forward only what is new.
    if (((ext ^ known) & (EXT.stalled | EXT.state)) !== 0) this.#updates.forwardToSlice(slot);
  }

  /**
   * Returns the slot of the next member to probe, or -1. Tries up to `steps` members of the probe list, and skips those
   * for which `isProbed` is true. Reaching the end of the list removes old dead members (protocol §11.1, §14.3).
   */
  nextProbe(nowMs: number, steps = 1, isProbed: (slot: number) => boolean = () => false): number {
    const { kernels, members, scope, unverified } = this.#context;
    // The loop skips members of other zones (outside `scope`). It also skips unverified members while there are
    // suspiciously many of them (see UnverifiedMembers); RoundRobin probes some of those separately. In both cases
    // nearly all members may be skipped, so allow one full pass over the list instead of `steps`.
    const isSparse = unverified.isFlooded || scope.isPart;
    for (let left = isSparse ? members.count + 1 : steps; left > 0; left--) {
      left -= unverified.skipLikelySpoofed();
      const slot = this.#nextInRound(nowMs);
      if (listedChanges(kernels.table) !== 0) this.#applyChanges(nowMs, OWN);
      if (slot >= 0 && !unverified.isLikelySpoofed(slot) && scope.has(slot) && !isProbed(slot)) return slot;
    }
    return -1;
  }

  /** Returns the next slot of the probe list. At the end of the list, the table removes old dead members. */
  #nextInRound(nowMs: number): number {
    const { config, kernels, members, suspicionLog, updateMemory } = this.#context;
    const keptMs = Math.max(config.gossipToTheDeadMs, config.keepGoneMs);
    const isProbed = (slot: number): boolean => !members.isSelf(slot) && !isGone(members.status(slot));
    if (hasGoneMembers(kernels.table) && mayReap(kernels.table, isProbed)) {
      suspicionLog.keepNames();
      updateMemory.keepNames();
      this.ended.remember(nowMs - keptMs);
    }
    return kernels.table.nextProbe(nowMs, keptMs);
  }

  /**
   * Acts on the table's list of changes. `following` estimates how many more changes will come from the same source.
   * Returns the number of changes, not counting the joins that #applyListed() has handled.
   */
  #applyChanges(nowMs: number, cause: Cause, codec?: PacketCodec, following = 0): number {
    const { kernels, scope } = this.#context;
    const { table } = kernels;
    const count = listedChanges(table);
    this.#queue.beginChanges(codec);
    const isListed = isBulk(cause.source);
    if (following >= BULK_CHANGES && following > this.#context.members.count) this.#watcher.beforeBulkChange();
    let listed = 0;
    let runEnd = 0;
    for (let i = 0; i < count; i++) {
      if (isListed) {
        const joined = this.#applyListed(nowMs, i, count, cause);
        listed += joined;
        i += joined;
      }
      if (codec !== undefined && i >= runEnd) {
        const slots = slotsOfRun(this.#context, UPDATES, i, count);
        runEnd = i + slots.length;
        if (this.#applyUpdates(nowMs, i, slots)) i = runEnd;
      }
      if (i === count) break;
      const change = this.#changes.of(table, i);
      const { slot } = change;
      scope.onMemberChange(slot);
      const record = codec !== undefined && change.record >= 0 ? this.#records.of(codec, change.record) : undefined;
      this.#applyChange(nowMs, cause, record, change);
      this.#watcher.onChange(nowMs, slot);
    }
    this.#context.config.memberLog?.copy();
    if (count > 0) this.#watcher.afterChanges(nowMs);
    this.#queue.forward();
    this.nameConflicts.flush(nowMs);
    return count - listed;
  }

  /**
   * Handles the consecutive joins at the start of the changes [first, end) in one batch, and returns their number. They
   * are reported as events but not gossiped, because other members have already announced them.
   */
  #applyListed(nowMs: number, first: number, end: number, cause: Cause): number {
    const slots = slotsOfRun(this.#context, JOINS, first, end);
    if (slots.length === 0) return 0;
    this.listed.push(slots);
    this.#context.scope.onMemberChanges(slots);
    this.#events.onRun('join', slots);
    this.#watcher.onRun(nowMs, slots);
    this.#noteListed(nowMs, slots.length, cause);
    return slots.length;
  }

  /**
   * Adds members from a received member list to the join rate, from which join bursts are detected.
   *
   * The list from our own first join is counted only during a join burst. In that case counting it schedules extra
   * state exchanges, which complete our table even if our seed dies.
   */
  #noteListed(nowMs: number, count: number, { source }: Cause): void {
    if (source !== SOURCE.firstJoin || this.#context.joinBurst.phase(nowMs) !== BURST.none)
      this.#urgent.noteJoins(nowMs, count);
  }

  /** Handles consecutive metadata changes in one batch. Returns false when they must be handled one by one. */
  #applyUpdates(nowMs: number, first: number, slots: Int32Array): boolean {
    if (slots.length === 0 || !this.#updates.forwardRun(first, slots)) return false;
    this.#context.scope.onMemberChanges(slots);
    this.#events.onRun('update', slots);
    this.#watcher.onRun(nowMs, slots);
    return true;
  }

  #urgency(source: number, record: RecordView | undefined, { kind, flags, prevStatus, slot }: ChangeView): number {
    if (!this.#urgent.covers(slot) || kind === CHANGE_KIND.conflict) return URGENCY.none;
    const { scope } = this.#context;
    // Our zone hears of other zones only from its relays. So a relay treats an update that enters the zone through it
    // (`isEntry`) like its own.
    const isEntry = scope.isRelay && !scope.has(slot) && source !== SOURCE.zonePackets;
    if (kind === CHANGE_KIND.alive && isGone(prevStatus))
      return isEntry && source !== SOURCE.join ? URGENCY.joinEntered : (JOIN_URGENCY[source] as number);
    // If we only heard of a suspicion from others, its expiry does not count as our own update. The suspicion expires
    // at many members at once, and each of them would send the dead declaration to everybody.
    const isOwn = record === undefined && this.suspicions.get(slot)?.isOwn !== false;
    if (isOwn || isEntry || (flags & CHANGE_FLAG.self) !== 0) return URGENCY.own;
    // Use plain gossip for suspicions, and for changes of members that were already gone. The digests that ring
    // neighbours compare do not cover these changes, so a lost urgent update would never be repaired.
    if (kind === CHANGE_KIND.suspect || isGone(prevStatus)) return URGENCY.none;
    return kind === CHANGE_KIND.dead ? URGENCY.gonePassedOn : URGENCY.passedOn;
  }

  /** Acts on one change of the table. `record` is the record that caused it, or undefined for our own decision. */
  #applyChange(nowMs: number, cause: Cause, record: RecordView | undefined, change: ChangeView): void {
    const urgency = this.#urgency(cause.source, record, change);
    const { flags, incarnation, kind, prevStatus, slot, status } = change;
    const { stats, unverified, suspicionLog } = this.#context;
    const updates = this.#updates;
    const ended = (flags & CHANGE_FLAG.suspicionEnded) !== 0 ? this.suspicions.end(slot) : undefined;
    switch (kind) {
      case CHANGE_KIND.alive:
        if (cause.isWithheld) this.dropOwnUpdate();
        else if ((flags & CHANGE_FLAG.self) !== 0) updates.announceSelf(urgency, cause.token);
        else if (isBulk(cause.source) && isGone(prevStatus)) this.#noteListed(nowMs, 1, cause);
        else if (record !== undefined) updates.forwardAlive(record, slot, incarnation, urgency, change);
        if (prevStatus === STATUS.suspect)
          suspicionLog.ended(nowMs, slot, ended, isRestart(flags) ? 'failed' : 'answered');
        if (isRefutation(change)) this.suspicions.onRefutation(nowMs, prevStatus);
        this.#events.onAlive(change);
        break;
      case CHANGE_KIND.suspect: {
        this.suspicions.start(nowMs, slot, this.#accuserName(record, slot), record === undefined, cause.isCorroborated);
        // Do not gossip the suspicion if the member is likely spoofed (see UnverifiedMembers). But if we raised the
        // suspicion, send it directly to the member, which may be real and can then refute it.
        if (unverified.isLikelySpoofed(slot)) {
          if (record === undefined) this.#direct.sendSuspect(slot, incarnation, this.#accuser(record, slot));
        } else if (!cause.isCorroborated) this.#passOn(MESSAGE.suspect, record, change, urgency);
        this.#events.onSuspect(slot);
        break;
      }
      case CHANGE_KIND.confirm:
        if (this.suspicions.confirm(nowMs, slot, this.#accuserName(record, slot)))
          this.#passOn(MESSAGE.suspect, record, change, URGENCY.none);
        break;
      case CHANGE_KIND.dead: {
        this.#context.joinBurst.onGone(nowMs, slot);
        this.#passOn(MESSAGE.dead, record, change, urgency, (flags & CHANGE_FLAG.self) !== 0 ? cause.token : 0);
        if (status === prevStatus) break;
        const outcome = status === STATUS.left ? 'left' : 'failed';
        const evidence = this.#context.members.evidence(slot);
        const hasCrashed = outcome === 'failed' && (evidence & EVIDENCE.crashed) !== 0;
        suspicionLog.ended(nowMs, slot, ended, outcome, this.#accuserName(record, slot), hasCrashed);
        this.#events.onGone(change, evidence);
        break;
      }
      case CHANGE_KIND.refute:
        if (this.nameConflicts.isOfOtherProcess(record, STATUS.suspect)) {
          this.nameConflicts.onContested(record, slot, urgency);
          break;
        }
        if (this.nameConflicts.isOfOtherProcess(record, STATUS.dead)) this.nameConflicts.report(record, STATUS.dead);
        // While `#isReturning` is set, the accusation is our own update about our previous process, which has come back
        // to us. Do not refute it now, because the refutation would overtake that update.
        if (this.#isReturning) break;
        stats.refutations++;
        this.#watcher.onRefuted(nowMs, this.#accuserName(record, slot));
        updates.announceSelf(urgency);
        this.#events.onRevised(slot);
        this.#answerAccuser(this.#accuser(record, slot));
        break;
      case CHANGE_KIND.conflict:
        stats.conflicts++;
        if (record !== undefined) this.nameConflicts.onConflict(record, slot, urgency);
        break;
      case CHANGE_KIND.reap:
        stats.membersReaped++;
        break;
      case CHANGE_KIND.ext:
        if ((flags & CHANGE_FLAG.rebroadcast) !== 0 && record !== undefined)
          updates.forwardAlive(record, slot, incarnation, urgency, change);
        this.#events.onRevised(slot, flags);
        break;
      default:
    }
  }

  /**
   * Returns the name of the accuser. For a suspect or dead message, that is its `from` field. For a leave in a
   * push/pull, it is the member itself. In all other cases, such as a failed probe, it is this node.
   */
  #accuser(record: RecordView | undefined, slot: number): Uint8Array {
    const { members, self } = this.#context;
    if (record === undefined || record.kind === MESSAGE.alive) return self.name;
    if (record.kind !== MESSAGE.pushPull) return record.from;
    return record.status === STATUS.left ? members.nameBytes(slot) : self.name;
  }

  #accuserName(record: RecordView | undefined, slot: number): string {
    const { config, members } = this.#context;
    if (record === undefined) return config.name;
    if (record.kind === MESSAGE.pushPull) return record.status === STATUS.left ? members.name(slot) : config.name;
    return members.textAt(record.bytes, record.fromAt, record.fromLength);
  }

  /** Passes on the accusation in a record, or announces our own. `kind` is a type of MESSAGE. */
  #passOn(kind: number, record: RecordView | undefined, change: ChangeView, urgency: number, token = 0): void {
    const { incarnation, slot } = change;
    const received = record?.kind === kind ? change : undefined;
    this.#updates.announceAccusation(kind, slot, incarnation, this.#accuser(record, slot), urgency, token, received);
  }

  /**
   * Sends our refutation directly to the accuser. In the fast profile a suspicion may be sent to the suspect alone, so
   * the accuser may be the only member that waits for the refutation.
   */
  #answerAccuser(name: Uint8Array): void {
    const { members } = this.#context;
    const slot = members.find(name);
    if (slot >= 0 && !members.isSelf(slot) && this.#urgent.covers(slot) && members.hasAddress(slot))
      this.#direct.sendAlive(slot);
  }

  /** Evicts forged members to free capacity. Returns false when none was evicted. */
  #evict(nowMs: number): boolean {
    const { members, unverified } = this.#context;
    const before = members.count;
    for (const slot of unverified.toEvict(nowMs)) {
      this.accuse(nowMs, slot, MESSAGE.dead, members.incarnation(slot));
      unverified.forget(slot);
    }
    this.#nextInRound(nowMs);
    this.#applyChanges(nowMs, OWN);
    return members.count < before;
  }
}
