import { EVIDENCE, MESSAGE } from '../../wire/constants.ts';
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
import type { MajorityPoll, MajorityPolls } from './majority-poll.ts';
import type { Ping } from './ping.ts';
import { allowanceMs, policyOf } from './policies.ts';
import { DAMPED_MS, dampedMs, firstCheckMs, isLateOnRing, POLL_WAIT_MS, reminderMs } from './timing.ts';

/** Flap damping begins when at least this many failed members are back. */
const RETURNS_MIN = 3;

/** The running suspicions of an engine, with their timers (protocol §12). */
export class Suspicions implements SuspicionTimers {
  readonly #context: Context;
  readonly #membership: Membership;
  readonly #direct: DirectUpdates;
  readonly #checks: AccusationChecks;
  readonly #pollster: MajorityPolls;
  /** By slot. A slot has one exactly while its row has ROW_FLAG.suspicion. */
  readonly #running: (Suspicion | undefined)[] = [];
  /** Of our suspicions on the ring, by slot. */
  readonly #polls = new Map<number, MajorityPoll>();
  readonly #returns = new RecentCount();
  #dampedUntilMs = LONG_AGO_MS;

  constructor(
    context: Context,
    membership: Membership,
    direct: DirectUpdates,
    checks: AccusationChecks,
    polls: MajorityPolls,
  ) {
    this.#pollster = polls;
    this.#context = context;
    this.#membership = membership;
    this.#direct = direct;
    this.#checks = checks;
  }

  get(slot: number): Suspicion | undefined {
    return this.#running[slot];
  }

  isWon(slot: number): boolean {
    return this.#polls.get(slot)?.isWon === true;
  }

  /** The probe of a member of the ring has failed. The suspicion takes over its poll, or starts one. */
  accuse(nowMs: number, { slot, incarnation }: Ping, isWitnessed: boolean, poll: MajorityPoll | undefined): void {
    if (!isWitnessed) this.#direct.sendSuspect(slot, incarnation, this.#context.self.name);
    if (poll) this.#polls.set(slot, poll);
    else this.#startPoll(nowMs, slot);
    this.#membership.accuse(nowMs, slot, MESSAGE.suspect, incarnation, causeOf({ isWitnessed }));
  }

  onRefutation(nowMs: number, wasDead: boolean): void {
    this.#checks.answerMs = nowMs;
    if (!wasDead) return;
    this.#returns.note(nowMs);
    if (this.#returns.isMany(nowMs, this.#context.scope.memberCount, RETURNS_MIN))
      this.#dampedUntilMs = nowMs + DAMPED_MS;
  }

  /** We may have been cut off ourselves, so the suspects get another chance to refute. */
  checkAll(nowMs: number): void {
    for (const [slot, suspicion] of this.#running.entries()) if (suspicion) this.#check(nowMs, slot, suspicion);
  }

  start(nowMs: number, slot: number, accuser: string, isOwn: boolean, isWitnessed: boolean): void {
    const { config, members, scope, stats, unverified, suspicionLog } = this.#context;
    const extraMs = allowanceMs(this.#context, slot) + (nowMs < this.#dampedUntilMs ? dampedMs(config) : 0);
    const n = scope.memberCount;
    // Nobody else will confirm that an invented member does not answer: there are too many of them.
    const fixedMs = unverified.isLikelyFake(slot)
      ? suspicionTimeoutMs(config.suspicionMult, n, config.probeIntervalMs)
      : policyOf(this.#context, slot).suspicionMs(config, accuser === config.name, isWitnessed, extraMs);
    const suspicion = new Suspicion(nowMs, accuser, n, config, fixedMs);
    suspicion.isOwn = isOwn;
    suspicion.isChecked = isOwn;
    this.#running[slot] = suspicion;
    this.#schedule(slot, suspicion);
    suspicionLog.began(slot, suspicion);
    stats.suspicionsStarted++;
    if (isWitnessed) {
      this.#checks.silenceMs = nowMs;
      this.#remind(nowMs, slot, suspicion);
    } else if (members.ext(slot) !== 0 && (!isOwn || suspicion.wanted > 0))
      this.#stepIn(nowMs, isOwn ? suspicion.minMs : firstCheckMs(suspicion.minMs), slot, suspicion);
  }

  confirm(nowMs: number, slot: number, accuser: string): boolean {
    const suspicion = this.#running[slot];
    if (!suspicion?.confirm(nowMs, accuser)) return false;
    this.#context.suspicionLog.confirmed(nowMs, accuser, suspicion);
    this.#context.stats.suspicionsConfirmed++;
    this.#schedule(slot, suspicion);
    return true;
  }

  end(slot: number): Suspicion | undefined {
    const suspicion = this.#running[slot];
    if (suspicion === undefined) return undefined;
    this.#context.timers.cancel(suspicion.token);
    this.#context.timers.cancel(suspicion.remindToken);
    this.#running[slot] = undefined;
    this.#polls.get(slot)?.close();
    this.#polls.delete(slot);
    return suspicion;
  }

  /** Repeats a witnessed suspicion to the suspect, or checks any other. */
  onStep(nowMs: number, { subject: slot, token, dueMs }: Timer): void {
    const suspicion = this.#running[slot];
    if (suspicion?.remindToken !== token) return;
    suspicion.wasLate ||= isLateOnRing(this.#context.config, nowMs - dueMs);
    if (suspicion.isOwn && suspicion.wanted === 0) this.#remind(nowMs, slot, suspicion);
    else {
      this.#check(nowMs, slot, suspicion);
      // A suspicion that nobody confirms lasts long enough for the suspect to return unnoticed.
      this.#stepIn(nowMs, suspicion.minMs, slot, suspicion);
    }
  }

  /** The time of a suspicion is over (protocol §9.6). */
  onEnd(nowMs: number, { subject: slot, token, dueMs }: Timer): void {
    const { config, members, self, stats } = this.#context;
    const suspicion = this.#running[slot];
    if (suspicion?.token !== token) return;
    const poll = this.#polls.get(slot);
    let waitMs = this.#deferralMs(nowMs, nowMs - dueMs, suspicion, poll);
    if (poll?.witness !== undefined) {
      // Only the suspect can end this. The witness passes the suspicion on, and answers the next with the refutation.
      this.#direct.sendSuspect(slot, members.incarnation(slot), self.name, poll.witness);
      poll.close();
      this.#startPoll(nowMs, slot);
      waitMs = config.fastSuspicionMs;
    }
    if (waitMs > 0) stats.verdictsDeferred++;
    // A member of memberlist is treated as memberlist treats it.
    else if (!suspicion.isChecked && members.ext(slot) !== 0) {
      this.#check(nowMs, slot, suspicion);
      waitMs = 2 * this.#checks.durationMs(slot);
    }
    if (waitMs > 0) {
      suspicion.postpone(nowMs + waitMs);
      this.#schedule(slot, suspicion);
      return;
    }
    stats.suspicionsExpired++;
    const evidence = poll?.isWon ? EVIDENCE.confirmed : 0;
    this.#membership.accuse(nowMs, slot, MESSAGE.dead, members.incarnation(slot), causeOf({ evidence }));
    // A lost poll suggests that many leaders have failed too. The witnesses are known to be alive.
    if (evidence === 0) poll?.announce();
  }

  /** After a pause of this process, timers are due while refutations and votes are still unread (protocol §12.3). */
  #deferralMs(nowMs: number, lateMs: number, suspicion: Suspicion, poll: MajorityPoll | undefined): number {
    const { config } = this.#context;
    const isLate = isLateOnRing(config, lateMs);
    const readsFirst =
      !suspicion.isPostponed &&
      (lateMs > config.probeTimeoutMs || (isLate && poll?.isWon === false && !poll.isUndecided));
    const isOverloaded = isLate || suspicion.wasLate || suspicion.isPostponed || poll?.isLate;
    const awaitsPoll =
      poll?.isUndecided && isOverloaded && nowMs - Math.max(suspicion.startMs, poll.answeredMs) < POLL_WAIT_MS;
    const waitMs = readsFirst ? config.probeTimeoutMs : awaitsPoll ? Math.max(1, config.ringTimeoutMs >> 1) : 0;
    return Math.max(waitMs, poll?.vetoMs ?? 0);
  }

  #startPoll(nowMs: number, slot: number): void {
    const poll = this.#pollster.open(nowMs, slot);
    if (poll) this.#polls.set(slot, poll);
    else this.#polls.delete(slot);
    poll?.send();
  }

  #check(nowMs: number, slot: number, suspicion: Suspicion): void {
    this.#checks.add(slot, this.#context.members.incarnation(slot), () => {
      suspicion.isChecked = true;
    });
    this.#checks.start(nowMs);
  }

  #remind(nowMs: number, slot: number, suspicion: Suspicion): void {
    const { config, members, self } = this.#context;
    this.#direct.sendSuspect(slot, members.incarnation(slot), self.name);
    // Each attempt of the poll needs the time of two reminders.
    if (suspicion.reminders++ % 2 === 0) this.#polls.get(slot)?.send();
    this.#stepIn(nowMs, reminderMs(config), slot, suspicion);
  }

  #stepIn(nowMs: number, delayMs: number, slot: number, suspicion: Suspicion): void {
    suspicion.remindToken = this.#context.timers.schedule(nowMs + Math.max(1, Math.ceil(delayMs)), TIMER.remind, slot);
  }

  #schedule(slot: number, suspicion: Suspicion): void {
    const { timers } = this.#context;
    timers.cancel(suspicion.token);
    if (suspicion.isOwn) timers.urge(suspicion.deadlineMs);
    suspicion.token = timers.schedule(suspicion.deadlineMs, TIMER.suspicion, slot);
  }
}
