import { PICK } from '../../kernels/contract.ts';
import type { Sequences } from '../base/sequences.ts';
import type { DirectUpdates } from '../packets/direct-updates.ts';
import { askToPing } from '../packets/indirect-ping.ts';
import type { Outbox } from '../packets/outbox.ts';
import { UpdateBatch } from '../packets/update-batch.ts';
import type { Context } from '../table/context.ts';
import { pickedSlots } from '../table/table-fields.ts';

/**
 * A large cluster is polled by sample. The poll is won when those who answer outnumber the others by this
 * many. A member that reaches a third of the cluster achieves that in less than one of 2^LEAD polls.
 */
const LEAD = 16;
/** The sample doubles with each attempt, from LEAD members up to this many. */
const POLLED_MAX = 64;
/**
 * Failed members count as part of the cluster for this long, ms: they may be the other side of a partition.
 */
const SIZE_KEPT_MS = 3_600_000;
/**
 * A relay's nack comes early, and a late ack may follow. So a won poll stays open for this share of
 * `fastSuspicionMs` after most have answered. When a partition heals, they have only just begun to ping.
 */
const VETO_SHARE = 0.4;

/** Finds out whether a majority of the cluster reaches us, and does not reach the accused. */
export interface MajorityPoll {
  /** Asks those who have not answered. Call it only together with a packet to the accused. */
  send(): void;
  readonly isWon: boolean;
  /** For how much longer a won poll waits for a veto, ms. */
  readonly vetoMs: number;
  /** True while a sample of a large cluster may still be won. */
  readonly isUndecided: boolean;
  readonly hasAnswers: boolean;
  /** Sends the status of the accused to those who have answered. */
  announce(): void;
  close(): void;
}

/** Starts the polls that make a dead declaration EVIDENCE.confirmed (protocol §12.5). */
export class MajorityPolls {
  readonly #context: Context;
  readonly #direct: DirectUpdates;
  readonly #outbox: Outbox;
  readonly #sequences: Sequences;
  /** The most living members lately, without those that have left since. */
  #size = 0;
  #sizeMs = 0;
  #leaves = 0;

  constructor(context: Context, direct: DirectUpdates, outbox: Outbox, sequences: Sequences) {
    this.#outbox = outbox;
    this.#context = context;
    this.#direct = direct;
    this.#sequences = sequences;
  }

  /** Call this in each protocol period. */
  noteSize(nowMs: number): void {
    const { members, stats, unverified } = this.#context;
    this.#size -= stats.memberEvents.leave - this.#leaves;
    this.#leaves = stats.memberEvents.leave;
    const living = Math.min(members.livingCount, unverified.memberCount);
    if (living < this.#size && nowMs - this.#sizeMs < SIZE_KEPT_MS) return;
    this.#size = living;
    this.#sizeMs = nowMs;
  }

  /**
   * Asks others to ping the accused, because a network heals link by link. Where witnesses confirm that it
   * `hasCrashed`, it is enough to reach them. Returns undefined when too few members are alive to win.
   */
  open(nowMs: number, accused: number, hasCrashed = false): MajorityPoll | undefined {
    const { config, kernels, members, timers, unverified } = this.#context;
    const { table } = kernels;
    this.noteSize(nowMs);
    const half = this.#size >> 1;
    const picked = table.sample(nowMs, POLLED_MAX, PICK.alive | unverified.pick, 0, accused);
    if (members.livingCount - 2 < half) return undefined;
    const sample = pickedSlots(table, picked).slice();
    // Failed members have their share of the sample, as members that do not answer.
    const weight = Math.max(1, this.#size / members.livingCount);
    const silent = new Map<number, number>();
    const seqNos: number[] = [];
    let isVetoed = false;
    const veto = (): void => {
      isVetoed = true;
    };
    let asked = 0;
    let sampleSize = LEAD;
    let vetoEndMs: number | undefined;
    const isWon = (): boolean => {
      const votes = asked - silent.size;
      return !isVetoed && (votes >= half || 2 * votes - Math.round(asked * weight) >= LEAD);
    };
    return {
      send: () => {
        if (isVetoed || isWon() || sampleSize > POLLED_MAX) return;
        for (; asked < Math.min(picked, sampleSize); asked++) {
          const onNack = (): void => {
            silent.delete(seqNo);
            if (2 * silent.size < asked) vetoEndMs ??= timers.nowMs + Math.ceil(VETO_SHARE * config.fastSuspicionMs);
          };
          const seqNo = this.#sequences.allocate({ onAck: hasCrashed ? onNack : veto, onNack });
          seqNos.push(seqNo);
          silent.set(seqNo, sample[asked] as number);
        }
        sampleSize *= 2;
        for (const [seqNo, slot] of silent) {
          if (!members.hasAddress(slot)) continue;
          if (hasCrashed) this.#direct.sendPing(slot, seqNo);
          else askToPing(this.#context, this.#outbox, slot, { slot: accused, seqNo }, true);
        }
      },
      get isWon() {
        return isWon();
      },
      get vetoMs() {
        return isWon() ? Math.max(0, (vetoEndMs ?? 0) - timers.nowMs) : 0;
      },
      get isUndecided() {
        return picked === POLLED_MAX && !isVetoed && !isWon();
      },
      get hasAnswers() {
        return silent.size < asked;
      },
      announce: () => {
        const unanswered = new Set(silent.values());
        const witnesses = [...sample.subarray(0, asked)].filter((slot) => !unanswered.has(slot));
        const batch = new UpdateBatch();
        batch.addMember(members, accused);
        batch.send(this.#outbox, witnesses);
      },
      close: () => {
        for (const seqNo of seqNos) this.#sequences.release(seqNo);
      },
    };
  }
}
