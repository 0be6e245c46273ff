import { type Entry, nameOf } from '../../src/lab/sim/chaos/program.ts';
import type { ChaosRun } from '../../src/lab/sim/chaos/run.ts';
import { describeSchedule, drawSchedule, playSchedule, type Scale } from '../../src/lab/sim/chaos/schedule.ts';
import type { LanOptions } from './lan.ts';
import type { NamespaceTestbed } from './namespace-testbed.ts';

export interface Scenario {
  readonly name: string;
  /** What must hold. */
  readonly claim: string;
  readonly lan?: LanOptions;
  /**
   * True: it asserts that nobody is declared dead, or loads the machine, so no other scenario runs beside it.
   */
  readonly isExclusive?: boolean;
  /** Throws when the claim does not hold. */
  play(run: ChaosRun, testbed: NamespaceTestbed, seed: number): Promise<void>;
}

const POLL_MS = 100;
const RANDOM_SCALE: Scale = { members: 7, faultsMs: 100_000, gapMs: 3000, operationMs: 100 };

export function randomScenario(seed: number): Scenario {
  const steps = drawSchedule(seed, RANDOM_SCALE);
  return {
    name: `seed-${seed}`,
    claim: describeSchedule(steps),
    play: (run) => playSchedule(run, steps, RANDOM_SCALE),
  };
}

/** Starts members in this order, all but the first with the first as their seed, and lets them settle. */
export async function form(run: ChaosRun, seed: string, ...others: string[]): Promise<void> {
  await run.start({ name: seed, seeds: [] });
  for (const name of others) await run.start({ name, seeds: [seed] });
  await run.settle();
}

/** Waits until the condition holds. Throws after `limitMs`. */
export async function within(
  testbed: NamespaceTestbed,
  limitMs: number,
  what: string,
  condition: () => boolean | Promise<boolean>,
): Promise<void> {
  const endMs = testbed.nowMs + limitMs;
  while (!(await condition())) {
    if (testbed.nowMs > endMs) throw new Error(`expected within ${limitMs} ms: ${what}`);
    await testbed.wait(POLL_MS);
  }
}

/** The member events of this type in the history, as "observer subject". */
export function eventsOf({ history }: ChaosRun, event: string): string[] {
  return history.flatMap((entry) =>
    entry.type === 'event' && entry.event === event ? [`${nameOf(entry.processId)} ${entry.member}`] : [],
  );
}

/** The text of a member's first warning with this code. */
export function warningOf({ history }: ChaosRun, name: string, code: string): string | undefined {
  const isIt = (entry: Entry): entry is Entry & { type: 'warning' } =>
    entry.type === 'warning' && entry.code === code && nameOf(entry.processId) === name;
  return history.find(isIt)?.message;
}
