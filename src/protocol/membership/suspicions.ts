import { suspicionTimeoutMs } from '../base/math.ts';
import { RecentCount } from '../base/recent-count.ts';
import { LONG_AGO_MS, TIMER, type Timer } from '../base/timers.ts';
import type { DirectUpdates } from '../packets/direct-updates.ts';
import { areBothFast, type Context } from '../table/context.ts';
import { Suspicion } from '../table/suspicion.ts';
import type { AccusationChecks } from './accusation-checks.ts';
import type { Cause } from './cause.ts';
import type { MajorityPoll } from './majority-poll.ts';
import { allowanceMs } from './pauses.ts';

/**
 * How often we remind a suspect while a suspicion lasts. So it usually learns of the suspicion even when four
 * of five packets are lost.
 */
const REMINDERS = 5;

/** This part of `fastSuspicionMs` is doubt when others do not hear the member either. */
const DOUBT_SHARE = 0.6;

/** How long to go on asking before we suspect such a member. The suspicion is shorter by the same time. */
export function doubtMs(fastSuspicionMs: number): number {
  return Math.floor(DOUBT_SHARE * fastSuspicionMs);
}

/**
 * In the fast profile, a suspicion from another member lasts this many times as long as our own. The accuser
 * sends its dead declaration to everybody within some ms, and we may have missed the refutation. So our
 * longer timer matters only when the accuser itself is gone.
 */
const RECEIVED_SUSPICION_FACTOR = 2;

/**
 * A suspicion of others is checked after this part of its shortest duration. Most wrong ones are refuted
 * sooner.
 */
const CHECK_SHARE = 0.4;

/**
 * Under overload, a suspicion in a large cluster waits for its poll until it is this old, ms. Every member would
 * have to check an unconfirmed declaration, which adds to the overload and makes further polls fail.
 */
const POLL_WAIT_MS = 2000;

/**
 * Flap damping: for `lastsMs` after at least `returnsMin` failed members are back, a suspicion on the ring is longer by
 * `factor` times `fastSuspicionMs`. Members are busiest when a partition heals, and each false death adds to that load.
 */
const DAMPING = { returnsMin: 3, lastsMs: 10_000, factor: 3 } as const;

/** The running suspicions of an engine, with their timers. */
export class Suspicions {
  readonly #context: Context;
  readonly #direct: DirectUpdates;
  /** By slot. A slot has one exactly while its row has ROW_FLAG.suspicion. */
  readonly #running: (Suspicion | undefined)[] = [];
  readonly #checks: AccusationChecks;
  /** Of our suspicions on the ring, by slot. */
  readonly #polls = new Map<number, MajorityPoll>();
  readonly #returns = new RecentCount();
  #dampedUntilMs = LONG_AGO_MS;

  constructor(context: Context, direct: DirectUpdates, checks: AccusationChecks) {
    this.#checks = checks;
    this.#context = context;
    this.#direct = direct;
  }

  get #witnessedMs(): number {
    const { fastSuspicionMs } = this.#context.config;
    return fastSuspicionMs - doubtMs(fastSuspicionMs);
  }

  get(slot: number): Suspicion | undefined {
    return this.#running[slot];
  }

  /** A member that was declared dead has refuted that. */
  noteReturn(nowMs: number): void {
    this.#returns.note(nowMs);
    if (this.#returns.isMany(nowMs, this.#context.scope.memberCount, DAMPING.returnsMin))
      this.#dampedUntilMs = nowMs + DAMPING.lastsMs;
  }

  /** With `isWitnessed` only the suspect is notified, repeatedly. */
  start(nowMs: number, slot: number, accuser: string, isOwn: boolean, { isWitnessed, poll }: Cause): void {
    const { config, members, scope, stats, unverified, suspicionLog } = this.#context;
    const ownMs = isWitnessed ? this.#witnessedMs : config.fastSuspicionMs;
    const dampingMs = nowMs < this.#dampedUntilMs ? DAMPING.factor * config.fastSuspicionMs : 0;
    const extraMs = allowanceMs(this.#context, slot) + dampingMs;
    const n = scope.memberCount;
    let fixedMs =
      areBothFast(this.#context, slot) && scope.isNear(slot)
        ? (accuser === config.name ? ownMs : RECEIVED_SUSPICION_FACTOR * ownMs) + extraMs
        : undefined;
    // Nobody else will confirm that an invented member does not answer: there are too many of them.
    if (unverified.isLikelyFake(slot)) fixedMs = suspicionTimeoutMs(config.suspicionMult, n, config.probeIntervalMs);
    const suspicion = new Suspicion(nowMs, accuser, n, config, fixedMs);
    suspicion.isOwn = isOwn;
    this.#running[slot] = suspicion;
    this.#schedule(slot, suspicion);
    suspicionLog.began(slot, suspicion);
    stats.suspicionsStarted++;
    suspicion.isChecked = isOwn;
    if (isWitnessed) this.#checks.noteSilence(nowMs);
    if (poll) this.#polls.set(slot, poll);
    if (isWitnessed) this.#remind(nowMs, slot, suspicion);
    else if (members.ext(slot) !== 0 && (!isOwn || suspicion.wanted > 0))
      this.#checkIn(nowMs, isOwn ? suspicion.minMs : CHECK_SHARE * suspicion.minMs, slot, suspicion);
  }

  /** The poll that runs during our suspicion of this member. */
  poll(slot: number): MajorityPoll | undefined {
    return this.#polls.get(slot);
  }

  /**
   * Another member suspects the suspect too. Returns true when this counts, so that it should be passed on.
   */
  confirm(nowMs: number, slot: number, accuser: string): boolean {
    const { stats, suspicionLog, timers } = this.#context;
    const suspicion = this.#running[slot];
    if (!suspicion?.confirm(nowMs, accuser)) return false;
    suspicionLog.confirmed(nowMs, accuser, suspicion);
    stats.suspicionsConfirmed++;
    timers.cancel(suspicion.token);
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
  remind(nowMs: number, timer: Timer): void {
    const suspicion = this.#running[timer.subject];
    if (suspicion?.remindToken !== timer.token) return;
    suspicion.wasLate ||= this.#isLate(nowMs - timer.dueMs);
    if (suspicion.isOwn && suspicion.wanted === 0) this.#remind(nowMs, timer.subject, suspicion);
    else {
      this.#check(nowMs, timer.subject, suspicion);
      // A suspicion that nobody confirms lasts long enough for the suspect to return unnoticed.
      this.#checkIn(nowMs, suspicion.minMs, timer.subject, suspicion);
    }
  }

  #checkIn(nowMs: number, delayMs: number, slot: number, suspicion: Suspicion): void {
    suspicion.remindToken = this.#context.timers.schedule(nowMs + Math.max(1, Math.ceil(delayMs)), TIMER.remind, slot);
  }

  /** The timer of a suspicion fired (protocol §9.6). Returns true when the member is to be declared dead. */
  isOver(nowMs: number, slot: number, token: number, lateMs: number, graceMs: number): boolean {
    const { config, stats } = this.#context;
    const suspicion = this.#running[slot];
    if (suspicion === undefined || suspicion.token !== token) return false;
    // After a pause of this process, timers are due while refutations and the acks of the poll are still unread.
    // So wait a little and read first (protocol §12.3).
    const poll = this.#polls.get(slot);
    const isLate = this.#isLate(lateMs);
    const readsFirst = !suspicion.isPostponed && (lateMs > graceMs || (isLate && poll?.isWon === false));
    const isOverloaded = isLate || suspicion.wasLate || suspicion.isPostponed || poll?.hasAnswers === false;
    const awaitsPoll = poll?.isUndecided && isOverloaded && nowMs - suspicion.startMs < POLL_WAIT_MS;
    const waitMs = Math.max(readsFirst ? graceMs : awaitsPoll ? config.ringTimeoutMs >> 1 : 0, poll?.vetoMs ?? 0);
    if (readsFirst || awaitsPoll || waitMs > 0) {
      suspicion.postpone(nowMs + waitMs);
      this.#schedule(slot, suspicion);
      stats.verdictsDeferred++;
      return false;
    }
    // A member of memberlist is treated as memberlist treats it.
    if (!suspicion.isChecked && this.#context.members.ext(slot) !== 0) {
      this.#check(nowMs, slot, suspicion);
      suspicion.postpone(nowMs + 2 * this.#checks.durationMs(slot));
      this.#schedule(slot, suspicion);
      return false;
    }
    stats.suspicionsExpired++;
    return true;
  }

  #isLate(lateMs: number): boolean {
    return lateMs > this.#context.config.ringTimeoutMs >> 2;
  }

  #check(nowMs: number, slot: number, suspicion: Suspicion): void {
    this.#checks.add(slot, this.#context.members.incarnation(slot), () => {
      suspicion.isChecked = true;
    });
    this.#checks.start(nowMs);
  }

  #schedule(slot: number, suspicion: Suspicion): void {
    const { timers } = this.#context;
    if (suspicion.isOwn) timers.urge(suspicion.deadlineMs);
    suspicion.token = timers.schedule(suspicion.deadlineMs, TIMER.suspicion, slot);
  }

  #remind(nowMs: number, slot: number, suspicion: Suspicion): void {
    const { members, self, timers } = this.#context;
    this.#direct.sendSuspect(slot, members.incarnation(slot), self.name);
    // Each attempt of the poll needs the time of two reminders.
    if (suspicion.reminders++ % 2 === 0) this.#polls.get(slot)?.send();
    suspicion.remindToken = timers.schedule(nowMs + Math.ceil(this.#witnessedMs / REMINDERS), TIMER.remind, slot);
  }
}
