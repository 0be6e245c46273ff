import { CHANGE_FLAG, CHANGE_KIND } from '../../kernels/contract.ts';
import { CHANGE } from '../../kernels/layout.ts';
import { STATUS } from '../../wire/constants.ts';
import type { Dissemination } from '../gossip/dissemination.ts';
import type { Context } from '../table/context.ts';

const OTHER_EFFECTS = CHANGE_FLAG.self | CHANGE_FLAG.stallChanged | CHANGE_FLAG.suspicionEnded;

/**
 * Learns of many new members at once, from a list that others have already announced. When nobody listens to
 * joins, a new member then costs a few memory accesses: no event, no news and no object.
 */
export class Arrivals {
  readonly #context: Context;
  readonly #news: Dissemination;
  readonly #isListened: boolean;
  /** Slots of those that came since the list was last emptied. */
  readonly slots: number[] = [];

  constructor(context: Context, news: Dissemination) {
    this.#context = context;
    this.#news = news;
    this.#isListened = context.config.memberEvents.includes('join');
  }

  /**
   * Acts on the changes [first, end) of the table's list, up to the first one that is not only a join.
   * Returns its index. `watch` is called for each member.
   */
  take(nowMs: number, first: number, end: number, watch: (nowMs: number, slot: number) => void): number {
    if (this.#isListened) return first;
    const { kernels, newsMemory, noteMemberChange, scope, stats } = this.#context;
    const { outOffset, u8, u32 } = kernels.table;
    let at = first;
    for (; at < end; at++) {
      const change = outOffset + at * CHANGE.stride;
      if (u8[change + CHANGE.kind] !== CHANGE_KIND.alive) break;
      if ((u8[change + CHANGE.prevStatus] as number) < STATUS.dead) break;
      if (((u8[change + CHANGE.flags] as number) & OTHER_EFFECTS) !== 0) break;
      const slot = u32[(change + CHANGE.slot) >>> 2] as number;
      scope.onMemberChange(slot);
      noteMemberChange(slot, 'join');
      watch(nowMs, slot);
      this.slots.push(slot);
    }
    if (at === first) return first;
    stats.memberEvents.join += at - first;
    newsMemory.noteOneOfMany(nowMs, 1);
    this.#news.onMembersLearned(nowMs, at - first);
    return at;
  }
}
