import type { GossipEvent, MemberInfo } from '../../core/protocol/base/types.ts';
import { BoundedMap } from '../../core/util/bounded-map.ts';
import type { Clock } from '../../core/util/clock.ts';
import { ANY, type StageOf, StateMachine } from '../../core/util/state-machine.ts';
import { STATUS } from '../../core/wire/constants.ts';
import { callLayer, type LayerCaller } from '../../features/layers/call.ts';
import { OUTCOME, REQUEST_KIND } from '../../features/layers/messages/requests.ts';
import { isMiss } from '../../features/layers/topics/history-checks.ts';
import type { Return } from '../../features/layers/topics/index.ts';
import { Outages } from '../../features/topics/outages.ts';
import { NOTICE } from '../../features/topics/wire.ts';

/** Two processes that find each other within this time, ms, repair their broadcasts and report their own losses. */
const REPAIRED_MS = 5000;
/** With the slowest profile, a member may be out of reach for this long before it is declared dead, ms. */
const UNDETECTED_MS = 120_000;
/** A member asks about its absence within this time of its return, ms. */
const ASKED_MS = 15_000;
const ANSWER_MS = 3000;
/** In a larger cluster, a returning member would get too many questions. Each return is a gap there. */
const ASKING_MEMBERS_MAX = 512;
const ABSENCES_MAX = 1024;
/** A member's answer that we have missed none of its broadcasts, so that the program needs no gap. */
const NOTHING_MISSED = 1;

export interface AbsencesPort extends LayerCaller {
  readonly clock: Clock;
  /** The living members, if there are at most `max`. */
  living(max: number): readonly MemberInfo[] | undefined;
  maySend(member: MemberInfo): boolean;
  hasProgram(member: string): boolean;
  /** When this member last broadcast with a topic. */
  broadcastMs(): number;
  gap(reason: 'failure' | 'partition'): void;
}

/**
 * A process that we have declared dead. It is `away` until it returns. Then it is `covered` if its publishers report
 * all that it has missed, and otherwise `missed`.
 */
export const ABSENCE = new StateMachine("member's absence", [
  ['away', 'return', 'covered'],
  // We have broadcast, or a process has joined or left, while the member may have been out of reach.
  ['away', 'return after a change', 'missed'],
  // The outage has lasted too long, or was a crash. After a return, a further `join` has no outage at all.
  [ANY, 'late return', 'missed'],
  ['covered', 'dead', 'away'],
  ['missed', 'dead', 'away'],
  ['away', 'dead', 'away'],
]);

interface Absence {
  /** Tells a returning process from a new one, even when clocks differ. */
  readonly startedMs: number;
  readonly fromMs: number;
  untilMs?: number;
  stage: StageOf<typeof ABSENCE>;
}

/**
 * Finds the changes of membership after which this member may have missed a message of any topic. Published messages
 * survive a short outage, but broadcasts do not. So after one, this member asks whether there were any.
 */
export class Absences {
  readonly #port: AbsencesPort;
  readonly #startedMs: number;
  readonly #absences = new BoundedMap<string, Absence>(ABSENCES_MAX);
  readonly #outages: Outages;
  readonly #zoneOutages: Outages;
  /**
   * When a process last joined for the first time, or left. Such a process has no queue for a member that is away at
   * that time, and cannot report its losses. So that member gets a gap when it returns.
   */
  #turnoverMs = Number.NEGATIVE_INFINITY;
  /** When the program first subscribed, or all its subscriptions last got a gap. Earlier losses need none. */
  #informedMs: number | undefined;
  /** The members that have come back in this turn of the event loop. The layer `topics` gets them in one call. */
  readonly #returns: Return[] = [];

  constructor(port: AbsencesPort) {
    this.#port = port;
    this.#startedMs = port.clock.wallMs();
    this.#outages = new Outages(port.clock, () => this.#gap('failure'));
    this.#zoneOutages = new Outages(port.clock, () => this.#gap('partition'));
  }

  /** False until the program subscribes. */
  get isWatched(): boolean {
    return this.#informedMs !== undefined;
  }

  watch(): void {
    this.#informedMs ??= this.#port.clock.now();
  }

  onEvent(event: GossipEvent): void {
    if (event.type === 'zone') this.#onZone(event.zone, event.isLost);
    else if (event.type === 'gap' && this.isWatched) this.#informedMs = this.#port.clock.now();
    else if (event.type === 'rejoined') this.#ask();
    else if (!('member' in event && this.#port.maySend(event.member))) return;
    else if (event.type === 'dead') this.#onDead(event.member);
    else if (event.type === 'join') this.#onJoin(event.member);
    else if (event.type === 'leave') this.#turnoverMs = this.#port.clock.now();
  }

  /** Answers the question of another member, or takes the result of a check. Returns false for any other event. */
  takes(event: GossipEvent): boolean {
    if (isMiss(event)) {
      if (this.#port.clock.now() - event.ageMs >= (this.#informedMs ?? 0)) this.#gap('partition');
      return true;
    }
    const isNotice = event.type === 'request' && event.requestKind === REQUEST_KIND.routing;
    if (!isNotice || event.payload[0] !== NOTICE.missed) return false;
    const data = Uint8Array.of(this.#mayHaveMissed(event.from) ? 0 : NOTHING_MISSED);
    const answer = { to: event.from, id: event.id, outcome: OUTCOME.answer, data };
    // The call fails only when the node has stopped.
    this.#port.clock.soon(() => void callLayer(this.#port, 'messages', 'answer', answer).catch(() => undefined));
    return true;
  }

  stop(): void {
    this.#informedMs = undefined;
    this.#outages.stop();
    this.#zoneOutages.stop();
  }

  #mayHaveMissed(member: string): boolean {
    const nowMs = this.#port.clock.now();
    const absence = this.#absences.get(member);
    if (!absence || nowMs - (absence.untilMs ?? nowMs) > ASKED_MS) return nowMs - this.#port.broadcastMs() < ASKED_MS;
    return absence.stage !== 'covered';
  }

  #onZone(zone: string, isLost: boolean): void {
    if (isLost) this.#zoneOutages.begin(zone, 0);
    else if (this.#zoneOutages.end(zone, 0)) this.#ask();
    else this.#gap('partition');
  }

  #onDead({ name, startedMs, crashed, status }: MemberInfo): void {
    // The row may already be that of the next process with this name.
    if (status !== STATUS.dead) {
      this.#gap('failure');
      return;
    }
    const fromMs = this.#port.clock.now();
    const last = this.#absences.get(name);
    const isUnasked = last?.stage === 'missed' && fromMs - (last.untilMs ?? fromMs) < ASKED_MS;
    const stage = last ? ABSENCE.transition(last.stage, 'dead') : 'away';
    this.#absences.set(name, { startedMs, fromMs: isUnasked ? last.fromMs : fromMs, stage });
    if (crashed) this.#gap('failure');
    else this.#outages.begin(name, startedMs);
  }

  #onJoin({ name, startedMs }: MemberInfo): void {
    const { clock, broadcastMs } = this.#port;
    const absence = this.#absences.get(name);
    const isShort = this.#outages.end(name, startedMs);
    if (absence?.startedMs === startedMs) {
      this.#noteReturn({ name, wasLeftOut: true });
      absence.untilMs = clock.now();
      const hasChanged = absence.fromMs <= Math.max(this.#turnoverMs, broadcastMs() + UNDETECTED_MS);
      const shortReturn = hasChanged ? 'return after a change' : 'return';
      absence.stage = ABSENCE.transition(absence.stage, isShort ? shortReturn : 'late return');
      if (isShort) this.#ask(name);
      else this.#gap('partition');
      return;
    }
    this.#absences.delete(name);
    this.#turnoverMs = clock.now();
    const isLate = startedMs > 0 && clock.wallMs() - Math.max(startedMs, this.#startedMs) > REPAIRED_MS;
    if (absence || isLate) this.#noteReturn({ name, wasLeftOut: isLate });
    if (isLate) this.#gap('partition');
  }

  /**
   * Has the layer `topics` send a check to a member that is back. Its own question is not enough: it asks only if it
   * knows that it was away, and only about our own broadcasts.
   */
  #noteReturn(one: Return): void {
    if (this.#returns.push(one) > 1) return;
    // The call fails only when the node has stopped.
    this.#port.clock.soon(() => callLayer(this.#port, 'topics', 'returned', this.#returns.splice(0)).catch(() => {}));
  }

  /** Reports a gap unless this member, or else every member, rules it out. */
  #ask(member?: string): void {
    if (!this.isWatched) return;
    const port = this.#port;
    port.clock.soon(async () => {
      const others = port.living(ASKING_MEMBERS_MAX)?.filter(port.maySend);
      if (!others) return this.#gap('partition');
      const to = (member === undefined ? others.map(({ name }) => name) : [member]).filter(port.hasProgram);
      const request = {
        to,
        requestKind: REQUEST_KIND.routing,
        data: Uint8Array.of(NOTICE.missed),
        timeoutMs: ANSWER_MS,
      };
      const result = await callLayer(port, 'messages', 'ask', request).catch(() => undefined);
      // A member that is away again is asked when it returns.
      const isRuledOut =
        result?.silent.every((name) => this.#outages.has(name)) &&
        result.answers.every(({ data }) => data[0] === NOTHING_MISSED);
      if (!isRuledOut) this.#gap('partition');
    });
  }

  #gap(reason: 'failure' | 'partition'): void {
    if (!this.isWatched) return;
    this.#informedMs = this.#port.clock.now();
    this.#port.gap(reason);
  }
}
