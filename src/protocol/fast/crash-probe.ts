import { PICK } from '../../kernels/contract.ts';
import { EVIDENCE, MESSAGE, STATUS } from '../../wire/constants.ts';
import { TIMER } from '../base/timers.ts';
import { causeOf } from '../membership/cause.ts';
import type { MajorityPoll } from '../membership/majority-poll.ts';
import { askToPing } from '../packets/indirect-ping.ts';
import type { ProbeParts } from '../probe/probe-parts.ts';
import { pickedSlots } from '../table/table-fields.ts';
import { WITNESSES } from './ring-probe.ts';

/** Pings to the member, within half of `ringTimeoutMs`. */
const PINGS = 3;

interface Probe {
  readonly slot: number;
  readonly generation: number;
  readonly incarnation: number;
  /** That of our own pings, and one for each witness, so that a duplicated nack counts once. */
  readonly seqNos: number[];
  readonly endMs: number;
  readonly poll: MajorityPoll | undefined;
  /** Witnesses that have yet to report a refused connection. */
  missing: number;
  steps: number;
  token: number;
}

/**
 * Probes a member whose watch connection has closed and whose host refuses a new one (protocol §24.10). It
 * has crashed if its host refuses witnesses too, and it answers no ping. In any other case this probe changes
 * nothing, and the ring decides.
 */
export class CrashProbe {
  readonly #parts: ProbeParts;
  #probe: Probe | undefined;

  constructor(parts: ProbeParts) {
    this.#parts = parts;
  }

  start(nowMs: number, slot: number): void {
    const { context, outbox, polls, sequences } = this.#parts;
    const { config, farthest, kernels, members, scope } = context;
    this.#end();
    const probe: Probe = {
      slot,
      generation: members.generation(slot),
      incarnation: members.incarnation(slot),
      seqNos: [sequences.allocate({ onAck: () => this.#end(), onNack() {} })],
      endMs: nowMs + config.fastSuspicionMs + 2 * farthest.allowanceMs(slot),
      poll: polls.open(nowMs, slot, true),
      missing: Math.min(WITNESSES, scope.aliveCount - 2),
      steps: 0,
      token: 0,
    };
    this.#probe = probe;
    const { table } = kernels;
    const picked = scope.sample(nowMs, config.indirectChecks, PICK.alive | PICK.heardFirst, 0, slot);
    for (const witness of pickedSlots(table, picked)) {
      if (!members.canWatch(witness)) continue;
      let isCounted = false;
      const onNack = (_: number, evidence: number): void => {
        if (isCounted || (evidence & EVIDENCE.crashed) === 0) return;
        isCounted = true;
        probe.missing--;
      };
      const seqNo = sequences.allocate({ onAck: () => this.#end(), onNack });
      probe.seqNos.push(seqNo);
      askToPing(context, outbox, witness, { slot, seqNo }, true, EVIDENCE.crashed);
    }
    this.step(nowMs, 0);
  }

  /** `lateMs` is how late the timer fired. */
  step(nowMs: number, lateMs: number): void {
    const { context, direct, membership } = this.#parts;
    const { config, farthest, members, timers } = context;
    const probe = this.#probe as Probe;
    const { slot, generation, incarnation, poll } = probe;
    const isSame = members.generation(slot) === generation && members.incarnation(slot) === incarnation;
    const isOver = nowMs >= probe.endMs;
    const stepMs = Math.ceil((config.ringTimeoutMs / 2 + farthest.allowanceMs(slot)) / PINGS);
    // After a late timer the ack may be unread.
    const hasCrashed = probe.steps >= PINGS && probe.missing <= 0 && lateMs <= stepMs;
    if (!isSame || members.status(slot) > STATUS.suspect || (isOver && !hasCrashed)) this.#end();
    else if (hasCrashed && (isOver || poll?.isWon !== false)) {
      this.#end();
      const evidence = EVIDENCE.crashed | (poll?.isWon ? EVIDENCE.confirmed : 0);
      membership.accuse(nowMs, slot, MESSAGE.suspect, incarnation, causeOf({ isWitnessed: true }));
      membership.accuse(nowMs, slot, MESSAGE.dead, incarnation, causeOf({ evidence }));
    } else {
      if (probe.steps++ < PINGS) {
        direct.sendPing(slot, probe.seqNos[0] as number);
        poll?.send();
      }
      probe.token = timers.schedule(nowMs + stepMs, TIMER.crashProbe, 0);
    }
  }

  #end(): void {
    const probe = this.#probe;
    if (probe === undefined) return;
    this.#probe = undefined;
    probe.poll?.close();
    for (const seqNo of probe.seqNos) this.#parts.sequences.release(seqNo);
    this.#parts.context.timers.cancel(probe.token);
  }
}
