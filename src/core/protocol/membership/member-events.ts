import { CHANGE_FLAG } from '../../kernels/contract.ts';
import { announcesMaps } from '../../wire/capabilities.ts';
import { EVIDENCE, EXT, STATUS } from '../../wire/constants.ts';
import { MEMBER_EVENTS, type MemberEventName, type RowEventName } from '../base/types.ts';
import type { ChangeView } from '../table/change-view.ts';
import type { Context } from '../table/context.ts';

const LOGGED = { type: 'logged', count: 1 } as const;

/** A change of a member. It comes from the table's list of changes, or from an entry of the table's journal. */
type Change = Pick<ChangeView, 'flags' | 'prevStatus' | 'slot' | 'status'>;

/** Reports changes of members: to the driver, the layers and the statistics. */
export class MemberEvents {
  readonly #context: Context;
  /** For each event type, whether the driver has subscribed to it. Other events are counted, but not emitted. */
  readonly #wanted: Readonly<Record<MemberEventName, boolean>>;

  constructor(context: Context) {
    this.#context = context;
    const wanted = MEMBER_EVENTS.map((name) => [name, context.config.memberEvents.includes(name)]);
    this.#wanted = Object.fromEntries(wanted) as Record<MemberEventName, boolean>;
  }

  onAlive({ flags, prevStatus, slot }: Change): void {
    const { emit, members, stats } = this.#context;
    if (isGone(prevStatus)) this.#count('join', slot);
    else if (isRestart(flags)) {
      // The process has restarted before its failure was detected. Report the crash first, and then the join.
      this.#context.joinBurst.onGone(this.#context.timers.nowMs, slot);
      stats.memberEvents.dead++;
      stats.membersCrashed++;
      if (this.#wanted.dead)
        emit({ type: 'dead', member: { ...members.info(slot), status: STATUS.dead, crashed: true, startedMs: 0 } });
      this.#count('join', slot);
    } else {
      if (prevStatus === STATUS.suspect) this.#count('alive', slot);
      if ((flags & CHANGE_FLAG.metaChanged) !== 0) this.#count('update', slot);
      else this.#revise(slot, flags);
    }
    this.#noteStall(slot, flags);
  }

  /** Reports the same event for many members at once: joins from a member list, metadata updates, or deaths. */
  onRun(type: 'join' | 'update' | 'dead', slots: Int32Array): void {
    const { config, emit, noteMemberChanges, stats } = this.#context;
    stats.memberEvents[type] += slots.length;
    noteMemberChanges(slots, type);
    if (!this.#wanted[type]) return;
    if (config.memberLog) {
      config.memberLog.appendAll(type, slots);
      emit({ type: 'logged', count: slots.length });
    } else for (const slot of slots) this.#report(type, slot);
  }

  onSuspect(slot: number): void {
    this.#count('suspect', slot);
  }

  onGone({ slot, status }: Change, evidence: number): void {
    const { noteMemberChange, stats } = this.#context;
    if (status === STATUS.left) {
      this.#count('leave', slot);
      return;
    }
    // This repeats the code of #count(), so that the counter is accessed by a fixed name, which is faster in V8.
    stats.memberEvents.dead++;
    if ((evidence & EVIDENCE.crashed) !== 0) stats.membersCrashed++;
    noteMemberChange(slot, 'dead');
    if (this.#wanted.dead) this.#report('dead', slot);
  }

  /** Reports a change of only the capability flags, the offers or the incarnation of a member. */
  onRevised(slot: number, flags = 0): void {
    this.#revise(slot, flags);
    this.#noteStall(slot, flags);
  }

  #revise(slot: number, flags: number): void {
    if ((flags & CHANGE_FLAG.stallChanged) !== 0) return;
    const { members, self } = this.#context;
    if (announcesMaps(self.layers) && !members.isSelf(slot)) this.#report('revised', slot);
  }

  #noteStall(slot: number, flags: number): void {
    if ((flags & CHANGE_FLAG.stallChanged) !== 0)
      this.#count((this.#context.members.ext(slot) & EXT.stalled) !== 0 ? 'stall' : 'resume', slot);
  }

  #count(type: MemberEventName, slot: number): void {
    this.#context.stats.memberEvents[type]++;
    this.#context.noteMemberChange(slot, type);
    if (this.#wanted[type]) this.#report(type, slot);
  }

  #report(type: RowEventName, slot: number): void {
    const { config, emit, members } = this.#context;
    config.memberLog?.append(type, slot);
    emit(config.memberLog ? LOGGED : { type, member: members.info(slot) });
  }
}

/** True for a status that means "not in the cluster". */
export function isGone(status: number): boolean {
  return status === STATUS.dead || status === STATUS.left;
}

export function isRestart(flags: number): boolean {
  return (flags & CHANGE_FLAG.restarted) !== 0;
}

/**
 * True when an alive message is a refutation: it is about another member, and reports no join, restart or new metadata.
 * New offers of a member that we list as alive explain the message too, so it is then no refutation.
 */
export function isRefutation({ flags, prevStatus }: Change): boolean {
  const news = CHANGE_FLAG.metaChanged | (prevStatus === STATUS.alive ? CHANGE_FLAG.offersChanged : 0);
  return (flags & (CHANGE_FLAG.created | CHANGE_FLAG.restarted | CHANGE_FLAG.self | news)) === 0;
}
