import { Fifo } from '../../util/fifo.ts';
import { STATUS } from '../../wire/constants.ts';
import { LONG_AGO_MS, TIMER } from '../base/timers.ts';
import type { Context } from '../table/context.ts';
import type { Accusation, Investigations } from './investigations.ts';
import type { MajorityPoll, MajorityPolls } from './majority-poll.ts';
import { Ping, type PingPort } from './ping.ts';
import { allowanceMs, policyOf, SWIM } from './policies.ts';
import { isLateOnRing } from './timing.ts';
import { CHECK, type EventOf } from './transitions.ts';

/**
 * The maximum number of concurrent checks. A check often pings a host that is down, and packets to such a host stay in
 * the socket's send buffer. Too many checks would fill that buffer.
 */
export const ACCUSATION_CHECKS_MAX = 64;
/**
 * The maximum number of accusations that wait for their check. Further ones are dropped, and come again with a state
 * exchange.
 */
export const ACCUSATIONS_MAX = 16_384;
const ROUNDS = 3;
const PINGS_PER_ROUND = 3;

/** The kind of an accusation. 'credible' is a dead message that a living member has sent. */
export type AccusationKind = 'suspect' | 'dead' | 'credible';

interface Check {
  readonly accusations: readonly Accusation[];
  readonly poll: MajorityPoll | undefined;
  readonly pings: Ping[];
  readonly startMs: number;
  round: number;
  token: number;
}

/**
 * Checks accusations by pinging the accused members. Each ping carries the accusation, so that the member can refute it
 * (protocol §12.4). When several accusations arrive together, only a sample of the accused is pinged, so a mass failure
 * costs a few pings per packet. If one of these accusations proves wrong, each of the others gets its own check.
 */
export class AccusationChecks {
  /** `silenceMs`: when an accused member last failed to answer. `answerMs`: when an accusation last proved wrong. */
  silenceMs = LONG_AGO_MS;
  answerMs = LONG_AGO_MS;
  readonly #context: Context;
  readonly #port: PingPort;
  readonly #investigations: Investigations;
  readonly #polls: MajorityPolls;
  readonly #waiting = new Fifo<readonly Accusation[]>();
  readonly #running = new Map<number, Check>();
  #added: Accusation[] = [];
  #lastId = 0;

  constructor(port: PingPort, investigations: Investigations, polls: MajorityPolls) {
    this.#investigations = investigations;
    this.#context = port.context;
    this.#port = port;
    this.#polls = polls;
  }

  get isIdle(): boolean {
    return this.#investigations.count('check') === 0;
  }

  /** How long a member has to answer, ms. */
  durationMs(slot: number, isCredible = false): number {
    const { config, farthest, scope, timers } = this.#context;
    const policy = scope.has(slot) ? policyOf(this.#context, slot) : SWIM;
    const sinceSilenceMs = timers.nowMs - this.silenceMs;
    const sinceAnswerMs = timers.nowMs - this.answerMs;
    const checkMs = policy.checkMs(config, sinceAnswerMs, sinceSilenceMs, isCredible);
    const extraMs = allowanceMs(this.#context, slot);
    // `extraMs` has two parts: the member's round trip, and the process pauses that it has announced. In a mass failure
    // (another accused member has just failed to answer), add only the round trip. The accuser has already waited for
    // the pauses, and otherwise every member that forwards the declaration would wait for them again.
    // When accusations also prove wrong, a partition may have healed, and the accuser has waited while it was cut off.
    const isMassFailure = isCredible && sinceSilenceMs < extraMs && sinceAnswerMs >= extraMs;
    return checkMs + (isMassFailure ? farthest.allowanceMs(slot) : extraMs);
  }

  /**
   * Queues an accusation for a check. Call start() after adding all accusations that arrived together.
   *
   * Dead declarations that arrive together are checked by pinging a sample, but each suspicion gets its own check.
   * Nobody has confirmed a suspicion, so the silence of other accused members is no evidence for it.
   */
  add(slot: number, incarnation: number, onSilence: Accusation['onSilence'], kind: AccusationKind = 'dead'): void {
    const isCredible = kind === 'credible';
    const { members, stats } = this.#context;
    const investigations = this.#investigations;
    const known = investigations.get('check', slot);
    if (known !== undefined && this.#stands(known)) {
      known.onSilence = onSilence ?? known.onSilence;
      known.isCredible ||= isCredible;
    } else if (Math.max(investigations.count('check'), this.#waiting.size) >= ACCUSATIONS_MAX)
      stats.accusationsRefused++;
    else {
      const generation = members.generation(slot);
      const accusation: Accusation = { slot, generation, incarnation, stage: 'queued', isCredible, onSilence };
      if (known !== undefined) investigations.remove('check', known);
      investigations.add('check', accusation);
      if (kind === 'suspect') this.#waiting.push([accusation]);
      else this.#added.push(accusation);
      stats.accusationsChecked++;
    }
  }

  start(nowMs: number): void {
    if (this.#added.length > 0) {
      this.#waiting.push(this.#added);
      this.#added = [];
    }
    this.#startWaiting(nowMs);
  }

  onTimer(nowMs: number, id: number, lateMs: number): void {
    const check = this.#running.get(id) as Check;
    const { members } = this.#context;
    // An indirect ack or a refutation disproves the accusation just as a direct ack does. A refutation may also come
    // from an accused member outside the sample.
    const hasIndirectAck = check.poll?.ackedBy !== undefined;
    const refuted = check.accusations.find(
      ({ slot, incarnation }) => hasIndirectAck || members.incarnation(slot) > incarnation,
    );
    if (refuted !== undefined) {
      this.#onAck(nowMs, id, refuted);
      return;
    }
    // If our timer was late, acks may still be unread, or their senders may be as busy as we are.
    const isLate = check.round === ROUNDS && isLateOnRing(this.#context.config, lateMs);
    // A check takes longer when another accusation has proved wrong since it began.
    const isExtended = this.answerMs >= check.startMs && nowMs < check.startMs + this.#durationOf(check);
    if (check.round < ROUNDS || isLate || isExtended || check.poll?.indirectAckMs) {
      this.#nextRound(nowMs, id, check, lateMs);
      return;
    }
    this.#end(id, check);
    for (const accusation of check.accusations) {
      const stands = this.#stands(accusation);
      this.#take(accusation, stands ? 'silence' : 'outdated');
      if (!stands) continue;
      this.silenceMs = nowMs;
      accusation.onSilence?.(nowMs, check.poll?.isWon === true);
    }
    this.#startWaiting(nowMs);
  }

  #startWaiting(nowMs: number): void {
    while (this.#running.size < ACCUSATION_CHECKS_MAX && this.#waiting.size > 0) {
      const accusations: Accusation[] = [];
      for (const accusation of this.#waiting.shift() as readonly Accusation[]) {
        const stands = this.#stands(accusation);
        this.#take(accusation, stands ? 'free place' : 'outdated');
        // Only the first accusations of the list are pinged. Insert at a random position, so that they are a random
        // sample.
        if (stands) accusations.splice(this.#context.prng.below(accusations.length + 1), 0, accusation);
      }
      if (accusations.length === 0) continue;
      const poll = this.#pollFor(nowMs, accusations);
      const check = { accusations, poll, pings: [], startMs: nowMs, round: 0, token: 0 };
      this.#running.set(++this.#lastId, check);
      this.#nextRound(nowMs, this.#lastId, check, 0);
    }
  }

  /**
   * Starts a majority poll for a check, if we are a relay (a member that forwards updates to other zones). The check
   * must cover a single accusation, which is credible and concerns a member of our zone.
   *
   * If the poll is won, we can forward the dead declaration as confirmed. Otherwise every member of the other zones
   * would check it over the WAN.
   */
  #pollFor(nowMs: number, [only, other]: readonly Accusation[]): MajorityPoll | undefined {
    const { scope } = this.#context;
    return only?.isCredible && !other && scope.isRelay && scope.has(only.slot)
      ? this.#polls.open(nowMs, only.slot)
      : undefined;
  }

  #nextRound(nowMs: number, id: number, check: Check, lateMs: number): void {
    const { accusations, pings } = check;
    const { config, timers } = this.#context;
    const first = check.round++ * PINGS_PER_ROUND;
    for (let i = first; i < first + Math.min(PINGS_PER_ROUND, accusations.length); i++) {
      const accusation = accusations[i % accusations.length] as Accusation;
      if (!this.#stands(accusation)) continue;
      const ping = new Ping(this.#port, accusation.slot, (isAck) => isAck && this.#onAck(timers.nowMs, id, accusation));
      pings.push(ping);
      ping.sendAlone('suspect', accusation.incarnation);
    }
    // Send the majority poll only from the second round of pings on, because the first round disproves most wrong
    // accusations.
    if (check.round > 1) check.poll?.send();
    const waitMs = Math.ceil(this.#durationOf(check) / ROUNDS) + Math.min(lateMs, config.probeTimeoutMs);
    check.token = timers.schedule(nowMs + waitMs, TIMER.accusationCheck, id);
  }

  #durationOf({ accusations }: Check): number {
    return Math.max(...accusations.map(({ slot, isCredible }) => this.durationMs(slot, isCredible)));
  }

  #onAck(nowMs: number, id: number, answered: Accusation): void {
    const check = this.#running.get(id) as Check;
    this.#context.stats.accusationsAnswered++;
    this.answerMs = nowMs;
    this.#end(id, check);
    for (const accusation of check.accusations) {
      this.#take(accusation, accusation === answered ? 'ack' : 'other ack');
      if (accusation.stage === 'queued') this.#waiting.push([accusation]);
    }
    this.#startWaiting(nowMs);
  }

  #end(id: number, { poll, pings, token }: Check): void {
    poll?.close();
    for (const ping of pings) ping.close();
    this.#context.timers.cancel(token);
    this.#running.delete(id);
  }

  #take(accusation: Accusation, event: EventOf<typeof CHECK>): void {
    accusation.stage = CHECK.transition(accusation.stage, event);
    if (CHECK.isFinal(accusation.stage)) this.#investigations.remove('check', accusation);
  }

  /** False when the member has refuted the accusation meanwhile, or is gone. */
  #stands({ slot, generation, incarnation }: Accusation): boolean {
    const { members } = this.#context;
    const isLiving = members.generation(slot) === generation && members.status(slot) <= STATUS.suspect;
    return isLiving && members.incarnation(slot) <= incarnation;
  }
}
