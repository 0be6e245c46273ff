// What the searches have run and found. Both files are committed.
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import type { TrialKind } from '../../test/trials/index.ts';
import { ACTORS, MAPS, MEMBERSHIP, MESSAGES, SHARDS } from '../checks/features.ts';
import { git } from '../helpers/git.ts';

const SEARCHED = 'test/lab/sim/searched.json';
/** test/lab/sim/failed-seeds.test.ts runs each of these. */
const FAILED = 'test/lab/sim/failed-seeds.json';

/** For each kind of trial: the feature that it concerns, and the seeds that a release needs. */
export const KINDS: Readonly<Record<TrialKind, { readonly feature: readonly string[]; readonly needed: number }>> = {
  membership: { feature: MEMBERSHIP, needed: 1 },
  zones: { feature: [...MEMBERSHIP, 'src/features/layers/zones'], needed: 1 },
  cuts: { feature: MEMBERSHIP, needed: 1 },
  changes: { feature: [...MEMBERSHIP, ...MAPS], needed: 1 },
  detector: { feature: MEMBERSHIP, needed: 1 },
  starved: { feature: MEMBERSHIP, needed: 500 },
  overload: { feature: MEMBERSHIP, needed: 500 },
  splits: { feature: MEMBERSHIP, needed: 1 },
  maps: { feature: MAPS, needed: 1 },
  soak: { feature: MAPS, needed: 500 },
  messages: { feature: MESSAGES, needed: 1000 },
  chaos: { feature: [...MEMBERSHIP, ...MAPS, ...MESSAGES], needed: 1 },
  shards: { feature: SHARDS, needed: 1 },
  actors: { feature: ACTORS, needed: 1 },
};

export interface Failure {
  readonly kind: TrialKind;
  readonly seed: number;
  readonly problem: string;
}

type Searched = Partial<Record<TrialKind, { readonly state: string; readonly passed: number }>>;

const read = <T>(file: string): T => JSON.parse(readFileSync(file, 'utf8'));
const write = (file: string, value: unknown): void => writeFileSync(file, `${JSON.stringify(value, undefined, 2)}\n`);

/** Changes with the sources of the feature, and when a release is recorded. */
function stateOf(kind: TrialKind, commit: string): string {
  const sources = git('ls-tree', '-r', commit, '--', ...KINDS[kind].feature);
  const releases = git('ls-tree', '-d', '--name-only', commit, 'test/released/');
  return createHash('sha256').update(`${sources} ${releases}`).digest('hex').slice(0, 12);
}

/** The number of passed seeds that count for this commit. */
export function passedSeeds(kind: TrialKind, commit: string): number {
  const entry = read<Searched>(SEARCHED)[kind];
  return entry?.state === stateOf(kind, commit) ? entry.passed : 0;
}

export function recordPassed(kind: TrialKind, commit: string, count: number): void {
  const entry = { state: stateOf(kind, commit), passed: passedSeeds(kind, commit) + count };
  write(SEARCHED, { ...read<Searched>(SEARCHED), [kind]: entry });
}

export function recordFailure(failure: Failure): void {
  write(FAILED, [...read<Failure[]>(FAILED), failure]);
}
