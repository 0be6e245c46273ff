// Decides which checks run at the same time.
import assert from 'node:assert/strict';
import { availableParallelism } from 'node:os';

/** How a check uses the machine. `slots` checks of a kind run at once. */
const LOADS = {
  /** Measures time or CPU. */
  alone: { slots: 1, leavesCpu: false },
  /** Takes whole cores, and has timeouts that a low priority could trip. */
  busy: { slots: 2, leavesCpu: false },
  /** Like `busy`, but waits at times. */
  bursty: { slots: 2, leavesCpu: true },
  /** Mostly waits, and holds detection times against limits. */
  timed: { slots: 1, leavesCpu: true },
  /** Mostly waits. */
  waits: { slots: 4, leavesCpu: true },
  /** Has no limit in real time. It runs at the lowest priority, beside the kinds that leave CPU time. */
  computes: { slots: availableParallelism(), leavesCpu: true },
} as const;

export interface Check {
  readonly name: string;
  /** For bash, in the root of the repository. */
  readonly command: string;
  readonly load: keyof typeof LOADS;
  /** Only ends a check that hangs. */
  readonly timeoutMinutes: number;
  /** The name of an earlier check that must have ended. */
  readonly after?: string;
  /** Git pathspecs. While these files are unchanged, a result stays valid. Without them, the check always runs. */
  readonly inputs?: readonly string[];
  /** The marker of the table in the docs that it writes. */
  readonly table?: string;
}

function canShare({ load: a }: Check, { load: b }: Check): boolean {
  return a === b || ([a, b].includes('computes') && LOADS[a].leavesCpu && LOADS[b].leavesCpu);
}

/** Starts the checks in their order. A check overtakes only those that it could run beside. */
export async function schedule(checks: readonly Check[], run: (check: Check) => Promise<void>): Promise<void> {
  const running = new Map<Check, Promise<unknown>>();
  for (let pending = checks; pending.length + running.size > 0; await Promise.race(running.values())) {
    const blocked: Check[] = [];
    for (const check of pending) {
      const others = [...running.keys()];
      const mayStart =
        others.filter(({ load }) => load === check.load).length < LOADS[check.load].slots &&
        [...others, ...blocked].every((other) => canShare(check, other) && other.name !== check.after);
      if (mayStart)
        running.set(
          check,
          run(check).then(() => running.delete(check)),
        );
      else blocked.push(check);
    }
    assert(running.size > 0);
    pending = blocked;
  }
}
