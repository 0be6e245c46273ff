import { assert } from '../../util/assert.ts';
import type { EventOf } from '../../util/state-machine.ts';
import { EVIDENCE, MESSAGE, STATUS } from '../../wire/constants.ts';
import { suspicionTimeoutMs } from '../base/math.ts';
import { RecentCount } from '../base/recent-count.ts';
import { LONG_AGO_MS, TIMER, type Timer } from '../base/timers.ts';
import { causeOf } from '../membership/cause.ts';
import type { SuspicionTimers } from '../membership/detector-port.ts';
import type { Membership } from '../membership/membership.ts';
import type { DirectUpdates } from '../packets/direct-updates.ts';
import type { Context } from '../table/context.ts';
import { Suspicion } from '../table/suspicion.ts';
import type { AccusationChecks } from './accusation-checks.ts';
import type { Investigations, RunningSuspicion } from './investigations.ts';
import type { MajorityPoll, MajorityPolls } from './majority-poll.ts';
import type { Ping } from './ping.ts';
import { allowanceMs, announcedPauseMs, policyOf } from './policies.ts';
import { DAMPED_MS, dampedMs, firstCheckMs, isLateOnRing, pollWaitMs, reminderMs, voteLookMs } from './timing.ts';
import { SUSPICION } from './transitions.ts';

/**
 * The minimum number of members that must have recently refuted their death for flap damping to begin. Flap damping
 * makes suspicions last longer for a while, which is needed when a partition heals.
 */
const RETURNS_MIN = 3;

/** Runs the suspicions of an engine through the stages of SUSPICION (protocol §12). */
export class Suspicions implements SuspicionTimers {
  /** The time of the last sign that we were cut off: a silence that was no failure, or an accusation against us. */
  cutOffMs = LONG_AGO_MS;
  /** The latest accusation is kept apart. It does not excuse its own sender, since a deaf member accuses everybody. */
  #accused = { byName: '', atMs: LONG_AGO_MS };
  readonly #context: Context;
  readonly #investigations: Investigations;
  readonly #membership: Membership;
  readonly #direct: DirectUpdates;
  readonly #checks: AccusationChecks;
  readonly #polls: MajorityPolls;
  /**
   * Passes the probe's results from accuse() to start(). They cannot be arguments, because accuse() reaches start() only
   * indirectly, through the change that it makes to the member table.
   */
  #next: { readonly poll: MajorityPoll | undefined; readonly waitedMs: number } | undefined;
  readonly #returns = new RecentCount();
  #dampedUntilMs = LONG_AGO_MS;

  constructor(
    context: Context,
    investigations: Investigations,
    membership: Membership,
    direct: DirectUpdates,
    checks: AccusationChecks,
    polls: MajorityPolls,
  ) {
    this.#context = context;
    this.#investigations = investigations;
    this.#membership = membership;
    this.#direct = direct;
    this.#checks = checks;
    this.#polls = polls;
  }

  get(slot: number): Suspicion | undefined {
    return this.#running(slot)?.suspicion;
  }

  isWon(slot: number): boolean {
    return this.#running(slot)?.poll?.isWon === true;
  }

  /**
   * Suspects a living member of the ring whose probe has failed. The suspicion takes over the probe's majority poll, or
   * starts a new one. `waitedMs` is the part of the member's allowance that the probe has used.
   */
  accuse(
    nowMs: number,
    { slot, incarnation }: Ping,
    isCorroborated: boolean,
    poll: MajorityPoll | undefined,
    waitedMs: number,
  ): void {
    if (!isCorroborated) this.#direct.sendSuspect(slot, incarnation, this.#context.self.name);
    this.#next = { poll: poll ?? this.#startPoll(nowMs, slot), waitedMs };
    this.#membership.accuse(nowMs, slot, MESSAGE.suspect, incarnation, causeOf({ isCorroborated }));
    assert(this.#next === undefined, 'accusing a living member at its incarnation starts a suspicion');
  }

  onRefutation(nowMs: number, prevStatus: number): void {
    this.#checks.answerMs = nowMs;
    if (prevStatus !== STATUS.alive) this.cutOffMs = nowMs;
    if (prevStatus !== STATUS.dead) return;
    this.#returns.note(nowMs);
    if (this.#returns.isMany(nowMs, this.#context.scope.memberCount, RETURNS_MIN))
      this.#dampedUntilMs = nowMs + DAMPED_MS;
  }

  /** Checks all suspects again. We may have been cut off ourselves, so they get another chance to refute. */
  checkAll(nowMs: number, accuser: string): void {
    if (accuser !== this.#accused.byName) this.cutOffMs = Math.max(this.cutOffMs, this.#accused.atMs);
    this.#accused = { byName: accuser, atMs: nowMs };
    for (const running of this.#investigations.all('suspicion')) this.#check(nowMs, running);
  }

  start(nowMs: number, slot: number, accuser: string, isOwn: boolean, isCorroborated: boolean): void {
    const { config, members, scope, stats, unverified, suspicionLog } = this.#context;
    const extraMs =
      Math.max(0, allowanceMs(this.#context, slot) - (this.#next?.waitedMs ?? 0)) +
      (nowMs < this.#dampedUntilMs ? dampedMs(config) : 0);
    const n = scope.memberCount;
    // If the member is probably spoofed (see UnverifiedMembers), use a fixed duration that does not depend on
    // confirmations. Spoofing creates so many suspects that nobody would confirm this suspicion, and it would last for
    // the maximum time.
    const fixedMs = unverified.isLikelySpoofed(slot)
      ? suspicionTimeoutMs(config.suspicionMult, n, config.probeIntervalMs)
      : policyOf(this.#context, slot).suspicionMs(config, accuser === config.name, isCorroborated, extraMs);
    const suspicion = new Suspicion(nowMs, accuser, n, config, fixedMs);
    suspicion.isOwn = isOwn;
    const running: RunningSuspicion = { slot, suspicion, stage: 'unverified', poll: this.#next?.poll };
    this.#next = undefined;
    if (isOwn) take(running, 'silence');
    this.#investigations.add('suspicion', running);
    this.#scheduleEnd(running);
    suspicionLog.began(slot, suspicion);
    stats.suspicionsStarted++;
    if (isCorroborated) {
      this.#checks.silenceMs = nowMs;
      this.#remind(nowMs, running);
    } else if (members.ext(slot) !== 0 && (!isOwn || suspicion.wanted > 0))
      this.#stepIn(nowMs, isOwn ? suspicion.minMs : firstCheckMs(suspicion.minMs), running);
  }

  confirm(nowMs: number, slot: number, accuser: string): boolean {
    const running = this.#running(slot);
    if (!running?.suspicion.confirm(nowMs, accuser)) return false;
    this.#context.suspicionLog.confirmed(nowMs, accuser, running.suspicion);
    this.#context.stats.suspicionsConfirmed++;
    this.#scheduleEnd(running);
    return true;
  }

  end(slot: number): Suspicion | undefined {
    const running = this.#running(slot);
    if (running === undefined) return undefined;
    if (running.stage !== 'dead') take(running, 'update');
    this.#context.timers.cancel(running.suspicion.token);
    this.#context.timers.cancel(running.suspicion.remindToken);
    this.#investigations.remove('suspicion', running);
    running.poll?.close();
    return running.suspicion;
  }

  /**
   * Handles a suspicion's periodic timer. If the suspicion is ours and needs no confirmations, reminds the suspect of
   * it. Otherwise checks whether the suspect answers us.
   */
  onStep(nowMs: number, { subject: slot, token, dueMs }: Timer): void {
    const running = this.#running(slot);
    if (running?.suspicion.remindToken !== token) return;
    const { suspicion } = running;
    suspicion.wasLate ||= isLateOnRing(this.#context.config, nowMs - dueMs);
    if (suspicion.isOwn && suspicion.wanted === 0) this.#remind(nowMs, running);
    else {
      this.#check(nowMs, running);
      // Schedule another check. A suspicion that nobody confirms lasts a long time, and the suspect may become
      // reachable again during it.
      this.#stepIn(nowMs, suspicion.minMs, running);
    }
  }

  /** Called when a suspicion expires (protocol §9.6). */
  onEnd(nowMs: number, { subject: slot, token, dueMs }: Timer): void {
    const { config, members, self, stats } = this.#context;
    const running = this.#running(slot);
    if (running?.suspicion.token !== token) return;
    const { poll } = running;
    const deferralMs = this.#deferralMs(nowMs, nowMs - dueMs, running);
    if (poll?.ackedBy !== undefined) {
      take(running, 'indirect ack');
      // An indirect prober (`ackedBy`) has reached the suspect, so send the suspicion to that prober. It passes the
      // suspicion on to the suspect, which refutes it. We then get the refutation in the prober's answer to a new poll.
      this.#direct.sendSuspect(slot, members.incarnation(slot), self.name, poll.ackedBy);
      poll.close();
      running.poll = this.#startPoll(nowMs, slot);
      stats.verdictsDeferred++;
      this.#postpone(running, nowMs + config.fastSuspicionMs);
    } else if (deferralMs > 0) {
      take(running, 'deferral');
      stats.verdictsDeferred++;
      this.#postpone(running, nowMs + deferralMs);
    } else {
      take(running, running.stage === 'unverified' && members.ext(slot) === 0 ? 'plain timeout' : 'timeout');
      if (running.stage === 'dead') this.#declareDead(nowMs, running);
      else {
        this.#check(nowMs, running);
        this.#postpone(running, nowMs + 2 * this.#checks.durationMs(slot));
      }
    }
  }

  #running(slot: number): RunningSuspicion | undefined {
    return this.#investigations.get('suspicion', slot);
  }

  #declareDead(nowMs: number, { slot, poll }: RunningSuspicion): void {
    const { members, stats } = this.#context;
    stats.suspicionsExpired++;
    const evidence = poll?.isWon ? EVIDENCE.confirmed : 0;
    this.#membership.accuse(nowMs, slot, MESSAGE.dead, members.incarnation(slot), causeOf({ evidence }));
    // If the poll got no majority, many members have failed. They probably include the members that normally forward
    // this dead declaration (SliceLeaders). So also send it directly to the probers that answered, which are alive.
    if (evidence === 0) poll?.announce();
  }

  /** Returns by how many ms a suspicion is extended after its timer has fired (protocol §12.3). */
  #deferralMs(nowMs: number, lateMs: number, running: RunningSuspicion): number {
    const { config, members } = this.#context;
    let waitMs = 0;
    if (this.#mayHaveUnread(lateMs, running)) waitMs = config.probeTimeoutMs;
    else if (this.#awaitsVotes(nowMs, lateMs, running)) waitMs = voteLookMs(config, nowMs - running.suspicion.startMs);
    // The time for which we were cut off does not count towards the pauses that the suspect has announced. That time ends
    // with the suspicion's normal duration at the latest, or further signs could defer the suspicion for ever.
    const { byName, atMs } = this.#accused;
    const cutOffMs = byName === members.name(running.slot) ? this.cutOffMs : Math.max(this.cutOffMs, atMs);
    const sinceMs = Math.min(cutOffMs, running.suspicion.startMs + config.fastSuspicionMs);
    const pauseMs = sinceMs + announcedPauseMs(this.#context, running.slot) - nowMs;
    return Math.max(waitMs, pauseMs, running.poll?.indirectAckMs ?? 0);
  }

  /**
   * True when the suspicion should be deferred, because a refutation may be waiting unread in the socket. That can
   * happen after a pause of this process, when timers fire before the socket is read. A suspicion is deferred only once
   * for this reason. Without a majority it also waits as long as a check would, while a partition heals.
   */
  #mayHaveUnread(lateMs: number, { suspicion, poll }: RunningSuspicion): boolean {
    const { config } = this.#context;
    if (this.#checks.isSwamped && !poll?.isWon) return true;
    if (suspicion.isPostponed) return false;
    // Defer if the timer was more than `probeTimeoutMs` late. If it was only slightly late, defer only when the poll
    // has no majority yet. An undecided poll is excluded, because #awaitsVotes() handles that case.
    const lacksVotes = poll?.isWon === false && !poll.isUndecided;
    return lateMs > config.probeTimeoutMs || (lacksVotes && isLateOnRing(config, lateMs));
  }

  /**
   * True when the suspicion should wait for more votes in its majority poll, because overload is delaying them. Without
   * the majority our dead declaration would be unconfirmed, and every member would have to check it.
   */
  #awaitsVotes(nowMs: number, lateMs: number, { suspicion, poll }: RunningSuspicion): boolean {
    if (!poll?.isUndecided) return false;
    const isOverloaded =
      this.#context.timers.isOverloaded ||
      isLateOnRing(this.#context.config, lateMs) ||
      suspicion.wasLate ||
      suspicion.isPostponed ||
      poll.isLate;
    return isOverloaded && nowMs - Math.max(suspicion.startMs, poll.answeredMs) < pollWaitMs(lateMs);
  }

  #startPoll(nowMs: number, slot: number): MajorityPoll | undefined {
    const poll = this.#polls.open(nowMs, slot);
    poll?.send();
    return poll;
  }

  #check(nowMs: number, running: RunningSuspicion): void {
    const verify = (): undefined => {
      if (running.stage === 'unverified') take(running, 'silence');
    };
    this.#checks.add(running.slot, this.#context.members.incarnation(running.slot), verify, 'suspect');
    this.#checks.start(nowMs);
  }

  #remind(nowMs: number, running: RunningSuspicion): void {
    const { config, members, self } = this.#context;
    this.#direct.sendSuspect(running.slot, members.incarnation(running.slot), self.name);
    // Poll at every second reminder, because each attempt of the poll takes two reminder intervals.
    if (running.suspicion.reminders++ % 2 === 0) running.poll?.send();
    const isSettled = running.poll?.isAccusedPaused && running.poll.isWon;
    const delayMs = isSettled ? config.probeTimeoutMs : reminderMs(config, running.suspicion.reminders);
    this.#stepIn(nowMs, delayMs, running);
  }

  #stepIn(nowMs: number, delayMs: number, running: RunningSuspicion): void {
    const dueMs = nowMs + Math.max(1, Math.ceil(delayMs));
    running.suspicion.remindToken = this.#context.timers.schedule(dueMs, TIMER.remind, running.slot);
  }

  #postpone(running: RunningSuspicion, untilMs: number): void {
    running.suspicion.postpone(untilMs);
    this.#scheduleEnd(running);
  }

  #scheduleEnd(running: RunningSuspicion): void {
    const { timers } = this.#context;
    const { deadlineMs, isOwn } = running.suspicion;
    timers.cancel(running.suspicion.token);
    if (isOwn) timers.prioritize(deadlineMs);
    running.suspicion.token = timers.schedule(deadlineMs, TIMER.suspicion, running.slot);
  }
}

function take(running: RunningSuspicion, event: EventOf<typeof SUSPICION>): void {
  running.stage = SUSPICION.transition(running.stage, event);
  running.suspicion.isChecked ||= running.stage === 'verified';
}
