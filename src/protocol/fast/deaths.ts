import { CHANGE_FLAG, CHANGE_KIND, type PacketCodec } from '../../kernels/contract.ts';
import { EXT, MESSAGE, STATUS } from '../../wire/constants.ts';
import type { DeathReport } from '../gossip/urgent-path.ts';
import type { MemberEvents } from '../membership/member-events.ts';
import type { UpdateQueue } from '../packets/update-queue.ts';
import { ChangeView } from '../table/change-view.ts';
import type { Context } from '../table/context.ts';
import { RecordView } from '../table/record-view.ts';
import type { SliceLeaders } from './slice-leaders.ts';

const OTHER_EFFECTS = CHANGE_FLAG.self | CHANGE_FLAG.suspicionEnded;

/** All engines of a thread use these views, each only during one call. */
const change = new ChangeView();
const record = new RecordView();

export interface DeathGossip {
  readonly queue: UpdateQueue;
  readonly events: MemberEvents;
  /** Updates were queued. `isSent`: leaders have sent them to everybody. */
  onQueued(isSent: boolean): void;
}

/**
 * Handles many deaths at once. When a rack fails, each member gets each death from a leader, without a
 * suspicion before. What these deaths have in common is decided once for all.
 */
export class Deaths {
  readonly #context: Context;
  readonly #leaders: SliceLeaders;
  readonly #gossip: DeathGossip;

  constructor(context: Context, leaders: SliceLeaders, gossip: DeathGossip) {
    this.#context = context;
    this.#leaders = leaders;
    this.#gossip = gossip;
  }

  /** The first of the table's changes [first, end) that is not such a death. */
  endOfRun(codec: PacketCodec, first: number, end: number): number {
    let next = first;
    while (next < end && this.#isPlainDeath(codec, change.of(this.#context.kernels.table, next))) next++;
    return next;
  }

  /** Queues a run of deaths for gossip, with this many transmits counted as made. */
  gossip(first: number, end: number, transmits: number): void {
    for (let i = first; i < end; i++) this.#gossip.queue.mark(change.of(this.#context.kernels.table, i), transmits);
    this.#gossip.onQueued(transmits > 0);
  }

  apply(nowMs: number, codec: PacketCodec, first: number, end: number, report: DeathReport): void {
    const { joinBurst, kernels, members, suspicionLog } = this.#context;
    for (let i = first; i < end; i++) {
      const { slot } = change.of(kernels.table, i);
      const { bytes, fromAt, fromLength } = record.of(codec, change.record);
      joinBurst.onGone(nowMs, slot);
      suspicionLog.failed(nowMs, members.name(slot), members.textAt(bytes, fromAt, fromLength));
      this.#gossip.events.onDead(nowMs, slot);
      report(nowMs, slot);
    }
  }

  #isPlainDeath(codec: PacketCodec, { flags, kind, prevStatus, record: index, slot, status }: ChangeView): boolean {
    if (kind !== CHANGE_KIND.dead || status !== STATUS.dead || prevStatus !== STATUS.alive) return false;
    if ((flags & OTHER_EFFECTS) !== 0 || index < 0 || record.of(codec, index).kind !== MESSAGE.dead) return false;
    // After the death of our leader we may lead ourselves.
    return (this.#context.members.ext(slot) & EXT.fast) !== 0 && slot !== this.#leaders.leaderSlot;
  }
}
