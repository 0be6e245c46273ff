import { raiseHome } from '../../kernels/arenas/member-table.ts';
import { CHANGE_FLAG, CHANGE_KIND, MERGE_FLAG, NEED, type PacketCodec } from '../../kernels/contract.ts';
import { CODEC, PACKET, TABLE } from '../../kernels/layout.ts';
import type { Address } from '../../util/address.ts';
import { assert } from '../../util/assert.ts';
import { EXT, MESSAGE, REJECT, STATUS } from '../../wire/constants.ts';
import { encodeDead } from '../../wire/messages.ts';
import { MEMBER_EVENTS, type MemberEventName } from '../base/events.ts';
import { countReject } from '../base/stats.ts';
import type { Timer } from '../base/timers.ts';
import { Deaths } from '../fast/deaths.ts';
import { URGENCY } from '../fast/slices.ts';
import type { Dissemination } from '../gossip/dissemination.ts';
import type { DirectNews } from '../packets/direct-updates.ts';
import type { NewsQueue } from '../packets/update-queue.ts';
import { ChangeView } from '../table/change-view.ts';
import { areBothFast, type Context } from '../table/context.ts';
import { forgetExtensions, RecordView } from '../table/record-view.ts';
import type { Suspicion } from '../table/suspicion.ts';
import { growTable } from '../table/table-growth.ts';
import { NEWS_KEPT } from '../table/update-memory.ts';
import { Arrivals } from './arrivals.ts';
import { INCARNATION_MAX, Namesakes } from './name-conflicts.ts';
import { JOIN_URGENCY, SOURCE } from './sources.ts';
import { Suspicions } from './suspicions.ts';

/**
 * Passes records to the member table and acts on the changes: events, news to pass on, suspicions, our own
 * refutations (protocol §9). The table alone decides how a record changes a row. This class alone decides
 * what follows from it.
 */
export class Membership {
  readonly namesakes: Namesakes;
  readonly #context: Context;
  readonly #queue: NewsQueue;
  readonly #news: Dissemination;
  readonly #direct: DirectNews;
  readonly #changes = new ChangeView();
  readonly #records = new RecordView();
  readonly #suspicions: Suspicions;
  readonly #arrivals: Arrivals;
  readonly #deaths: Deaths;
  readonly #afterDeath = (nowMs: number, slot: number, packet: number): void => {
    this.#onToldDead?.(slot, packet);
    this.#watch(nowMs, slot);
  };
  /** Events that the driver wants. Others are only counted. */
  readonly #wanted: Readonly<Record<MemberEventName, boolean>>;
  #watch: (nowMs: number, slot: number) => void = () => {};
  #onCrowd: () => void = () => {};
  #onToldDead: ((slot: number, packet: number) => void) | undefined;
  /** Token for the next broadcast about ourselves, see withToken(). */
  #token = 0;
  #isWitnessed = false;
  /** About how many changes come next in the same list. */
  #following = 0;
  /** True while a change is applied that is followed by more than we remember. */
  #isOneOfMany = false;
  /** True between endEarlierLife() and reappear(). */
  #isReturning = false;
  #source: number = SOURCE.packets;

  constructor(context: Context, queue: NewsQueue, news: Dissemination, direct: DirectNews) {
    this.#direct = direct;
    this.namesakes = new Namesakes(context, news);
    this.#suspicions = new Suspicions(context, direct);
    this.#arrivals = new Arrivals(context, news);
    this.#deaths = new Deaths(context, news);
    this.#context = context;
    this.#queue = queue;
    this.#news = news;
    const { memberEvents } = context.config;
    const wanted = MEMBER_EVENTS.map((name) => [name, memberEvents.includes(name)]);
    this.#wanted = Object.fromEntries(wanted) as Record<MemberEventName, boolean>;
  }

  /** `watch` is called for every change of a row. */
  onChange(watch: (nowMs: number, slot: number) => void): void {
    this.#watch = watch;
  }

  /** `report` is called before so many rows change that it is cheaper to search all members afterwards. */
  onCrowd(report: () => void): void {
    this.#onCrowd = report;
  }

  /**
   * `report` is called when a datagram says that a living member is dead or has left. `packet` is its number
   * in the codec.
   */
  onToldDead(report: (slot: number, packet: number) => void): void {
    this.#onToldDead = report;
  }

  /** Slots of the members that the last merge() has learned of without consequences of their own. */
  get arrived(): readonly number[] {
    return this.#arrivals.slots;
  }

  suspicion(slot: number): Suspicion | undefined {
    return this.#suspicions.get(slot);
  }

  /**
   * Runs `step`. The broadcast about ourselves that it causes gets this token, which is reported when it is
   * finished.
   */
  withToken(token: number, step: () => void): void {
    this.#token = token;
    step();
    this.#token = 0;
  }

  /** A list with so many node states will be merged. Prepares the queue for the news about new members. */
  expect(nodes: number, source: number): void {
    const unknown = nodes - this.#context.roster.count;
    if (source !== SOURCE.bulk && unknown > 0) this.#queue.expect(unknown);
  }

  /**
   * Applies records [first, first + count) of a codec, and enlarges what is too small. Returns the number of
   * changes that had consequences of their own. `following` is the number of node states that come next in
   * the same list.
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
    const { config, kernels, strangers } = this.#context;
    const { table } = kernels;
    if (!config.extensions) forgetExtensions(codec, first, count);
    this.#source = source;
    this.#arrivals.slots.length = 0;
    let at = first;
    let changes = 0;
    const end = first + count;
    // What follows from a change can cause another merge.
    this.#queue.relay();
    while (at < end) {
      const used = table.merge(nowMs, codec, at, end - at, flags);
      at += used;
      const density = used === 0 ? 0 : (table.u32[TABLE.outCount >>> 2] as number) / used;
      this.#following = density * (end - at + following);
      changes += this.#applyChanges(nowMs, codec);
      if (at === end) break;
      const need = table.u32[TABLE.need >>> 2] as number;
      // When only the list of changes was full, it is empty again by now. Everything else must grow first.
      if (need === NEED.out && used > 0) continue;
      const before = table.u32;
      if (need !== NEED.refusal && growTable(this.#context, need)) {
        raiseHome(before, table.u32);
        continue;
      }
      // Not for packets: they can bring thousands of invented members at once.
      if (need === NEED.rows && source !== SOURCE.packets && strangers.mayEvict(nowMs) && this.#evict(nowMs)) continue;
      this.#records.of(codec, at).refuse();
      if (need === NEED.refusal) countReject(this.#context.stats, REJECT.collision);
      else this.#context.stats.refusedByMembersMax++;
    }
    this.#source = SOURCE.packets;
    this.#following = 0;
    return changes;
  }

  /**
   * Announces ourselves with the next incarnation. Our own alive message goes through the table like any
   * other.
   */
  announce(nowMs: number): void {
    const { kernels, roster, self } = this.#context;
    const { codec, table } = kernels;
    const incarnation = Math.min((table.u32[TABLE.incarnation >>> 2] as number) + 1, INCARNATION_MAX);
    this.#mergeOne(nowMs, self.encodeAlive(codec.u8, codec.inboxOffset, incarnation), MERGE_FLAG.bootstrap);
    assert(roster.selfSlot >= 0, 'our own alive message made us a member');
  }

  /** Stops gossiping the news about ourselves. */
  dropOwnNews(): void {
    const { roster } = this.#context;
    this.#queue.drop(roster.nameId(roster.selfSlot));
  }

  /**
   * Tells all members that a failed member has left, so that nobody waits for it any longer. Returns false
   * when we do not know it as dead. If the member is alive after all, it refutes this like every other
   * message.
   */
  giveUp(nowMs: number, slot: number): boolean {
    const { kernels, roster } = this.#context;
    if (roster.status(slot) !== STATUS.dead) return false;
    const { codec } = kernels;
    // A "dead" message is a leave when it comes from the member itself. So we write it in the member's name.
    const node = roster.nameBytes(slot).slice();
    const message = { incarnation: roster.incarnation(slot), node, from: node };
    this.#mergeOne(nowMs, encodeDead(codec.u8, codec.inboxOffset, message), 0);
    return roster.status(slot) === STATUS.left;
  }

  /** Applies a message that was valid before. */
  learn(nowMs: number, message: Uint8Array): void {
    const { codec } = this.#context.kernels;
    codec.u8.set(message, codec.inboxOffset);
    this.#mergeOne(nowMs, codec.inboxOffset + message.length, 0);
  }

  /** Applies the message that is in the codec's inbox and ends at `end`. */
  #mergeOne(nowMs: number, end: number, flags: number): void {
    const { codec } = this.#context.kernels;
    const at = codec.packetsOffset >>> 2;
    codec.u32[at + (PACKET.offset >>> 2)] = codec.inboxOffset;
    codec.u32[at + (PACKET.length >>> 2)] = end - codec.inboxOffset;
    codec.u32[CODEC.inboxTop >>> 2] = end - codec.inboxOffset;
    const records = codec.index(1);
    assert(records === 1, 'the message is valid');
    this.merge(nowMs, codec, 0, records, flags);
  }

  /**
   * Tells all members that our earlier life is alive. This is needed because memberlist ignores a leave of a
   * dead member.
   */
  reviveEarlierLife(nowMs: number, address: Address, incarnation: number): void {
    this.#goBeyond(nowMs, incarnation);
    this.#news.announceSelf(URGENCY.none, 0, incarnation, address);
  }

  /** Tells all members that our earlier life, which they know as alive at this incarnation, has left. */
  endEarlierLife(nowMs: number, incarnation: number): void {
    const { roster, self } = this.#context;
    this.#goBeyond(nowMs, incarnation);
    this.#news.announceAccusation(MESSAGE.dead, roster.selfSlot, incarnation, self.name, URGENCY.own);
    this.#direct.sayGoodbye(nowMs, incarnation);
  }

  /** News of our earlier life also comes from us, so our own incarnation must not be lower. */
  #goBeyond(nowMs: number, incarnation: number): void {
    this.#isReturning = true;
    this.accuse(nowMs, this.#context.roster.selfSlot, MESSAGE.suspect, incarnation - 1);
  }

  /** Announces us again after endEarlierLife(). */
  reappear(nowMs: number): void {
    this.#isReturning = false;
    this.announce(nowMs);
    this.#news.announceSelf(URGENCY.joinOwn);
  }

  /**
   * Applies our own verdict on a member: MESSAGE.suspect or MESSAGE.dead at an incarnation. Dead about
   * ourselves means that we leave. With `isWitnessed`, others have confirmed that they do not hear the member
   * either. Then only the suspect is told, and everybody else hears of it only when the member is declared
   * dead (protocol §24.3).
   */
  accuse(nowMs: number, slot: number, kind: number, incarnation: number, isWitnessed = false): void {
    this.#queue.relay();
    if (this.#context.kernels.table.accuse(nowMs, slot, kind, incarnation) === 0) return;
    this.#isWitnessed = isWitnessed;
    this.#applyChanges(nowMs, undefined);
    this.#isWitnessed = false;
  }

  /** The timer for a reminder to a suspect fired. */
  remind(nowMs: number, timer: Timer): void {
    this.#suspicions.remind(nowMs, timer);
  }

  /** We heard from the member itself: it answered, or sent something from its own address. */
  onHeard(slot: number): void {
    const { roster, strangers, timers } = this.#context;
    if (!strangers.isStranger(slot)) return;
    const wasDoubtful = strangers.isDoubtful(slot);
    strangers.onHeard(slot);
    // Its join was not passed on, because it looked like one of the invented members. So do it now.
    if (wasDoubtful && roster.status(slot) === STATUS.alive) {
      this.#news.announceMember(slot);
      this.#watch(timers.nowMs, slot);
    }
  }

  /** Notes an extension word that came from the member itself. */
  noteExt(nowMs: number, slot: number, ext: number): void {
    if (ext === 0 || ext === this.#context.roster.ext(slot) || !this.#context.config.extensions) return;
    if (this.#context.kernels.table.noteExt(slot, ext) > 0) this.#applyChanges(nowMs, undefined);
  }

  /**
   * The next member to probe, -1 = none. Takes up to `steps` steps along the list and skips members for which
   * `isProbed` is true. At the end of the list, old dead members are removed (protocol §11.1, §14.3).
   */
  nextProbe(nowMs: number, steps = 1, isProbed: (slot: number) => boolean = () => false): number {
    const { kernels, roster, scope, strangers } = this.#context;
    // Skip members that are not in our scope. While we are wary of strangers, skip them too: Prober probes
    // some of them separately. These may be nearly all, so go round the whole list, but only once.
    const isSparse = strangers.isWary || scope.isPart;
    for (let left = isSparse ? roster.count + 1 : steps; left > 0; left--) {
      left -= strangers.skipDoubtful();
      const slot = this.#walk(nowMs);
      if (kernels.table.u32[TABLE.outCount >>> 2] !== 0) this.#applyChanges(nowMs, undefined);
      if (slot >= 0 && !strangers.isDoubtful(slot) && scope.has(slot) && !isProbed(slot)) return slot;
    }
    return -1;
  }

  /** One step along the probe list. It may remove members. */
  #walk(nowMs: number): number {
    const { config, kernels, suspicionLog } = this.#context;
    suspicionLog.keepNames();
    return kernels.table.nextProbe(nowMs, Math.max(config.gossipToTheDeadMs, config.keepGoneMs));
  }

  /** The timer of a suspicion fired (protocol §9.6). */
  onSuspicionTimeout(nowMs: number, slot: number, token: number, lateMs: number, graceMs: number): void {
    if (this.#suspicions.isOver(nowMs, slot, token, lateMs, graceMs))
      this.accuse(nowMs, slot, MESSAGE.dead, this.#context.roster.incarnation(slot));
  }

  /** Returns the number of changes, without those that the arrivals have dealt with together. */
  #applyChanges(nowMs: number, codec: PacketCodec | undefined): number {
    const { kernels, scope } = this.#context;
    const { table } = kernels;
    const count = table.u32[TABLE.outCount >>> 2] as number;
    this.#queue.beginChanges(codec);
    const isCrowd = this.#following >= NEWS_KEPT;
    const arrivalsEnd = this.#source !== SOURCE.bulk ? 0 : isCrowd ? count : count - NEWS_KEPT;
    if (isCrowd && this.#following > this.#context.roster.count) this.#onCrowd();
    let arrived = 0;
    for (let i = 0; i < count; i++) {
      if (i < arrivalsEnd) {
        const next = this.#arrivals.take(nowMs, i, arrivalsEnd, this.#watch);
        arrived += next - i;
        i = next;
        if (i === count) break;
      }
      if (this.#changes.of(table, i).kind === CHANGE_KIND.dead && codec !== undefined && this.#news.onlyGossips) {
        i = this.#deaths.take(nowMs, codec, i, count, this.#afterDeath);
        if (i === count) break;
      }
      const change = this.#changes.of(table, i);
      const { slot } = change;
      scope.onMemberChange(slot);
      const record = codec !== undefined && change.record >= 0 ? this.#records.of(codec, change.record) : undefined;
      this.#isOneOfMany = count - i > NEWS_KEPT || isCrowd;
      this.#applyChange(nowMs, record, change, this.#urgency(record, change));
      this.#watch(nowMs, slot);
    }
    this.#queue.relay();
    this.namesakes.flush(nowMs);
    return count - arrived;
  }

  /**
   * In the fast profile accusations, deaths and refutations are sent to everybody at once, because others
   * wait for them.
   */
  #urgency(record: RecordView | undefined, { kind, flags, prevStatus, slot }: ChangeView): number {
    if (!areBothFast(this.#context, slot)) return URGENCY.none;
    const isAccusation = kind === CHANGE_KIND.suspect || kind === CHANGE_KIND.dead;
    const isRevival = kind === CHANGE_KIND.alive && prevStatus !== STATUS.alive;
    // A refutation counts even if we do not know the accusation. Members without the new incarnation would
    // believe a verdict that is on its way.
    const isUpdate = (flags & (CHANGE_FLAG.metaChanged | CHANGE_FLAG.self)) !== 0 && !isNewLife(flags);
    const isNewer = record !== undefined && kind === CHANGE_KIND.alive && !isUpdate;
    const isUrgent = isAccusation || isRevival || isNewer || kind === CHANGE_KIND.refute;
    if (!isUrgent) return URGENCY.none;
    const { scope } = this.#context;
    const isEntry = this.#source === SOURCE.packets && scope.isRelay && !scope.has(slot);
    if (isRevival && isGone(prevStatus)) return isEntry ? URGENCY.joinOwn : (JOIN_URGENCY[this.#source] as number);
    // A suspicion that we have only heard of ends for many members at once. They must not all tell everybody.
    const isOwn = record === undefined && this.#suspicions.get(slot)?.isOwn !== false;
    if (isOwn || kind === CHANGE_KIND.refute || isEntry) return URGENCY.own;
    return kind === CHANGE_KIND.suspect ? URGENCY.suspicion : URGENCY.passedOn;
  }

  /** Acts on one change. `record` caused it; without a record it is our own verdict. */
  #applyChange(nowMs: number, record: RecordView | undefined, change: ChangeView, urgency: number): void {
    const { flags, incarnation, kind, prevStatus, slot, status } = change;
    const { roster, stats, strangers, suspicionLog } = this.#context;
    const news = this.#news;
    const ended = (flags & CHANGE_FLAG.suspicionEnded) !== 0 ? this.#suspicions.end(slot) : undefined;
    switch (kind) {
      case CHANGE_KIND.alive:
        if ((flags & CHANGE_FLAG.self) !== 0) news.announceSelf(urgency, this.#token);
        else if (this.#source === SOURCE.bulk && isGone(prevStatus)) news.onMembersLearned(nowMs, 1);
        else if (record !== undefined) news.relayAlive(record, slot, incarnation, urgency, change);
        if (prevStatus === STATUS.suspect)
          suspicionLog.ended(nowMs, slot, ended, isNewLife(flags) ? 'failed' : 'answered');
        this.#aliveEvents(nowMs, slot, prevStatus, flags);
        break;
      case CHANGE_KIND.suspect: {
        this.#suspicions.start(nowMs, slot, this.#accuserName(record, slot), record === undefined, this.#isWitnessed);
        // This member may not exist, or may be alive. So tell only the suspect and nobody else.
        if (strangers.isDoubtful(slot)) {
          if (record === undefined) this.#direct.tellSuspect(slot, incarnation, this.#accuser(record, slot));
        } else if (!this.#isWitnessed) this.#passOn(MESSAGE.suspect, record, change, urgency);
        if (urgency === URGENCY.suspicion && roster.hasAddress(slot) && news.isHerald)
          this.#direct.tellSuspect(slot, incarnation, this.#accuser(record, slot));
        stats.memberEvents.suspect++;
        this.#emitMember('suspect', slot, this.#wanted.suspect);
        break;
      }
      case CHANGE_KIND.confirm:
        if (this.#suspicions.confirm(nowMs, slot, this.#accuserName(record, slot)))
          this.#passOn(MESSAGE.suspect, record, change, URGENCY.none);
        break;
      case CHANGE_KIND.dead: {
        news.onGone(nowMs, slot);
        this.#passOn(MESSAGE.dead, record, change, urgency, (flags & CHANGE_FLAG.self) !== 0 ? this.#token : 0);
        if (status === prevStatus) break;
        const outcome = status === STATUS.left ? 'left' : 'failed';
        suspicionLog.ended(nowMs, slot, ended, outcome, this.#accuserName(record, slot));
        this.#remember(nowMs, status === STATUS.left ? 'leave' : 'dead', slot, isGone(prevStatus) ? 0 : -1);
        if (record?.kind === MESSAGE.dead && !isGone(prevStatus)) this.#onToldDead?.(slot, record.packet);
        break;
      }
      case CHANGE_KIND.refute:
        if (this.namesakes.isOfNamesake(record, STATUS.suspect)) {
          this.namesakes.onContested(record, slot, urgency);
          break;
        }
        if (this.namesakes.isOfNamesake(record, STATUS.dead)) this.namesakes.report(record, STATUS.dead);
        // This is our own news that comes back. An answer would now overtake it.
        if (this.#isReturning) break;
        stats.refutations++;
        this.#context.awareness.apply(1);
        news.announceSelf(urgency);
        this.#answerAccuser(this.#accuser(record, slot));
        break;
      case CHANGE_KIND.conflict:
        stats.conflicts++;
        if (record !== undefined) this.namesakes.onConflict(record, slot, urgency);
        break;
      case CHANGE_KIND.reap:
        stats.membersReaped++;
        break;
      case CHANGE_KIND.ext:
        if ((flags & CHANGE_FLAG.rebroadcast) !== 0 && record !== undefined)
          news.relayAlive(record, slot, incarnation, urgency, change);
        this.#stallEvents(slot, flags);
        break;
      default:
    }
  }

  #aliveEvents(nowMs: number, slot: number, prevStatus: number, flags: number): void {
    if (isGone(prevStatus)) this.#remember(nowMs, 'join', slot, 1);
    else if (isNewLife(flags)) this.#replaceLife(nowMs, slot);
    else {
      if (prevStatus === STATUS.suspect) {
        this.#context.stats.memberEvents.alive++;
        this.#emitMember('alive', slot, this.#wanted.alive);
      }
      if ((flags & CHANGE_FLAG.metaChanged) !== 0) this.#remember(nowMs, 'update', slot, 0);
    }
    this.#stallEvents(slot, flags);
  }

  /** A process has restarted before its failure was detected. The program learns of both. */
  #replaceLife(nowMs: number, slot: number): void {
    const { emit, roster, stats } = this.#context;
    stats.memberEvents.dead++;
    if (this.#wanted.dead) emit({ type: 'dead', member: { ...roster.info(slot), status: STATUS.dead, startedMs: 0 } });
    this.#remember(nowMs, 'join', slot, 0);
  }

  #stallEvents(slot: number, flags: number): void {
    if ((flags & CHANGE_FLAG.stallChanged) === 0) return;
    const { roster, stats } = this.#context;
    const type = (roster.ext(slot) & EXT.stalled) !== 0 ? 'stall' : 'resume';
    stats.memberEvents[type]++;
    this.#emitMember(type, slot);
  }

  /** The caller counts the event, because V8 finds a counter fastest where it always has the same name. */
  #emitMember(type: MemberEventName, slot: number, isWanted = this.#wanted[type]): void {
    const { emit, noteMemberChange, roster } = this.#context;
    noteMemberChange(slot, type);
    if (isWanted) emit({ type, member: roster.info(slot) });
  }

  /** Emits an event that others may ask about later. `more` is the change in the number of living members. */
  #remember(nowMs: number, type: 'join' | 'update' | 'dead' | 'leave', slot: number, more: number): void {
    const { newsMemory, roster, stats } = this.#context;
    stats.memberEvents[type]++;
    this.#emitMember(type, slot);
    if (this.#isOneOfMany) newsMemory.noteOneOfMany(nowMs, more);
    else newsMemory.noteChange(nowMs, type, roster.name(slot), more);
  }

  /**
   * Who accuses: the sender of a message; the member itself when it left; ourselves when the source is a
   * push/pull or a probe.
   */
  #accuser(record: RecordView | undefined, slot: number): Uint8Array {
    const { roster, self } = this.#context;
    if (record === undefined || record.kind === MESSAGE.alive) return self.name;
    if (record.kind !== MESSAGE.pushPull) return record.from;
    return record.status === STATUS.left ? roster.nameBytes(slot) : self.name;
  }

  #accuserName(record: RecordView | undefined, slot: number): string {
    const { config, roster } = this.#context;
    if (record === undefined) return config.name;
    if (record.kind === MESSAGE.pushPull) return record.status === STATUS.left ? roster.name(slot) : config.name;
    return roster.textAt(record.bytes, record.fromAt, record.fromLength);
  }

  /** Passes on the accusation in a record, or announces our own. `kind` is a type of MESSAGE. */
  #passOn(kind: number, record: RecordView | undefined, change: ChangeView, urgency: number, token = 0): void {
    if (token === 0 && record?.kind === kind && this.#news.relayAccusation(change, urgency)) return;
    const { incarnation, slot } = change;
    this.#news.announceAccusation(kind, slot, incarnation, this.#accuser(record, slot), urgency, token);
  }

  /**
   * Sends our refutation directly to the accuser if it runs the fast profile. It may be the only one that
   * waits for it.
   */
  #answerAccuser(name: Uint8Array): void {
    const { roster } = this.#context;
    const slot = roster.find(name);
    if (slot >= 0 && !roster.isSelf(slot) && areBothFast(this.#context, slot) && roster.hasAddress(slot))
      this.#direct.tellAlive(slot);
  }

  /** Invented members make room for others. Returns false when none of them went. */
  #evict(nowMs: number): boolean {
    const { roster, strangers } = this.#context;
    const before = roster.count;
    for (const slot of strangers.toEvict(nowMs)) {
      this.accuse(nowMs, slot, MESSAGE.dead, roster.incarnation(slot));
      strangers.forget(slot);
    }
    this.#walk(nowMs);
    this.#applyChanges(nowMs, undefined);
    return roster.count < before;
  }
}

/** True for a status that means "not in the cluster". */
function isGone(status: number): boolean {
  return status === STATUS.dead || status === STATUS.left;
}

function isNewLife(flags: number): boolean {
  return (flags & CHANGE_FLAG.newLife) !== 0;
}
