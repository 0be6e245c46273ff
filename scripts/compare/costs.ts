// When the observations of one build count as worse than those of another.

/** For each kind of observation: by how much it must exceed FACTOR times the oracle's value. */
const SLACK = {
  ms: 300,
  MB: 20,
  missing: 5,
  twice: 5,
  error: 5,
  callbacks: 5,
  'at once': 5,
  highest: 0,
  order: 0,
  warning: 0,
  unhandled: 0,
  'never settles': 0,
} as const;
const FACTOR = 1.5;

type Kind = keyof typeof SLACK;
/** The kinds that are a loss or a wrong result. The others are costs, which a change may have. */
const FAULTS: readonly Kind[] = ['missing', 'twice', 'unhandled', 'never settles'];

export type Observation = `${Kind}: ${string}`;
/** What one run has observed. More is worse, and what is absent is 0. */
export type Costs = Partial<Record<Observation, number>>;
/** For each case, the costs of each seed. */
export type Runs = Record<string, readonly Costs[]>;

export interface Difference {
  readonly observation: Observation;
  readonly name: string;
  /** The oracle's worst seed, and the other build's best. */
  readonly before: number;
  readonly after: number;
}

/** Lists the costs that are clearly higher in each seed of `ours` than in each seed of `oracle`. */
export function worseIn(oracle: Runs, ours: Runs): Difference[] {
  return Object.entries(ours).flatMap(([name, runs]) =>
    (Object.keys(runs[0] ?? {}) as Observation[]).flatMap((observation) => {
      const before = Math.max(0, ...(oracle[name] ?? []).map((costs) => costs[observation] ?? 0));
      const after = Math.min(...runs.map((costs) => costs[observation] ?? 0));
      return after > FACTOR * before + SLACK[kindOf(observation)] ? { observation, name, before, after } : [];
    }),
  );
}

export function isFault(observation: Observation): boolean {
  return FAULTS.includes(kindOf(observation));
}

function kindOf(observation: Observation): Kind {
  return observation.slice(0, observation.indexOf(':')) as Kind;
}
