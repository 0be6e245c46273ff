import {
  type CallId,
  type CallKind,
  callerOf,
  DELETED,
  type Entry,
  nameOf,
  type ProcessId,
  type View,
} from './program.ts';
import { agreementProblem } from './views.ts';

/** Errors with which a call may reject while members fail. Any call may reject because its member stops. */
const REJECTIONS: Readonly<Record<CallKind, readonly string[]>> = {
  ask: [],
  broadcast: [],
  send: ['ERR_MEMBER_UNKNOWN', 'ERR_STREAM_FAILED'],
  register: [],
  rotate: [],
};

interface Call {
  kind?: CallKind;
  isOrdered?: boolean;
  delivered?: number | undefined;
  /** Index of its 'call' entry. */
  index?: number;
  /** For each process that has received the call: the sender that it reported, and the index of that history entry. */
  readonly receipts: Map<ProcessId, { readonly from: string; readonly index: number }>;
  readonly answers: Set<ProcessId>;
}

/** Returns the guarantees that a history breaks, one line each, starting with the name of the invariant. */
export function checkHistory(history: readonly Entry[]): string[] {
  const reader = new HistoryReader();
  return [...history.flatMap((entry, index) => reader.read(entry, index)), ...reader.broadcastProblems()];
}

class HistoryReader {
  readonly #calls = new Map<CallId, Call>();
  /** The highest version of each key that each process has stored. */
  readonly #stored = new Map<ProcessId, Map<string, number>>();
  /** The versions of each key that were written. */
  readonly #written = new Map<string, Set<number>>();
  /** The process behind each increment of the counter since the last checkpoint. */
  #counters: ProcessId[] = [];
  /** The counter's value at the last checkpoint. */
  #count = 0;
  /** The processes at the last checkpoint. */
  #present = new Set<ProcessId>();
  readonly #endedAt = new Map<ProcessId, number>();
  readonly #checkpointsAt: number[] = [];
  /** The key of the last rotation, which should now be the only key. undefined unless that rotation was complete. */
  #onlyKey: string | undefined;

  read(entry: Entry, index: number): string[] {
    switch (entry.type) {
      case 'call':
        Object.assign(this.#call(entry.id), { kind: entry.kind, isOrdered: entry.isOrdered, index });
        return [];
      case 'resolved':
        this.#call(entry.id).delivered = entry.delivered;
        return [];
      case 'rejected': {
        const { kind = 'ask' } = this.#call(entry.id);
        if (entry.code === 'ERR_CLUSTER_STOPPED' || REJECTIONS[kind].includes(entry.code)) return [];
        return [`rejection: ${kind} ${entry.id} rejected with ${entry.code} ${entry.message}`];
      }
      case 'received':
        return this.#received(entry.processId, entry.id, entry.from, index);
      case 'answered':
        this.#call(entry.id).answers.add(entry.by);
        return nameOf(entry.by) === entry.member
          ? []
          : [`sender: the answer of ${entry.by} to ${entry.id} is listed under ${entry.member}`];
      case 'stored':
        return this.#store(entry.processId, entry.key, entry.version, entry.isLocal);
      case 'counted':
        this.#counters.push(entry.processId);
        return [];
      case 'ghost':
        return [`ghost: ${entry.processId} offers ${entry.instance}, whose process has been replaced`];
      case 'dropped':
        return [`mass loss: ${entry.processId} was cut off, and dropped ${entry.instance}`];
      case 'rotated':
        this.#onlyKey = entry.isComplete ? entry.key : undefined;
        return entry.isHealthy && !entry.isComplete ? ['rotation: it is not complete in a healthy cluster'] : [];
      case 'keys':
        return this.#onlyKey === undefined || entry.keys.join() === this.#onlyKey
          ? []
          : [`rotation: it is reported as complete, but ${entry.processId} has other keys`];
      case 'event':
        return entry.event === 'conflict' ? [`conflict: ${entry.processId} reports a second ${entry.member}`] : [];
      case 'ended':
        this.#endedAt.set(entry.processId, index);
        return [];
      case 'checkpoint':
        this.#checkpointsAt.push(index);
        return [...this.#checkpoint(entry.views), ...this.#checkCount(entry.views)];
      case 'rollCall':
        return entry.calls.flatMap((id) => this.#rollCall(id, entry.processIds));
      default:
        return [];
    }
  }

  /** Checks the delivery reports and the order of broadcasts. This runs last, because it needs all members' entries. */
  broadcastProblems(): string[] {
    const problems: string[] = [];
    const latest = new Map<string, number>();
    const calls = [...this.#calls].sort(([, a], [, b]) => (a.index ?? 0) - (b.index ?? 0));
    for (const [id, { kind, isOrdered, delivered = 0, index = 0, receipts }] of calls) {
      if (kind !== 'broadcast') continue;
      // Allow for receivers that have ended: a process may be killed after it has acknowledged a broadcast, but before
      // its program has recorded the receipt.
      const nextCheckpoint = this.#checkpointsAt.find((at) => at > index) ?? Number.POSITIVE_INFINITY;
      const unknown = [...this.#endedAt].filter(
        ([processId, at]) => at > index && at < nextCheckpoint && !receipts.has(processId),
      );
      if (delivered > receipts.size + unknown.length)
        problems.push(`delivered: ${id} reports ${delivered}, but ${receipts.size} programs got it`);
      for (const [processId, receipt] of isOrdered ? receipts : []) {
        const pair = `${callerOf(id)} ${processId}`;
        if (receipt.index < (latest.get(pair) ?? 0))
          problems.push(`order: ${processId} got ${id} before an earlier one`);
        latest.set(pair, receipt.index);
      }
    }
    return problems;
  }

  #call(id: CallId): Call {
    const call = this.#calls.get(id) ?? { receipts: new Map(), answers: new Set() };
    this.#calls.set(id, call);
    return call;
  }

  #received(processId: ProcessId, id: CallId, from: string, index: number): string[] {
    const { receipts } = this.#call(id);
    if (receipts.has(processId)) return [`duplicate: ${processId} got ${id} twice`];
    receipts.set(processId, { from, index });
    // '' stands for a sender that the receiver does not list as a member.
    return from === '' || from === nameOf(callerOf(id))
      ? []
      : [`sender: ${processId} got ${id} as a message of ${from}`];
  }

  #store(processId: ProcessId, key: string, version: number, isLocal: boolean): string[] {
    if (isLocal) this.#written.set(key, (this.#written.get(key) ?? new Set<number>()).add(version));
    const stored = this.#stored.get(processId) ?? new Map<string, number>();
    this.#stored.set(processId, stored);
    const before = stored.get(key) ?? 0;
    stored.set(key, Math.max(before, version));
    if (version >= before) return [];
    return [`undone: at ${processId}, ${key} went from ${describe(before)} back to ${describe(version)}`];
  }

  #checkpoint(views: readonly View[]): string[] {
    const problem = agreementProblem(views);
    if (problem) return [problem];
    // All replicas of the map are equal by now. For each key, they must hold a version at least as new as any that one
    // of these processes has ever stored.
    const versions = views[0]?.versions ?? {};
    for (const { processId } of views) {
      for (const [key, stored] of this.#stored.get(processId) ?? []) {
        const final = versions[key] ?? (this.#written.get(key)?.has(DELETED) ? DELETED : 0);
        if (final < stored)
          return [`lost: ${processId} had ${describe(stored)} of ${key}, now all have ${describe(final)}`];
      }
    }
    const invented = Object.entries(versions).find(([key, version]) => !this.#written.get(key)?.has(version));
    return invented ? [`invented: nobody wrote version ${invented[1]} of ${invented[0]}`] : [];
  }

  #checkCount(views: readonly View[]): string[] {
    const count = views[0]?.count ?? 0;
    const least =
      this.#count + this.#counters.filter((processId) => views.some((view) => view.processId === processId)).length;
    const most = this.#count + this.#counters.length;
    const hasSurvivor = views.some(({ processId }) => this.#present.has(processId));
    this.#count = count;
    this.#counters = [];
    this.#present = new Set(views.map(({ processId }) => processId));
    const isRight = count <= most && (count >= least || !hasSurvivor);
    return isRight || agreementProblem(views) ? [] : [`counter: it is ${count}, expected ${least} to ${most}`];
  }

  #rollCall(id: CallId, processIds: readonly ProcessId[]): string[] {
    const { kind, delivered, receipts, answers } = this.#call(id);
    const caller = callerOf(id);
    const others = processIds.filter((processId) => processId !== caller);
    const missed = others.filter(
      (processId) => receipts.get(processId)?.from !== nameOf(caller) || (kind === 'ask' && !answers.has(processId)),
    );
    if (missed.length > 0)
      return [`cut off: ${kind} ${id} failed for ${missed.length} of ${others.length} members, such as ${missed[0]}`];
    if (kind !== 'broadcast' || delivered === others.length) return [];
    return [`delivered: ${id} reports ${delivered}, but all ${others.length} programs got it`];
  }
}

function describe(version: number): string {
  if (version === DELETED) return 'the deletion';
  return version === 0 ? 'nothing' : `version ${version}`;
}
