import type { LayerPort, MemberRef, Places } from '../../../core/protocol/layer.ts';
import { assert } from '../../../core/util/assert.ts';
import { entriesOf, entryIdOf, SHORT_BATCH_BYTES_MAX } from '../../../core/wire/batch.ts';
import {
  DELIVERED,
  isPlausible,
  membersOf,
  NAMES_MAX,
  NOBODY,
  parseRequest,
  silentTally,
  sumOf,
  type Tally,
  type TreeRequest,
  UNCONFIRMED,
} from './combine.ts';
import type { TreeDelivery } from './delivery.ts';
import type { Receivers } from './health.ts';
import { ALONE, type Interval, inTurn, intervalAt, isInside, LEVEL_MAX, rangeOf } from './interval.ts';
import {
  AVOIDED_MAX,
  encodeMessage,
  encodeReport,
  encodeShort,
  FORWARDED,
  KIND,
  PACKET_BYTES_MAX,
  REPORT_MS,
  type TreeMessage,
} from './message.ts';
import { PART_BYTES } from './part.ts';
import { type Asked, askedOf, newTask, type Task } from './task.ts';
import { STREAM_MIN_MS, type Timeouts } from './timeouts.ts';
import { SILENT_MS } from './windows.ts';

/** The wait after each attempt to send to a member that need not forward the message (level ALONE), in ack timeouts. */
const WAITS_ALONE = [1, 1, 2, 3, 6, 12, 24, 50];
/** A living member gets at least this many attempts before it counts as silent. A dead member gets only one. */
const ATTEMPTS_MIN = 4;
/** A message that we send to every member ourselves also takes the tree after this many unanswered attempts. */
const DETOUR_AFTER = 2;
/**
 * How long we wait for a member's report after its ack, in ack timeouts. The report says how many members it has
 * reached. If none arrives in time, we request it, and double this wait with each request.
 */
const REPORT_WAIT_FACTOR = 1;
/** A delegate (see Forwarder) is replaced after this many unanswered requests for its report. */
const REQUESTS_MAX = 2;
/** Our ack timeout is at least this fraction of the sender's ack timeout, which the message carries in `waitMs`. */
const BELIEF = 0.75;
/**
 * If we have sent the message to at least SEVERAL members and none has answered, a slow network is more likely than all
 * of them being dead. So we wait another SLOW_WAITS ack timeouts before we try other members.
 */
const SEVERAL = 10;
const SLOW_WAITS = 3;
/** The maximum number of messages that are sent in one turn. The rest follows in the next turn. */
const SENDS_PER_TURN = 64;

/**
 * When we forward a broadcast, the receivers get an earlier deadline than ours, so that our own report is on time. This
 * is the difference, in ack timeouts.
 */
const EARLIER_WAITS = 2;
/**
 * A task's timer counts as late when it fires more than LATE x the ack timeout after its due time. The task is then
 * postponed by that lateness, but by at most LATE_MS_MAX.
 */
const LATE = 0.5;
const LATE_MS_MAX = 1000;
/** The largest payload, bytes, for a member that lacks the broadcast layer. It must fit in one 1,400-byte packet. */
const PLAIN_BYTES_MAX = 1384;
/**
 * The maximum number of members that may wait for our delivery report. Usually few do, because all members choose the
 * same delegates (see Forwarder) for a message.
 */
const ASKERS_MAX = 64;
/**
 * A receiver is a straggler when it takes STRAGGLER_FACTOR times as long as the median receiver, and STRAGGLER_MS more.
 * Congestion at the sender delays the median too, so it makes no stragglers.
 */
const STRAGGLER_FACTOR = 3;
export const STRAGGLER_MS = 200;
export const stragglerAgeMs = (medianMs: number): number => STRAGGLER_FACTOR * medianMs + STRAGGLER_MS;
/** A delegate is late when it needs this many times as long for its interval as we did for it, and STRAGGLER_MS more. */
const FORWARDING_FACTOR = 16;
const NO_BYTES = new Uint8Array(0);

/** A member, or our own program, that waits for our delivery report on the members of our interval at `level`. */
interface Asker {
  /** The member that asks; undefined when it is our own program. */
  readonly from: MemberRef | undefined;
  readonly level: number;
  readonly report: (tally: Tally) => void;
  isReported: boolean;
}

export interface ForwarderParts {
  readonly port: LayerPort;
  readonly delivery: TreeDelivery;
  readonly receivers: Receivers;
  readonly timeouts: Timeouts;
  /** How much longer an ack may take because our earlier messages are queued ahead of this one, ms. */
  queuedMs(): number;
  /** Charges `bytes` to the rate limit for data that other members request. Returns false when it is exceeded. */
  maySendLong(bytes: number): boolean;
  /** Called when our stream has failed to a member that has got the message on another path. */
  onStuck(receiver: MemberRef): void;
}

/**
 * Does this member's share of the work for one broadcast message. The member is responsible for an interval of members
 * (interval.ts), and divides it into smaller intervals. In each of those, it sends the message to one member, the
 * delegate, which forwards it to the rest of that interval. If the delegate's ack or report does not arrive, it picks
 * another delegate in the same interval.
 */
export class Forwarder {
  readonly id: string;
  /** When the origin sent the message. Members expire it relative to this time, so it cannot circulate forever. */
  readonly startMs: number;
  /** When we got the message. Each hop shortens its deadline, so `startMs` is too early for timing the receivers. */
  readonly receivedMs: number;
  readonly #parts: ForwarderParts;
  readonly #position: number;
  #message: TreeMessage;
  /** The level of the largest interval of members (interval.ts) to which we have started to forward the message. */
  #level = ALONE;
  #tasks: Task[] = [];
  #isDirect = false;
  #askers: Asker[] = [];
  /** Set when the message is a request. */
  readonly request: TreeRequest | undefined;
  /** For a request: the id under which it was passed to our program, which uses that id to answer it. */
  number = 0;
  /** This member's own entry in the report; undefined until our program has received (or answered) the message. */
  #own: Tally | undefined;
  #endMs: number;
  #hasAnswers = false;
  #slowUntilMs: number | undefined;
  #unfinished = 0;
  /**
   * The progress of each interval that we divided into tasks, indexed by its level. `open` counts the tasks without a
   * result, and `sum` adds up the results so far. For most members the array stays empty.
   */
  readonly #divided: { open: number; sum: Tally }[] = [];
  /** Called once when the message waits only for stragglers, so that they do not hold the sender's window. */
  onStragglers: (() => void) | undefined;
  /** Called when a member answers. */
  onAnswer: (() => void) | undefined;
  #stragglersMs = Number.POSITIVE_INFINITY;
  /** When tick() is due. */
  dueMs = Number.POSITIVE_INFINITY;

  constructor(nowMs: number, parts: ForwarderParts, position: number, message: TreeMessage) {
    this.#parts = parts;
    this.receivedMs = nowMs;
    this.#position = position;
    this.#message = message;
    this.startMs = nowMs - Math.max(0, REPORT_MS - message.timeMs);
    this.id = message.id;
    this.#endMs = nowMs + message.timeMs;
    this.request = message.isRequest ? parseRequest(message.data) : undefined;
    this.#own = message.isPart ? DELIVERED : undefined;
  }

  /** Number of bytes that are kept, because they may have to be sent again. */
  get bytes(): number {
    return this.#message.data.length;
  }

  /** The number of members that we send the message to. */
  get fanout(): number {
    return this.#tasks.length;
  }

  /** Answers a member that has sent us the message. */
  confirm(from: MemberRef, { level, attempt, wantsReport }: TreeMessage): void {
    if (wantsReport) this.answer(from, level, attempt);
    else this.#parts.port.send(from, encodeShort(KIND.ack, this.id, level, attempt));
  }

  /** Handles another member's request for a report. An immediate answer echoes `attempt`, to measure the round trip. */
  answer(from: MemberRef, level: number, attempt = 0): void {
    const { port } = this.#parts;
    // Ignore the request if it covers more members than we were asked to forward to. A lower level covers more.
    if (level < this.#level) return;
    const report = (tally: Tally, echo = 0): void => {
      const body = encodeReport(this.id, level, tally, echo);
      const isReliable = body.length > PACKET_BYTES_MAX;
      if (!isReliable || this.#parts.maySendLong(body.length)) port.send(from, body, { isReliable });
    };
    if (this.#isReady(level)) report(this.#sum(level), attempt);
    else {
      port.send(from, encodeShort(KIND.ack, this.id, level, attempt || (this.#hasForwarded ? FORWARDED : 0)));
      const isKnown = this.#askers.some((asker) => asker.from === from && asker.level === level);
      if (!isKnown && this.#askers.length < ASKERS_MAX) this.ask(level, report, from);
    }
  }

  /** True when we only wait for reports on a long message. */
  get #hasForwarded(): boolean {
    return this.isLong && this.#tasks.every(({ isDone, asked }) => isDone || asked.some(({ isWorking }) => isWorking));
  }

  /** Resends the message to a member that lacks it. */
  repeatTo(nowMs: number, member: MemberRef): void {
    const timeMs = Math.max(0, this.startMs + REPORT_MS - nowMs);
    const message = { ...this.#message, level: ALONE, attempt: 0, wantsReport: false, waitMs: 0, timeMs, avoided: [] };
    if (!message.isRequest && this.#isReadBy(member) && !(message.isPart && this.#isLeftOut(member)))
      this.#parts.port.send(member, encodeMessage(message), { isReliable: this.isLong, isDense: true });
  }

  /**
   * Sends the message to a single member, which forwards it to all others. This is used for the parts of a long
   * message: the origin uploads each part only once, and the other members share the work of forwarding. With `only`,
   * it goes to that member and no further.
   */
  handOver(nowMs: number, only?: MemberRef): void {
    this.#add(nowMs, [newTask({ level: 0, start: 0 }, 0, only)]);
    this.tick(nowMs);
  }

  /**
   * Forwards the message within our interval (interval.ts) at `message.level`, skipping the parts already served. With
   * `isDirect`, every member gets it from us.
   */
  cover(nowMs: number, message: TreeMessage, isDirect = false): void {
    const { avoided, skipped = 0, level, waitMs, wantsReport } = message;
    this.#endMs = Math.max(this.#endMs, nowMs + message.timeMs);
    if (level >= this.#level) return;
    // A later message with the same id updates only the forwarding parameters. The content stays that of the first.
    if (message !== this.#message)
      this.#message = {
        ...this.#message,
        avoided,
        skipped,
        waitMs,
        wantsReport: wantsReport || this.#message.wantsReport,
      };
    const end = this.#level;
    this.#level = level;
    const { places } = this.#parts.port.view;
    const added: Task[] = [];
    for (let from = level; from < end; from++) {
      const [first, last] = rangeOf(places, intervalAt(this.#position, Math.min(from, LEVEL_MAX)));
      if (last - first < 2) break;
      if (from === LEVEL_MAX) added.push(...this.#singles(places, intervalAt(this.#position, from), from));
      else added.push(...this.#siblingTasks(places, from, first, last));
    }
    this.#isDirect = isDirect;
    this.#add(nowMs, isDirect ? added.flatMap((task) => this.#split(task)) : added);
    this.tick(nowMs);
  }

  /** Calls `report` with the total result, once all members of our interval at `level` are accounted for. */
  ask(level: number, report: (tally: Tally) => void, from?: MemberRef): void {
    const asker = { from, level, report, isReported: false };
    this.#askers.push(asker);
    this.#answer(asker);
  }

  acked(nowMs: number, from: MemberRef, level: number, attempt: number): void {
    const task = this.#taskOf(from, level);
    if (task === undefined) return;
    const asked = this.#noteAnswer(nowMs, task, from, attempt);
    asked.isWorking = true;
    asked.unanswered = 0;
    if (
      this.isLong &&
      !this.request &&
      !task.single &&
      task.asked.length === 1 &&
      attempt === 1 &&
      !this.#isFar(from)
    ) {
      task.backupMs = nowMs + STRAGGLER_MS + FORWARDING_FACTOR * (nowMs - (asked.sentMs[0] as number));
      this.dueMs = Math.min(this.dueMs, task.backupMs);
    } else if (attempt === FORWARDED) task.backupMs = Number.POSITIVE_INFINITY;
    if (task.isAcked || task.isDone) return;
    task.isAcked = true;
    const requestMs = nowMs + REPORT_WAIT_FACTOR * this.#waitMs(from) * 2 ** asked.requests;
    // A backup repeats the whole interval. So ask first: a report may be lost, here or further down.
    const beforeBackupMs = asked.requests === 0 ? Math.max(nowMs, task.backupMs - STRAGGLER_MS / 2) : requestMs;
    if (this.#message.wantsReport) this.#plan(task, Math.min(requestMs, beforeBackupMs));
    else this.#finishAnswered(nowMs, task, NOBODY);
  }

  reported(nowMs: number, from: MemberRef, level: number, tally: Tally, attempt: number): void {
    const task = this.#taskOf(from, level);
    if (task === undefined) return;
    const isRight =
      membersOf(tally) <= this.#mostOf(task) &&
      (this.request ? isPlausible(this.request, tally.answer, tally.delivered) : tally.answer.length === 0);
    if (!isRight) {
      this.#parts.port.refuse();
      return;
    }
    this.#noteAnswer(nowMs, task, from, attempt);
    if (task.isDone) return;
    if (this.isLong && !task.single && !this.request) {
      const first = task.asked[0] as Asked;
      // A backup has overtaken the first delegate, so the members behind it were not what it waited for.
      if (first.member !== from && first.isWorking && tally.silent === 0)
        this.#parts.receivers.note(nowMs, first.member, 'stuck');
      this.#resendToSilent(nowMs, task, tally.names);
    }
    this.#finishAnswered(nowMs, task, tally);
  }

  /**
   * The origin sends its message directly to the members that a delegate reports as silent, because its backup may be
   * stuck too. The report does not wait for this.
   */
  #resendToSilent(nowMs: number, { interval, from }: Task, names: readonly string[]): void {
    const { port, maySendLong } = this.#parts;
    if (this.#message.origin !== port.self.name) return;
    for (const name of new Set(names)) {
      const member = port.find(name);
      if (member && member !== port.self && !this.#isFar(member) && maySendLong(this.bytes))
        this.#add(nowMs, [newTask(interval, from, member)], true);
    }
  }

  #finishAnswered(nowMs: number, task: Task, tally: Tally): void {
    this.#finish(task, tally);
    if (this.#isDirect && !task.single) this.#endDetour(task, tally);
    if (!(this.onStragglers || this.isLong) || this.#unfinished === 0 || 2 * this.#unfinished > this.#tasks.length)
      return;
    const isFar = ({ member }: Asked): boolean => this.#mayBeSlow(nowMs, member);
    if (this.isLong && this.#tasks.some(({ isDone, asked }) => !isDone && asked.some(isFar))) return;
    this.#expectBy(this.receivedMs + stragglerAgeMs(nowMs - this.receivedMs));
  }

  /** Another zone is slower by nature, and the window has to adapt to its link. */
  #mayBeSlow(nowMs: number, member: MemberRef): boolean {
    return this.#isFar(member) && !this.#isStalled(nowMs, member);
  }

  /** Receivers that have not answered by `lateMs` are stragglers. */
  #expectBy(lateMs: number): void {
    this.#stragglersMs = Math.min(this.#stragglersMs, lateMs);
    this.dueMs = Math.min(this.dueMs, this.#stragglersMs);
  }

  /** Records our own result: our program has received the message, or has answered the request. */
  answered(tally: Tally): void {
    this.#own ??= tally;
    for (const asker of this.#askers) this.#answer(asker);
  }

  /** True when nothing is left to be done. */
  get isOver(): boolean {
    return this.#own !== undefined && this.#unfinished === 0;
  }

  /**
   * Frees everything but the message and its result, once the work is done. This saves the garbage collector from
   * moving those objects during the seconds for which a forwarder is kept. A message that was sent over streams
   * (`isLong`) keeps its tasks, so that late answers still yield round-trip samples.
   */
  shrink(): void {
    this.#askers = this.#askers.filter(({ isReported }) => !isReported);
    if (!this.isLong) this.#tasks = [];
  }

  /** The most members that a valid report for this task can count. The slack allows for member lists that differ. */
  #mostOf({ single, interval }: Task): number {
    if (single) return 1;
    const [first, end] = rangeOf(this.#parts.port.view.places, interval);
    return 2 * (end - first) + 16;
  }

  /** Sends what is due. */
  tick(nowMs: number): void {
    if (nowMs >= this.#endMs) this.end(nowMs);
    if (nowMs >= this.#stragglersMs) {
      // When we are late ourselves, the answers may be unread.
      const isLate = nowMs - this.#stragglersMs > LATE * STRAGGLER_MS;
      this.#stragglersMs = Number.POSITIVE_INFINITY;
      this.onStragglers?.();
      if (this.isLong && !isLate) this.#passStragglers(nowMs);
    }
    this.dueMs = this.isOver ? Number.POSITIVE_INFINITY : Math.min(this.#endMs, this.#stragglersMs);
    let left = SENDS_PER_TURN;
    // The loop may add tasks.
    for (let i = 0; i < this.#tasks.length; i++) {
      const task = this.#tasks[i] as Task;
      if (!task.isDone && task.backupMs <= nowMs) this.#backUp(nowMs, task);
      if (task.isDone) continue;
      if (task.dueMs <= nowMs && !this.#postpones(nowMs, task)) {
        if (left-- > 0) this.#proceed(nowMs, task);
        else task.dueMs = nowMs + 1;
      }
      if (!task.isDone) this.dueMs = Math.min(this.dueMs, task.dueMs, task.backupMs);
    }
  }

  /** Gives the task a second delegate. The first report counts. */
  #backUp(nowMs: number, task: Task): void {
    // When we are late ourselves, the report may be unread.
    const isLate = nowMs - task.backupMs > LATE * STRAGGLER_MS;
    task.backupMs = isLate ? nowMs + STRAGGLER_MS : Number.POSITIVE_INFINITY;
    const { receivers } = this.#parts;
    const { member } = task.asked[0] as Asked;
    if (isLate || !receivers.of(member).getsBackup(nowMs)) return;
    this.#delegate(nowMs, task);
    // There was no second delegate to compare with, so we serve the interval ourselves.
    if (task.isDone) receivers.note(nowMs, member, 'stuck');
  }

  /** Replaces the delegates that still lack the message, so that the members behind them do not wait. */
  #passStragglers(nowMs: number): void {
    for (const task of [...this.#tasks]) {
      const asked = task.asked.at(-1);
      if (task.isDone || !asked || asked.isWorking || task.asked.length > 1) continue;
      if (this.#mayBeSlow(nowMs, asked.member)) continue;
      this.#parts.receivers.note(nowMs, asked.member, 'slow');
      if (!task.single) this.#delegate(nowMs, task);
    }
  }

  /**
   * Extends a task's deadline when our timer fired late. A late timer means that this machine is busy, and other
   * members may be busy too. Without the extension, each member would time out and try more and more delegates, which
   * would add to the overload.
   */
  #postpones(nowMs: number, task: Task): boolean {
    const lateMs = nowMs - task.dueMs;
    const isLate =
      !task.isPostponed && task.asked.length > 0 && lateMs > LATE * this.#waitMs(task.asked.at(-1)?.member);
    if (isLate) task.dueMs = nowMs + Math.min(lateMs, LATE_MS_MAX);
    task.isPostponed = isLate;
    return isLate;
  }

  /** Gives up on all unfinished tasks, and reports their members as silent. */
  end(nowMs: number): void {
    const { places } = this.#parts.port.view;
    for (const task of this.#tasks) {
      if (task.isDone) continue;
      const [first, end] = rangeOf(places, task.interval);
      for (const { member } of task.asked) this.#giveUp(nowMs, member);
      const silent = task.single ? 1 : Math.max(0, end - first);
      this.#finish(task, silentTally(silent, ...task.asked.slice(-1).map(({ member }) => member.name)));
    }
    if (this.#own === undefined) this.answered(silentTally(1, this.#parts.port.self.name));
  }

  /**
   * Moves a task forward. For a new task, it sends the message. If the task's current member has been silent for too
   * long, it retries that member or tries another one.
   */
  #proceed(nowMs: number, task: Task): void {
    const { port, receivers, timeouts } = this.#parts;
    const { interval, single } = task;
    const asked = task.asked.at(-1);
    const worker = task.asked.findLast(({ isWorking, unanswered }) => isWorking && unanswered < REQUESTS_MAX);
    if (worker) {
      // A delegate has the message, but its report is overdue. The report may be lost or the delegate dead, so ask.
      task.isAcked = false;
      worker.requests++;
      worker.unanswered++;
      port.send(worker.member, encodeShort(KIND.request, this.id, single ? ALONE : interval.level));
      this.#plan(task, nowMs + this.#waitMs(worker.member));
      return;
    }
    if (asked && !asked.isWorking) {
      const waitMs = this.#waitMs(asked.member);
      if (timeouts.isQueued(asked.member, asked.sentMs.at(-1) as number, nowMs - waitMs)) {
        this.#plan(task, nowMs + waitMs);
        return;
      }
    }
    if (single) {
      if (this.#message.isPart && this.#isLeftOut(single)) this.#finish(task, NOBODY);
      else this.#proceedAlone(nowMs, task, single, asked?.sentMs ?? []);
      return;
    }
    const patientMs = asked && !asked.isWorking ? this.#patientUntilMs(nowMs) : 0;
    if (nowMs < patientMs) {
      this.#plan(task, patientMs);
      return;
    }
    if (asked) receivers.note(nowMs, asked.member, 'silent');
    this.#delegate(nowMs, task);
  }

  /** Sends the message to the next member of the task's interval that can forward it. */
  #delegate(nowMs: number, task: Task): void {
    const { timeouts } = this.#parts;
    const member = this.#nextDelegate(nowMs, task);
    if (member) {
      this.#send(nowMs, task, member, task.interval.level);
      // A part may have no other receiver to compare this delegate with, so it is compared with earlier parts.
      if (this.#message.isPart && task.asked.length === 1) this.#expectBy(nowMs + timeouts.handOverMs + STRAGGLER_MS);
      return;
    }
    // No member of this interval can forward the message, so send it to each one directly.
    this.#add(nowMs, this.#split(task), task.isWrittenOff);
    this.#finish(task, NOBODY);
  }

  #nextDelegate(nowMs: number, task: Task): MemberRef | undefined {
    const { port, receivers } = this.#parts;
    const { interval } = task;
    const { places } = port.view;
    // The seed determines the delegates, the members that forward for us. A long, unsplit message uses our name, so
    // that all such messages reuse the same delegates and links. Any other message uses its id, to spread the load.
    const seed = this.isLong && !this.#message.isPart ? port.self.name : this.id;
    for (const i of inTurn(places, interval, seed)) {
      // The sender's list is trusted for this message only. If we kept it, one member could make us avoid any other.
      if (!places.isSettled(i) || !places.has(i) || this.#message.avoided.includes(places.position(i))) continue;
      const member = places.member(i);
      if (!this.#isReadBy(member) || task.asked.some((one) => one.member === member)) continue;
      if ((!task.isWrittenOff && this.#isLost(member)) || this.#isStalled(nowMs, member)) continue;
      if (receivers.find(member)?.mayForward(nowMs, this.isLong) !== false) return member;
    }
    return undefined;
  }

  /** True for the origin of a part, and for the stragglers that the origin serves itself. */
  #isLeftOut({ name }: MemberRef): boolean {
    return name === this.#message.origin || this.#skipped.includes(this.#parts.port.view.places.positionOf(name));
  }

  get #skipped(): number[] {
    return this.#message.avoided.slice(0, this.#message.skipped ?? 0);
  }

  #proceedAlone(nowMs: number, task: Task, member: MemberRef, sentMs: readonly number[]): void {
    const { port, receivers } = this.#parts;
    const isLiving = port.find(member.name) === member;
    const graceMs = isLiving && sentMs[0] !== undefined ? receivers.of(member).graceUntilMs(sentMs[0]) : nowMs;
    if (this.#isDirect && isLiving && sentMs.length === DETOUR_AFTER) this.#detour(nowMs, task, member);
    // A dead member gets only one attempt. Retries would keep this message in flight, and so delay later ones.
    if (sentMs.length < (isLiving ? ATTEMPTS_MIN : 1)) this.#send(nowMs, task, member, ALONE);
    else if (nowMs < graceMs && sentMs.length < WAITS_ALONE.length) {
      this.#send(nowMs, task, member, ALONE);
      this.#plan(task, Math.min(task.dueMs, graceMs));
    } else {
      receivers.note(nowMs, member, 'silent');
      receivers.of(member).reportedMs = nowMs;
      this.#giveUp(nowMs, member);
      this.#finish(task, silentTally(1, member.name));
    }
  }

  /** Gives the interval of a member that does not answer us to a delegate, because only our path may be broken. */
  #detour(nowMs: number, { interval, from }: Task, member: MemberRef): void {
    this.#parts.receivers.note(nowMs, member, 'silent');
    const detour = newTask(interval, from);
    const isNew = !this.#tasks.some((task) => task.interval === interval && !task.single);
    if (isNew && this.#nextDelegate(nowMs, detour)) this.#add(nowMs, [detour], true);
  }

  /** Accepts a delegate's answer for the members of its interval that have not answered us. */
  #endDetour({ interval }: Task, { delivered, silent }: Tally): void {
    const singles = this.#tasks.filter((task) => task.interval === interval && task.single);
    const { wantsReport } = this.#message;
    if (wantsReport && (silent > 0 || delivered < singles.length)) return;
    for (const task of singles) if (!task.isDone) this.#finish(task, wantsReport ? DELIVERED : NOBODY);
  }

  #giveUp(nowMs: number, member: MemberRef): void {
    if (!this.request) this.#parts.delivery.gaveUp?.(nowMs, member, this.id, this.receivedMs);
  }

  /** True when this message needs a stream, and the member has completed none within the timeout. */
  #isStalled(nowMs: number, member: MemberRef): boolean {
    return this.isLong && this.#parts.receivers.of(member).stalledMs(nowMs) >= this.#parts.timeouts.streamMs;
  }

  #send(nowMs: number, task: Task, to: MemberRef, level: number): void {
    const { port, receivers } = this.#parts;
    if (!port.has(to) || !this.#isReadBy(to)) {
      this.#sendPlain(to);
      this.#finish(task, UNCONFIRMED);
      return;
    }
    const waitMs = this.#waitMs(to);
    const asked = askedOf(task, to);
    const attempt = asked.sentMs.push(nowMs);
    this.#plan(task, nowMs + waitMs * (WAITS_ALONE[attempt - 1] ?? 1));
    const avoided = level === ALONE ? [] : this.#avoidedIn(nowMs, task);
    const timeMs = Math.max(1, this.#endMs - nowMs - EARLIER_WAITS * Math.min(waitMs, STREAM_MIN_MS));
    const message = this.#message;
    const hop = { level, attempt, waitMs: this.#packetWaitMs(), timeMs, avoided };
    const isStalled = this.#isStalled(nowMs, to);
    // Batching must not require TCP. So a batch that fits is sent in a datagram when its stream is overdue.
    const isOverdue = isStalled || attempt > 1;
    if (!this.isLong || (isOverdue && message.isBatch && this.bytes <= SHORT_BATCH_BYTES_MAX))
      port.send(to, encodeMessage(message, message.data, hop), { isDense: true });
    // With two delegates at work, the member may have the message already. It then answers this request.
    const mayHaveIt =
      isOverdue || (message.avoided.length > 0 && message.avoided.includes(port.view.places.positionOf(to.name)));
    if (this.isLong && level === ALONE && mayHaveIt) port.send(to, encodeShort(KIND.request, this.id, ALONE));
    if (!this.isLong || asked.isStreaming || !receivers.of(to).beginStream(nowMs, isStalled)) return;
    asked.isStreaming = true;
    const done = (problem: string | undefined): void => {
      asked.isStreaming = false;
      if (problem !== undefined) {
        if (asked.hasOtherCopy) this.#parts.onStuck(to);
        return;
      }
      receivers.of(to).onStreamed();
      // The member now has the message. Mark it as working, so that after a lost ack we only request its report, which
      // is cheaper than resending the message.
      asked.isWorking = true;
    };
    port.send(to, encodeMessage(message, NO_BYTES, hop), { isReliable: true, isDense: true, tail: message.data, done });
  }

  /** The members that the task's delegate must not choose as its own delegates. */
  #avoidedIn(nowMs: number, { interval, asked }: Task): number[] {
    const { port, receivers } = this.#parts;
    const own = receivers.avoided(nowMs, this.isLong, (position) => isInside(interval, position));
    if (this.isLong) own.push(...asked.slice(0, -1).map(({ member }) => port.view.places.positionOf(member.name)));
    const passedOn = this.#message.avoided.filter(
      (position) => isInside(interval, position) && !own.includes(position),
    );
    const skipped = this.#skipped;
    return [...skipped, ...[...passedOn, ...own].slice(skipped.length - AVOIDED_MAX)];
  }

  /**
   * False when the message is a batch and `member` cannot read batches. The origin may have sent a batch because it did
   * not know of that member yet.
   */
  #isReadBy(member: MemberRef): boolean {
    return !this.#message.isBatch || this.#parts.port.readsBatches?.(member) === true;
  }

  /** Sends the message to a member without this layer, if it fits in a packet. Such members answer no requests. */
  #sendPlain(to: MemberRef): void {
    const { origin, data, isRequest, isPart, isBatch } = this.#message;
    if (isRequest || isPart) return;
    for (const [index, entry] of (isBatch ? entriesOf(data) : [data]).entries())
      if (entry.length <= PLAIN_BYTES_MAX)
        this.#parts.delivery.sendPlain?.(to, entryIdOf(this.id, index), origin, entry);
  }

  /** The ack timeout for the member `to`, ms. Without `to`, it is the timeout for a nearby member. */
  #waitMs(to?: MemberRef): number {
    return Math.max(this.#packetWaitMs(to), this.isLong ? this.#parts.timeouts.streamMs : 0);
  }

  /**
   * The ack timeout for a packet, ms. It is at least BELIEF x the timeout that the message's sender has measured,
   * because the sender may have noticed that the network is slow at the moment.
   */
  #packetWaitMs(to?: MemberRef): number {
    const { receivers, timeouts, queuedMs } = this.#parts;
    const waitMs = timeouts.packetMs(to !== undefined && this.#isFar(to));
    // A member that is known to be silent gets only the base timeout, so that a dead member cannot slow down a burst.
    if (to && receivers.find(to)?.staysSilent) return waitMs;
    return Math.max(waitMs + queuedMs(), Math.ceil(BELIEF * this.#message.waitMs));
  }

  /** True for a member of another zone. Its WAN link is slow, so a short timeout would retransmit too early. */
  #isFar(member: MemberRef): boolean {
    const { zones } = this.#parts.port;
    return zones !== undefined && zones.zoneOf(member) !== zones.own;
  }

  /** True for a member of a zone that no member of our zone reaches. */
  #isLost(member: MemberRef): boolean {
    const { zones } = this.#parts.port;
    return zones !== undefined && zones.lost.size > 0 && zones.lost.has(zones.zoneOf(member));
  }

  /** True when the message is sent over a stream. */
  get isLong(): boolean {
    return this.#message.data.length > PACKET_BYTES_MAX;
  }

  /** Returns a later deadline, computed once, if we have SEVERAL or more tasks and no answer yet. Otherwise 0. */
  #patientUntilMs(nowMs: number): number {
    if (this.#hasAnswers || this.#tasks.length < SEVERAL) return 0;
    this.#slowUntilMs ??= nowMs + SLOW_WAITS * this.#waitMs();
    return this.#slowUntilMs;
  }

  /** Notes a member's answer. Its round trip updates the timeouts for other members. */
  #noteAnswer(nowMs: number, task: Task, from: MemberRef, attempt: number): Asked {
    const asked = task.asked.find(({ member }) => member === from) as Asked;
    const sentMs = asked.sentMs[attempt - 1];
    const { receivers, timeouts } = this.#parts;
    if (sentMs !== undefined) timeouts.noteAnswer(from, sentMs, nowMs);
    if (sentMs !== undefined && this.isLong) timeouts.noteStream(nowMs - sentMs);
    else if (sentMs !== undefined) timeouts.notePacket(nowMs - sentMs, this.#isFar(from));
    if (sentMs !== undefined && !task.single && this.#message.isPart && this.bytes >= PART_BYTES)
      timeouts.noteHandOver(nowMs - sentMs);
    this.#hasAnswers = true;
    this.onAnswer?.();
    asked.hasOtherCopy ||= attempt === 0 && !asked.isWorking;
    receivers.find(from)?.onAnswer();
    return asked;
  }

  /**
   * Divides our interval of level `from` into intervals of the next level, and creates a task for each one that has
   * members and does not contain us. [first, last) are the indexes in `places` of our interval's members.
   */
  #siblingTasks(places: Places, from: number, first: number, last: number): Task[] {
    const tasks: Task[] = [];
    for (let index = first; index < last; ) {
      const interval = intervalAt(places.position(index), from + 1);
      const [, end] = rangeOf(places, interval);
      if (!isInside(interval, this.#position))
        tasks.push(newTask(interval, from, end - index === 1 ? places.member(index) : undefined));
      index = end;
    }
    return tasks;
  }

  #split(task: Task): Task[] {
    return task.single ? [task] : this.#singles(this.#parts.port.view.places, task.interval, task.from);
  }

  /** A task for each member of an interval, except ourselves. */
  #singles(places: Places, interval: Interval, from: number): Task[] {
    const [first, end] = rangeOf(places, interval);
    const tasks: Task[] = [];
    for (let i = first; i < end; i++) {
      const member = places.member(i);
      if (member !== this.#parts.port.self) tasks.push(newTask(interval, from, member));
    }
    return tasks;
  }

  /** Adds tasks. `isWrittenOff` means that their members were already reported as silent, and must not count again. */
  #add(nowMs: number, tasks: readonly Task[], isWrittenOff = false): void {
    for (const task of tasks) {
      this.#tasks.push(task);
      this.#unfinished++;
      task.isWrittenOff = isWrittenOff;
      if (!isWrittenOff) this.#dividedAt(task.from).open++;
      this.#plan(task, nowMs);
    }
    if (!isWrittenOff) for (const task of tasks) this.#writeOffIfLost(nowMs, task);
  }

  /**
   * Reports the members of an unreachable zone as silent at once, because waiting would only delay the report. So it
   * does for a part and a member without TCP, because the next parts wait for that report.
   */
  #writeOffIfLost(nowMs: number, task: Task): void {
    const { places } = this.#parts.port.view;
    const [first, end] = task.single ? [0, 1] : rangeOf(places, task.interval);
    const names: string[] = [];
    for (let i = first; i < end; i++) {
      const member = task.single ?? places.member(i);
      const takesNoParts = this.#message.isPart && this.#parts.receivers.of(member).stalledMs(nowMs) >= SILENT_MS;
      if (!takesNoParts && !this.#isLost(member)) return;
      if (names.length < NAMES_MAX) names.push(member.name);
    }
    if (names.length === 0) return;
    task.isWrittenOff = true;
    this.#report(task, silentTally(end - first, ...names));
  }

  #plan(task: Task, dueMs: number): void {
    task.dueMs = dueMs;
    this.dueMs = Math.min(this.dueMs, dueMs);
  }

  /**
   * Finds the task that a member's answer belongs to, even if another delegate has taken the task over. For a message
   * sent over a stream it also finds finished tasks, because a late answer is our only measure of how slow the link is.
   */
  #taskOf(from: MemberRef, level: number): Task | undefined {
    return this.#tasks.findLast(({ single, interval, asked, isDone }) => {
      const isMeant = level === ALONE ? single !== undefined : !single && interval.level === level;
      return (!isDone || this.isLong) && isMeant && asked.some(({ member }) => member === from);
    });
  }

  #finish(task: Task, tally: Tally): void {
    assert(!task.isDone, 'a task is finished once');
    task.isDone = true;
    this.#unfinished--;
    if (!task.isWrittenOff) this.#report(task, tally);
  }

  #report({ from }: Task, tally: Tally): void {
    const divided = this.#dividedAt(from);
    divided.open--;
    if (tally !== NOBODY) divided.sum = sumOf(divided.sum, tally, this.request);
    for (const asker of this.#askers) this.#answer(asker);
  }

  #dividedAt(level: number): { open: number; sum: Tally } {
    while (this.#divided.length <= level) this.#divided.push({ open: 0, sum: NOBODY });
    return this.#divided[level] as { open: number; sum: Tally };
  }

  #answer(asker: Asker): void {
    if (asker.isReported || !this.#isReady(asker.level)) return;
    asker.isReported = true;
    asker.report(this.#sum(asker.level));
  }

  #isReady(level: number): boolean {
    return this.#own !== undefined && this.#divided.every(({ open }, from) => from < level || open === 0);
  }

  /** Adds up our own result and all that others have reported. */
  #sum(level: number): Tally {
    let sum = this.#own ?? NOBODY;
    for (let from = level; from < this.#divided.length; from++)
      sum = sumOf(sum, this.#dividedAt(from).sum, this.request);
    return sum;
  }
}
