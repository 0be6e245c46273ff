import { type EngineKernels, PROFILE } from '../../kernels/contract.ts';
import type { MemberLog } from '../../protocol/base/config.ts';
import { type GossipEvent, MEMBER_EVENTS, type MemberEvent, type MemberEventName } from '../../protocol/base/types.ts';
import { bytesOfRecords, MemberRow, type RowCache } from '../members/member-row.ts';
import { arenasOf, nextRecord, RECORD, RowLog } from '../members/row-log.ts';

/** Most changes in a run. The program's thread decodes a run at once, in about a ms. */
export const RUN_CHANGES = 1024;

/** A run of events about members, as records of a RowLog. In this form they cross to the program's thread. */
export interface Changes {
  readonly type: 'changes';
  readonly count: number;
  readonly words: Int32Array;
}

export type HostEvent = GossipEvent | Changes;

/** Takes the engine's events about members as bytes, so that its thread makes no objects for them. */
export class ChangeLog implements MemberLog {
  #kernels!: EngineKernels;
  #log!: RowLog;
  /** The records [#runAt, #at) were polled from the engine, and are in no run yet. */
  #runAt = 0;
  #at = 0;
  #count = 0;
  #lastAt = 0;

  attach(kernels: EngineKernels): void {
    this.#kernels = kernels;
    this.#log = new RowLog(arenasOf(kernels));
  }

  append(type: MemberEventName, slot: number): void {
    this.#log.follow(this.#kernels);
    this.#log.append(MEMBER_EVENTS.indexOf(type), slot);
  }

  get isRunFull(): boolean {
    return this.#count >= RUN_CHANGES;
  }

  /** The engine has reported the next record. Adds it to the run and returns its type. */
  next(): MemberEventName {
    const { words } = this.#log;
    this.#lastAt = this.#at;
    this.#at = nextRecord(words, this.#at);
    this.#count++;
    return MEMBER_EVENTS[words[this.#lastAt + RECORD.type] as number] as MemberEventName;
  }

  /** The member of that record. */
  member(): MemberRow {
    const { words } = this.#log;
    return new MemberRow(words, bytesOfRecords(words), this.#lastAt);
  }

  /** True when that member has an IPv4 address of the loopback network. */
  get isLoopback(): boolean {
    const { words } = this.#log;
    const profile = this.#lastAt + RECORD.words + (((words[this.#lastAt + RECORD.nameBytes] as number) + 3) >> 2);
    // The length of the IP and its first byte, little-endian.
    return ((words[profile + PROFILE.ipLength / 4] as number) & 0xffff) === (4 | (127 << 8));
  }

  /** Ends the run; undefined when it is empty. */
  takeRun(): Changes | undefined {
    if (this.#count === 0) return undefined;
    const run = { type: 'changes', count: this.#count, words: this.#log.words.slice(this.#runAt, this.#at) } as const;
    if (this.#at === this.#log.end) {
      this.#log.clear();
      this.#at = 0;
    }
    this.#runAt = this.#at;
    this.#count = 0;
    return run;
  }
}

/** Adds the events of a run to `events`. Without a cache they are plain values, which can be cloned. */
export function expandChanges({ words }: Changes, events: GossipEvent[], cache?: RowCache): void {
  const bytes = bytesOfRecords(words);
  for (let at = 0; at < words.length; at = nextRecord(words, at)) {
    const type = MEMBER_EVENTS[words[at + RECORD.type] as number] as MemberEvent['type'];
    events.push({ type, member: cache ? cache.of(words, bytes, at) : new MemberRow(words, bytes, at).toInfo() });
  }
}
