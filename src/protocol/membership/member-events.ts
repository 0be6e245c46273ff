import { CHANGE_FLAG } from '../../kernels/contract.ts';
import { EVIDENCE, EXT, STATUS } from '../../wire/constants.ts';
import { MEMBER_EVENTS, type MemberEventName, type RowEventName } from '../base/types.ts';
import type { ChangeView } from '../table/change-view.ts';
import type { Context } from '../table/context.ts';

const LOGGED = { type: 'logged', count: 1 } as const;

/**
 * Reports changes of members: to the driver, the layers, the statistics and the memory of recent updates.
 * `isOneOfMany` says that more changes follow than that memory holds.
 */
export class MemberEvents {
  readonly #context: Context;
  /** Events that the driver wants. Others are only counted. */
  readonly #wanted: Readonly<Record<MemberEventName, boolean>>;

  constructor(context: Context) {
    this.#context = context;
    const wanted = MEMBER_EVENTS.map((name) => [name, context.config.memberEvents.includes(name)]);
    this.#wanted = Object.fromEntries(wanted) as Record<MemberEventName, boolean>;
  }

  onAlive(nowMs: number, { flags, prevStatus, slot }: ChangeView, isOneOfMany: boolean): void {
    const { emit, members, stats } = this.#context;
    if (isGone(prevStatus)) this.#remember(nowMs, 'join', slot, 1, isOneOfMany);
    else if (isRestart(flags)) {
      // The process has restarted before its failure was detected. The program learns of both.
      stats.memberEvents.dead++;
      stats.membersCrashed++;
      if (this.#wanted.dead)
        emit({ type: 'dead', member: { ...members.info(slot), status: STATUS.dead, crashed: true, startedMs: 0 } });
      this.#remember(nowMs, 'join', slot, 0, isOneOfMany);
    } else {
      if (prevStatus === STATUS.suspect) {
        stats.memberEvents.alive++;
        this.#emit('alive', slot, this.#wanted.alive);
      }
      if ((flags & CHANGE_FLAG.metaChanged) !== 0) this.#remember(nowMs, 'update', slot, 0, isOneOfMany);
      else this.#revise(nowMs, slot);
    }
    this.#noteStall(slot, flags);
  }

  /** Members that a list has brought. */
  onListed(nowMs: number, slots: Int32Array): void {
    this.#context.stats.memberEvents.join += slots.length;
    this.#context.updateMemory.noteOneOfMany(nowMs, slots.length);
    this.#emitAll('join', slots);
  }

  /** Members with new metadata. Those before the index `keptFrom` are some of many. */
  onUpdated(nowMs: number, slots: Int32Array, keptFrom: number): void {
    const { stats, updateMemory } = this.#context;
    stats.memberEvents.update += slots.length;
    if (keptFrom > 0) updateMemory.noteOneOfMany(nowMs, 0);
    for (let i = Math.max(0, keptFrom); i < slots.length; i++)
      updateMemory.noteChange(nowMs, 'update', slots[i] as number, 0);
    this.#emitAll('update', slots);
  }

  onSuspect(slot: number): void {
    this.#context.stats.memberEvents.suspect++;
    this.#emit('suspect', slot, this.#wanted.suspect);
  }

  onGone(nowMs: number, { prevStatus, slot, status }: ChangeView, isOneOfMany: boolean): void {
    this.#countCrash(slot);
    this.#remember(nowMs, status === STATUS.left ? 'leave' : 'dead', slot, isGone(prevStatus) ? 0 : -1, isOneOfMany);
  }

  /** A living member was declared dead. */
  onDead(nowMs: number, slot: number): void {
    this.#context.stats.memberEvents.dead++;
    this.#countCrash(slot);
    this.#emit('dead', slot, this.#wanted.dead);
    this.#context.updateMemory.noteChange(nowMs, 'dead', slot, -1);
  }

  /** The extension word or the incarnation of a member has changed, and nothing else. */
  onRevised(nowMs: number, slot: number, flags = 0): void {
    this.#revise(nowMs, slot);
    this.#noteStall(slot, flags);
  }

  #countCrash(slot: number): void {
    if ((this.#context.members.evidence(slot) & EVIDENCE.crashed) !== 0) this.#context.stats.membersCrashed++;
  }

  #revise(nowMs: number, slot: number): void {
    const { members, self, updateMemory } = this.#context;
    updateMemory.noteChange(nowMs, 'revised', slot, 0);
    if (self.replicates && (members.ext(slot) & EXT.state) !== 0 && !members.isSelf(slot))
      this.#report('revised', slot);
  }

  #noteStall(slot: number, flags: number): void {
    if ((flags & CHANGE_FLAG.stallChanged) === 0) return;
    const { members, stats } = this.#context;
    const type = (members.ext(slot) & EXT.stalled) !== 0 ? 'stall' : 'resume';
    stats.memberEvents[type]++;
    this.#emit(type, slot);
  }

  /** The caller counts the event, because V8 finds a counter fastest where it always has the same name. */
  #emit(type: MemberEventName, slot: number, isWanted = this.#wanted[type]): void {
    this.#context.noteMemberChange(slot, type);
    if (isWanted) this.#report(type, slot);
  }

  #emitAll(type: 'join' | 'update', slots: Int32Array): void {
    const { config, emit, noteMemberChanges } = this.#context;
    noteMemberChanges(slots, type);
    if (!this.#wanted[type]) return;
    if (config.memberLog) {
      config.memberLog.appendAll(type, slots);
      emit({ type: 'logged', count: slots.length });
    } else for (const slot of slots) this.#report(type, slot);
  }

  #report(type: RowEventName, slot: number): void {
    const { config, emit, members } = this.#context;
    config.memberLog?.append(type, slot);
    emit(config.memberLog ? LOGGED : { type, member: members.info(slot) });
  }

  /** Emits an event that others may ask about later. `more` is the change in the number of living members. */
  #remember(
    nowMs: number,
    type: 'join' | 'update' | 'dead' | 'leave',
    slot: number,
    more: number,
    isOneOfMany: boolean,
  ): void {
    const { updateMemory, stats } = this.#context;
    stats.memberEvents[type]++;
    this.#emit(type, slot);
    if (isOneOfMany) updateMemory.noteOneOfMany(nowMs, more);
    else updateMemory.noteChange(nowMs, type, slot, more);
  }
}

/** True for a status that means "not in the cluster". */
export function isGone(status: number): boolean {
  return status === STATUS.dead || status === STATUS.left;
}

export function isRestart(flags: number): boolean {
  return (flags & CHANGE_FLAG.restarted) !== 0;
}
