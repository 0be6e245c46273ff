import { HASH_START, hash32 } from '../../../core/util/hash.ts';
import { Prng } from '../../../core/util/prng.ts';
import type { ChaosRun } from './run.ts';
import type { Placement } from './testbed.ts';

/**
 * The shapes of partitions. Each has a number of sides, and `isCut` says whether traffic from side `from` to side `to`
 * is dropped.
 */
const SHAPES = {
  halves: { sides: 2, isCut: (from: number, to: number) => from !== to },
  thirds: { sides: 3, isCut: (from: number, to: number) => from !== to },
  minority: { sides: 5, isCut: (from: number, to: number) => (from === 0) !== (to === 0) },
  'one-way': { sides: 2, isCut: (from: number, to: number) => from < to },
  /** Sides 0 and 1 are cut off from each other, but side 2 reaches both. */
  bridged: { sides: 3, isCut: (from: number, to: number) => from + to === 1 },
} as const;

type Shape = keyof typeof SHAPES;

export type Step =
  | { readonly kind: 'start'; readonly placement: Placement }
  | { readonly kind: 'leave' | 'kill'; readonly name: string }
  | { readonly kind: 'pause' | 'clock' | 'isolate'; readonly name: string; readonly ms: number }
  /** A member's side of the partition is a hash of its name and `salt`, so members that start later have a side too. */
  | { readonly kind: 'network'; readonly shape: Shape | undefined; readonly salt: number; readonly loss: number }
  | { readonly kind: 'rotate'; readonly name: string; readonly key: string; readonly isHealthy: boolean }
  | { readonly kind: 'work'; readonly ms: number }
  | { readonly kind: 'settle' };

export interface Scale {
  readonly members: number;
  /** The total time during which faults are injected, ms. It excludes the time that the cluster gets to recover. */
  readonly faultsMs: number;
  /** Mean time between two faults, ms. */
  readonly gapMs: number;
  /** Time between two operations of the workload, ms. */
  readonly operationMs: number;
}

/**
 * The duration of a long partition, ms. It exceeds both the time for which a dead member stays in the table (30 s) and
 * the time for which the registry's mass-loss protection keeps the instances of dead members (60 s).
 */
const LONG_MS = 130_000;
/**
 * In a 'one-way' or 'bridged' partition, members are declared dead and refute that over and over. This takes minutes to
 * simulate in a large cluster. So in a cluster of at least `members`, such a partition ends after `ms`.
 */
const FLAPPING = { members: 40, ms: 5000 } as const;
/** Faults between two checkpoints. */
const ROUND_FAULTS = 12;
const LOSSES = [0.01, 0.05, 0.1, 0.3] as const;
/** Pause durations, from a brief one to one after which the member is forgotten. */
const PAUSES_MS = [200, 1500, 8000, 40_000] as const;
/**
 * The clock errors to inject, ms. They lie below and above the largest error that maps accept from another member (60
 * s).
 */
const CLOCK_ERRORS_MS = [-300_000, -5000, 5000, 300_000] as const;
/**
 * How long a process stays down, ms. The values cover three cases: it restarts before its failure is detected, after
 * that, or after the others have forgotten it.
 */
const DOWNTIMES_MS = [0, 0, 3000, 3000, 35_000] as const;
/** One in this many runs is encrypted, and begins with a key rotation under a fault. */
const ENCRYPTED_ONE_IN = 8;
export const KEYS = { first: btoa('the first of two'), next: btoa('and the next one') } as const;
/**
 * If the cluster has at least `ISOLATION.members` members, the run begins by isolating one member for `ISOLATION.ms`.
 * This tests the registry's mass-loss protection, which does not apply in smaller clusters.
 */
const ISOLATION = { members: 10, ms: 10_000 } as const;

/** Draws the faults of a chaos run. The same seed and scale give the same steps on any testbed. */
export function drawSchedule(seed: number, scale: Scale): Step[] {
  return new Drawing(seed, scale).steps;
}

/** Executes the steps of a schedule in order. Throws when the cluster violates a guarantee. */
export async function playSchedule(run: ChaosRun, steps: readonly Step[], { operationMs }: Scale): Promise<void> {
  for (const step of steps) {
    if (step.kind === 'start') await run.start(step.placement);
    else if (step.kind === 'pause') run.pause(step.name, step.ms);
    else if (step.kind === 'clock') run.testbed.setClock(step.name, step.ms);
    else if (step.kind === 'isolate') await run.isolate(step.name, step.ms);
    else if (step.kind === 'rotate') await run.rotate(step.name, step.key, step.isHealthy);
    else if (step.kind === 'work') await run.work(step.ms, operationMs);
    else if (step.kind === 'settle') await run.settle();
    else if (step.kind === 'network')
      await run.testbed.setNetwork({ loss: step.loss, isCut: step.shape && partitionOf(step.shape, step.salt) });
    else await run.stop(step.name, step.kind);
  }
}

/** Counts the faults of a schedule: "3 kills, 1 pause". */
export function describeSchedule(steps: readonly Step[]): string {
  const counts = {
    starts: steps.filter(({ kind }) => kind === 'start'),
    leaves: steps.filter(({ kind }) => kind === 'leave'),
    kills: steps.filter(({ kind }) => kind === 'kill'),
    pauses: steps.filter(({ kind }) => kind === 'pause'),
    'clock steps': steps.filter(({ kind }) => kind === 'clock'),
    partitions: steps.filter((step) => step.kind === 'network' && step.shape !== undefined),
    'periods of loss': steps.filter((step) => step.kind === 'network' && step.loss > 0),
    rotations: steps.filter(({ kind }) => kind === 'rotate'),
    checkpoints: steps.filter(({ kind }) => kind === 'settle'),
  };
  return Object.entries(counts)
    .map(([name, { length }]) => `${name}: ${length}`)
    .join(', ');
}

function partitionOf(shape: Shape, salt: number): (from: string, to: string) => boolean {
  const { sides, isCut } = SHAPES[shape];
  const known = new Map<string, number>();
  const sideOf = (name: string): number => {
    if (!known.has(name)) known.set(name, new Prng(hash32(HASH_START, name) ^ salt).below(sides));
    return known.get(name) as number;
  };
  return (from, to) => isCut(sideOf(from), sideOf(to));
}

class Drawing {
  readonly steps: Step[] = [];
  readonly #random: Prng;
  readonly #scale: Scale;
  /** Seeds keep their names and addresses. All other members may be replaced. */
  readonly #seeds: readonly string[];
  readonly #running = new Map<string, Placement>();
  readonly #pausedUntilMs = new Map<string, number>();
  #key: string | undefined;
  #pods = 0;
  #nowMs = 0;

  constructor(seed: number, scale: Scale) {
    this.#random = new Prng(seed);
    this.#scale = scale;
    this.#key = seed % ENCRYPTED_ONE_IN === 2 ? KEYS.first : undefined;
    this.#seeds = ['seed-1', 'seed-2'].slice(0, 1 + this.#random.below(2));
    // The first process of a cluster often has no seeds of its own.
    const isFirstAlone = this.#random.below(2) === 0;
    for (const [i, name] of this.#seeds.entries())
      this.#start({ name, seeds: i === 0 && isFirstAlone ? [] : this.#seeds });
    while (this.#running.size < scale.members) this.#start(this.#newPod());
    this.steps.push({ kind: 'settle' });
    if (scale.members >= ISOLATION.members)
      this.steps.push({ kind: 'isolate', name: 'pod-1', ms: ISOLATION.ms }, { kind: 'settle' });
    if (this.#key) this.#rotate();
    for (let faults = 1; this.#nowMs < scale.faultsMs; faults++) {
      this.#fault();
      this.#work(Math.ceil(2 * scale.gapMs * this.#random.unit()));
      if (faults % ROUND_FAULTS === 0 || this.#nowMs >= scale.faultsMs) this.steps.push({ kind: 'settle' });
    }
  }

  #fault(): void {
    const roll = this.#random.below(17);
    const isPod = ({ name }: Placement): boolean => !this.#seeds.includes(name);
    if (roll < 2) this.#restart(this.#some(1, (placement) => !isPod(placement)));
    else if (roll < 5) this.#restart(this.#some(1, isPod), roll === 4);
    else if (roll < 8) this.#replace(this.#some(1, isPod));
    else if (roll < 9) this.#replace(this.#some(Math.ceil(this.#scale.members / 4), isPod));
    else if (roll < 11) for (const { name } of this.#some(1, () => true)) this.#pause(name);
    else if (roll < 12) this.#network(undefined, this.#pick(LOSSES));
    else if (roll < 13) this.#network(undefined, 0);
    else if (roll === 16) for (const { name } of this.#some(1, () => true)) this.#stepClock(name);
    else {
      const shape = this.#pick(Object.keys(SHAPES) as Shape[]);
      this.#network(shape, 0);
      if (this.#scale.members >= FLAPPING.members && (shape === 'one-way' || shape === 'bridged')) {
        this.#work(FLAPPING.ms);
        this.#network(undefined, 0);
      } else if (roll === 15) this.#work(LONG_MS);
    }
  }

  #rotate(): void {
    const [paused, caller] = this.#some(2, () => true) as [Placement, Placement];
    if (this.#random.below(3) === 0) this.#pause(paused.name);
    else this.#network(this.#pick(['halves', 'thirds', 'minority', undefined] as const), this.#pick([0, ...LOSSES]));
    this.#work(this.#pick(DOWNTIMES_MS));
    const rotation = { kind: 'rotate', name: caller.name, key: KEYS.next } as const;
    this.steps.push({ ...rotation, isHealthy: false }, { kind: 'settle' }, { ...rotation, isHealthy: true });
    this.#key = KEYS.next;
  }

  #restart(placements: readonly Placement[], isMoved = false): void {
    this.#stop(placements);
    for (const placement of placements) this.#start({ ...placement, isMoved });
  }

  #replace(placements: readonly Placement[]): void {
    this.#stop(placements);
    for (let i = 0; i < placements.length; i++) this.#start(this.#newPod());
  }

  #stop(placements: readonly Placement[]): void {
    const kind = this.#pick(['leave', 'kill'] as const);
    for (const { name } of placements) {
      this.#running.delete(name);
      this.steps.push({ kind, name });
    }
    this.#work(this.#pick(DOWNTIMES_MS));
  }

  #start(placement: Placement): void {
    this.#running.set(placement.name, placement);
    this.steps.push({ kind: 'start', placement: { ...placement, key: this.#key } });
  }

  #pause(name: string): void {
    const ms = this.#pick(PAUSES_MS);
    this.#pausedUntilMs.set(name, this.#nowMs + ms);
    this.steps.push({ kind: 'pause', name, ms });
  }

  #stepClock(name: string): void {
    this.steps.push({ kind: 'clock', name, ms: this.#pick(CLOCK_ERRORS_MS) });
  }

  #network(shape: Shape | undefined, loss: number): void {
    this.steps.push({ kind: 'network', shape, salt: this.#random.next(), loss });
  }

  #work(ms: number): void {
    this.#nowMs += ms;
    if (ms > 0) this.steps.push({ kind: 'work', ms });
  }

  #newPod(): Placement {
    return { name: `pod-${++this.#pods}`, seeds: this.#seeds, isBehindNat: this.#random.below(4) === 0 };
  }

  /** Up to `count` running members that are not paused. */
  #some(count: number, isWanted: (placement: Placement) => boolean): Placement[] {
    const left = [...this.#running.values()].filter(
      (placement) => isWanted(placement) && (this.#pausedUntilMs.get(placement.name) ?? -1) < this.#nowMs,
    );
    return Array.from({ length: Math.min(count, left.length) }).flatMap(() =>
      left.splice(this.#random.below(left.length), 1),
    );
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)] as T;
  }
}
