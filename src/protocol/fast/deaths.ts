import { CHANGE_FLAG, CHANGE_KIND, type PacketCodec } from '../../kernels/contract.ts';
import { EXT, MESSAGE, STATUS } from '../../wire/constants.ts';
import type { Dissemination } from '../gossip/dissemination.ts';
import { ChangeView } from '../table/change-view.ts';
import type { Context } from '../table/context.ts';
import { RecordView } from '../table/record-view.ts';

const OTHER_EFFECTS = CHANGE_FLAG.self | CHANGE_FLAG.suspicionEnded;

/** All engines of a thread use these views, each only during one call. */
const change = new ChangeView();
const record = new RecordView();

/**
 * Learns of several deaths at once. When a rack fails in the fast profile, each member hears of each death
 * from a leader, without a suspicion before. What these deaths have in common is decided once for all.
 */
export class Deaths {
  readonly #context: Context;
  readonly #news: Dissemination;
  readonly #isListened: boolean;

  constructor(context: Context, news: Dissemination) {
    this.#context = context;
    this.#news = news;
    this.#isListened = context.config.memberEvents.includes('dead');
  }

  /**
   * Acts on the changes [first, end) of the table's list, up to the first one that is not such a death.
   * Returns its index. `report` is called for each member, with the number of the datagram.
   */
  take(
    nowMs: number,
    codec: PacketCodec,
    first: number,
    end: number,
    report: (nowMs: number, slot: number, packet: number) => void,
  ): number {
    const { emit, kernels, newsMemory, noteMemberChange, roster, stats, suspicionLog } = this.#context;
    const { table } = kernels;
    let next = first;
    while (next < end && this.#isToldDeath(codec, change.of(table, next))) next++;
    if (next === first) return first;
    this.#news.relayDeaths(nowMs, first, next);
    stats.memberEvents.dead += next - first;
    for (let i = first; i < next; i++) {
      const { slot } = change.of(table, i);
      const { bytes, fromAt, fromLength, packet } = record.of(codec, change.record);
      this.#news.onGone(nowMs, slot);
      const name = roster.name(slot);
      suspicionLog.failed(nowMs, name, roster.textAt(bytes, fromAt, fromLength));
      newsMemory.noteChange(nowMs, 'dead', name, -1);
      noteMemberChange(slot, 'dead');
      if (this.#isListened) emit({ type: 'dead', member: roster.info(slot, name) });
      report(nowMs, slot, packet);
    }
    return next;
  }

  #isToldDeath(codec: PacketCodec, { flags, kind, prevStatus, record: index, slot, status }: ChangeView): boolean {
    if (kind !== CHANGE_KIND.dead || status !== STATUS.dead || prevStatus !== STATUS.alive) return false;
    if ((flags & OTHER_EFFECTS) !== 0 || index < 0 || record.of(codec, index).kind !== MESSAGE.dead) return false;
    return (this.#context.roster.ext(slot) & EXT.fast) !== 0 && !this.#news.isOurLeader(slot);
  }
}
