import { checkHistory } from './check-history.ts';
import { type CallId, type Entry, nameOf, type ProcessId, type View } from './program.ts';
import { type Placement, splitOff, type Testbed } from './testbed.ts';
import { agreementProblem, membershipProblem } from './views.ts';
import { Workload } from './workload.ts';

/** Time limit for a healed cluster to merge, ms. It equals two default rejoin intervals. */
export const MERGE_MS = 60_000;
/**
 * The time limit for maps and registries to become equal and for all calls to settle, ms. It starts once the members
 * agree on the membership. The value allows for the registry's mass-loss protection, which keeps the instances of dead
 * members for 60 s, plus one rejoin interval.
 */
export const REPAIR_MS = 90_000;
/**
 * The time limit of a roll call, ms. In a roll call, some members of the healed cluster call all others, and every call
 * must arrive. The value is the default timeout of ask().
 */
const ROLL_CALL_MS = 5000;
/** If a process has waited this long for a CPU, ms, declaring it dead does not count as an error. */
const STARVED_MS = 200;
/**
 * Maximum number of attempts at a roll call (see ROLL_CALL_MS) per checkpoint. A roll call is repeated if CPU
 * starvation has disturbed it. The result of the last attempt counts even if it was disturbed.
 */
const ROLL_CALLS_MAX = 4;
/**
 * Maximum number of members that call all others at a checkpoint. Half of the callers are the youngest members, and the
 * other half are chosen at random.
 */
const CALLERS_MAX = 8;
/** The pause between two comparisons of the views grows from the first value to the second, ms. */
const POLL_MS = { first: 250, max: 2000 } as const;

interface Process {
  readonly processId: ProcessId;
  pausedUntilMs: number;
}

/** Drives the members of a testbed, and records the history. */
export class ChaosRun {
  readonly history: Entry[] = [];
  /** The longest time that a healed cluster needed to agree, ms. */
  slowestAgreementMs = 0;
  /** The number of roll calls that were repeated because a member was starved of CPU and declared dead. */
  repeatedRollCalls = 0;
  readonly testbed: Testbed;
  readonly #workload: Workload;
  /** Running processes by name, the oldest first. */
  readonly #processes = new Map<string, Process>();
  readonly #starts = new Map<string, number>();
  /** Number of members that have got each call. */
  readonly #receipts = new Map<CallId, number>();

  constructor(testbed: Testbed, seed: number) {
    this.testbed = testbed;
    this.#workload = new Workload(seed);
  }

  /** Starts a member, which registers an instance. */
  async start(placement: Placement): Promise<void> {
    const { name } = placement;
    const count = (this.#starts.get(name) ?? 0) + 1;
    const processId = `${name}#${count}`;
    this.#starts.set(name, count);
    this.history.push({ type: 'started', processId, atMs: this.testbed.nowMs });
    await this.testbed.start(placement, processId, (report) => {
      if (report.type === 'received') this.#receipts.set(report.id, (this.#receipts.get(report.id) ?? 0) + 1);
      this.history.push({ ...report, processId, atMs: this.testbed.nowMs });
    });
    this.#processes.set(name, { processId, pausedUntilMs: 0 });
    this.testbed.perform(name, this.#workload.register(processId));
  }

  async stop(name: string, how: 'leave' | 'kill'): Promise<void> {
    const { processId } = this.#process(name);
    this.#processes.delete(name);
    await this.testbed.stop(name, how);
    this.history.push({ type: 'ended', processId, atMs: this.testbed.nowMs });
  }

  pause(name: string, ms: number): void {
    this.#process(name).pausedUntilMs = this.testbed.nowMs + ms;
    this.testbed.pause(name, ms);
  }

  /** Lets `ms` pass, while a random member runs one operation every `everyMs`. */
  async work(ms: number, everyMs = 100): Promise<void> {
    const testbed = this.testbed;
    for (const endMs = testbed.nowMs + ms; testbed.nowMs < endMs; ) {
      const awake = [...this.#processes.values()].filter(({ pausedUntilMs }) => pausedUntilMs < testbed.nowMs);
      if (awake.length > 0) {
        const { processId } = this.#workload.pick(awake);
        for (const operation of this.#workload.next(processId, this.#processIds()))
          testbed.perform(nameOf(processId), operation);
      }
      await testbed.wait(Math.min(everyMs, endMs - testbed.nowMs));
    }
  }

  /**
   * Cuts a member of a settled cluster off for `ms`. Meanwhile, mass-loss protection must keep the member's registry
   * from dropping any instance.
   */
  async isolate(name: string, ms: number): Promise<void> {
    const testbed = this.testbed;
    testbed.perform(name, { kind: 'watch', isOn: true });
    await testbed.setNetwork({ isCut: splitOff(name) });
    await testbed.wait(ms);
    testbed.perform(name, { kind: 'watch', isOn: false });
    await testbed.view(name);
    await testbed.setNetwork({});
  }

  /**
   * Has the member `name` rotate the encryption key, waits for that call to end, and has all processes list their keys.
   */
  async rotate(name: string, key: string, isHealthy: boolean): Promise<void> {
    const testbed = this.testbed;
    const operation = this.#workload.rotate(this.#process(name).processId, key, isHealthy);
    testbed.perform(name, operation);
    for (const endMs = testbed.nowMs + REPAIR_MS; testbed.nowMs < endMs; await testbed.wait(POLL_MS.first))
      if (!(await testbed.view(name)).openCalls.includes(operation.id)) break;
    for (const other of this.#processes.keys()) testbed.perform(other, { kind: 'listKeys' });
  }

  /**
   * Ends all faults and waits until the members agree. They must agree on the membership within `mergeMs`, and on maps
   * and registries within a further REPAIR_MS. Then it runs a roll call. Throws when the history so far breaks a
   * guarantee.
   */
  async settle(mergeMs = MERGE_MS): Promise<void> {
    const testbed = this.testbed;
    const pausedUntilMs = Math.max(...[...this.#processes.values()].map((one) => one.pausedUntilMs));
    await testbed.wait(Math.max(0, pausedUntilMs - testbed.nowMs));
    await testbed.setNetwork({});
    for (const name of this.#processes.keys()) testbed.setClock(name, 0);
    for (let left = ROLL_CALLS_MAX; left > 0; left--) {
      const starved = this.#watchStarvation();
      if (!(await this.#checkpoint(mergeMs))) break;
      const rollCall = await this.#callRoll();
      if (left > 1 && starved()) this.repeatedRollCalls++;
      else {
        this.history.push(rollCall);
        break;
      }
    }
    const [problem, ...others] = checkHistory(this.history);
    if (problem) throw new Error(others.length > 0 ? `${problem} (and ${others.length} more)` : problem);
  }

  /**
   * Waits for the members to agree, and records their views in the history. Returns false if they do not agree in time.
   */
  async #checkpoint(mergeMs: number): Promise<boolean> {
    const testbed = this.testbed;
    const healedMs = testbed.nowMs;
    let views = await this.#viewsWithout(membershipProblem, mergeMs);
    if (!membershipProblem(views)) views = await this.#viewsWithout(agreementProblem, REPAIR_MS);
    this.slowestAgreementMs = Math.max(this.slowestAgreementMs, testbed.nowMs - healedMs);
    this.history.push({ type: 'checkpoint', views, atMs: testbed.nowMs });
    if (agreementProblem(views)) return false;
    this.#workload.onAgreed(views[0]?.versions ?? {});
    return true;
  }

  /**
   * Starts watching for CPU starvation. On a busy machine, starvation can pause a process although the schedule has no
   * such fault. Returns a function that is true if, since this call, a member was both starved (according to the
   * operating system) and suspected or declared dead. Either means a longer pause than
   * a delivery report must tolerate.
   */
  #watchStarvation(): () => boolean {
    const testbed = this.testbed;
    const since = this.history.length;
    const before = [...this.#processes.keys()].map((name) => [name, testbed.starvedMs(name)] as const);
    const wasAccused = (name: string): boolean =>
      this.history
        .slice(since)
        .some((entry) => entry.type === 'event' && ['suspect', 'dead'].includes(entry.event) && entry.member === name);
    return () => before.some(([name, ms]) => testbed.starvedMs(name) - ms >= STARVED_MS && wasAccused(name));
  }

  async #callRoll(): Promise<Entry> {
    const testbed = this.testbed;
    const processIds = this.#processIds();
    const drawn = Array.from({ length: CALLERS_MAX / 2 }, () => this.#workload.pick(processIds));
    const callers = processIds.length <= CALLERS_MAX ? processIds : [...processIds.slice(-CALLERS_MAX / 2), ...drawn];
    const calls: CallId[] = [];
    for (const processId of new Set(callers)) {
      for (const operation of this.#workload.rollCall(processId, processIds)) {
        calls.push(operation.id);
        testbed.perform(nameOf(processId), operation);
      }
    }
    const isOpen = (views: readonly View[]): boolean =>
      calls.some((id) => (this.#receipts.get(id) ?? 0) < processIds.length - 1) ||
      views.some(({ openCalls }) => openCalls.length > 0);
    await this.#viewsWithout(isOpen, ROLL_CALL_MS);
    return { type: 'rollCall', calls, processIds, atMs: testbed.nowMs };
  }

  /** Polls all members' views until `problemOf` finds no problem or `limitMs` has passed. Returns the last views. */
  async #viewsWithout(problemOf: (views: readonly View[]) => unknown, limitMs: number): Promise<View[]> {
    const testbed = this.testbed;
    const endMs = testbed.nowMs + limitMs;
    for (let pauseMs: number = POLL_MS.first; ; pauseMs = Math.min(1.25 * pauseMs, POLL_MS.max)) {
      const views = await Promise.all([...this.#processes.keys()].map((name) => testbed.view(name)));
      if (!problemOf(views) || testbed.nowMs >= endMs) return views;
      await testbed.wait(Math.min(pauseMs, endMs - testbed.nowMs));
    }
  }

  #processIds(): ProcessId[] {
    return [...this.#processes.values()].map(({ processId }) => processId);
  }

  #process(name: string): Process {
    const found = this.#processes.get(name);
    if (!found) throw new Error(`no member with the name ${name} runs`);
    return found;
  }
}
