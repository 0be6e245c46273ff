import { EXT } from '../../wire/constants.ts';
import type { DeathReport } from '../gossip/urgent-path.ts';
import type { MemberEvents } from '../membership/member-events.ts';
import type { UpdateQueue } from '../packets/update-queue.ts';
import { ChangeView } from '../table/change-view.ts';
import type { Context } from '../table/context.ts';
import type { SliceLeaders } from './slice-leaders.ts';

/** All engines of a thread use this view, each only during one call. */
const change = new ChangeView();

export interface DeathGossip {
  readonly queue: UpdateQueue;
  readonly events: MemberEvents;
  /** Updates were queued. */
  onQueued(): void;
}

/**
 * Handles many deaths at once. When a rack fails, each member gets each death from a leader, without a
 * suspicion before. The merge kernel marks these deaths, and what they have in common is decided once for all.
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
  endOfRun(first: number, end: number): number {
    let next = first;
    while (next < end && this.#isPlainDeath(change.of(this.#context.kernels.table, next))) next++;
    return next;
  }

  /** Queues a run of deaths for gossip. */
  gossip(first: number, end: number): void {
    for (let i = first; i < end; i++) this.#gossip.queue.mark(change.of(this.#context.kernels.table, i), 0);
    this.#gossip.onQueued();
  }

  apply(nowMs: number, first: number, end: number, report: DeathReport): void {
    const { joinBurst, kernels, members, suspicionLog } = this.#context;
    for (let i = first; i < end; i++) {
      const { accuser, slot } = change.of(kernels.table, i);
      joinBurst.onGone(nowMs, slot);
      suspicionLog.failed(nowMs, members.name(slot), members.textOf(accuser));
      this.#gossip.events.onDead(nowMs, slot);
      report(nowMs, slot);
    }
  }

  #isPlainDeath({ accuser, ext, slot }: ChangeView): boolean {
    // After the death of our leader we may lead ourselves.
    return accuser !== 0 && (ext & EXT.fast) !== 0 && slot !== this.#leaders.leaderSlot;
  }
}
