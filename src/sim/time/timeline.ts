import { EventHeap } from './event-heap.ts';

/**
 * Maximum number of steps at the same virtual time. More steps probably mean that engines trigger each other in an
 * endless loop.
 */
const STEPS_AT_ONE_TIME_MAX = 1_000_000;

/** What the timeline needs to know of a node. */
export interface Process {
  readonly isUp: boolean;
  readonly life: number;
  pausedUntilMs: number;
  readonly stepMs: number;
  /** The CPU that the process shares with others. When undefined, it has its own CPU, and its work takes no time. */
  readonly cpu?: Processor | undefined;
}

/** A CPU for which processes compete. */
export interface Processor {
  /** False when the step has to wait. It is then put on the timeline again when its process runs. */
  admits(step: Step): boolean;
  /** Charges the running process for this much work, in µs of one core. */
  charge(us: number): void;
}

/** Something that happens to a node at a certain time, if the node has not restarted. */
export interface Step {
  readonly node: Process;
  /** The process of the node to which the step belongs. A crash ends it. */
  readonly life: number;
  run(): void;
  /** Called instead of running the step, when its process has ended. */
  drop?(): void;
}

/** Virtual time and the future steps. */
export class Timeline {
  nowMs = 0;
  /** Number of finished steps. */
  steps = 0;
  readonly #heap = new EventHeap<Step>();
  readonly #seed: number;

  /** `seed` is only used in error messages. */
  constructor(seed: number) {
    this.#seed = seed;
  }

  /** Runs a step after `inMs`. */
  in(inMs: number, step: Step): void {
    this.#heap.push(this.nowMs + inMs, step);
  }

  /** Like in(), for a function that belongs to a node. */
  at(inMs: number, node: Process, run: () => void): void {
    this.in(inMs, { node, life: node.life, run });
  }

  /** Like at(), after this many ms of the node's clock. The returned function cancels it. */
  timer(ms: number, node: Process & { readonly msPerTick: number }, run: () => void): () => void {
    let isWanted = true;
    this.at(ms * node.msPerTick, node, () => {
      if (isWanted) run();
    });
    return () => {
      isWanted = false;
    };
  }

  /**
   * Removes and returns the next step, provided that it is due now, belongs to the same process as the given step, and
   * satisfies `is`. The caller has to run it.
   */
  also<T extends Step>({ node, life }: Step, is: (step: Step) => step is T): T | undefined {
    const next = this.#heap.next;
    if (this.#heap.nextMs !== this.nowMs || next === undefined || next.node !== node || next.life !== life)
      return undefined;
    if (!is(next)) return undefined;
    this.#heap.pop();
    this.steps++;
    return next;
  }

  /** Runs steps in order until the condition is true (returns true) or `endMs` is reached. */
  drive(endMs: number, condition?: () => boolean): boolean {
    const heap = this.#heap;
    let stepsAtOnce = 0;
    for (let nextMs = heap.nextMs; nextMs !== undefined && nextMs <= endMs; nextMs = heap.nextMs) {
      const step = heap.pop() as Step;
      stepsAtOnce = nextMs > this.nowMs ? 0 : stepsAtOnce + 1;
      if (stepsAtOnce > STEPS_AT_ONE_TIME_MAX) {
        throw new Error(`hearsay: ${stepsAtOnce} steps at ${this.nowMs} ms without time going on (seed ${this.#seed})`);
      }
      this.nowMs = nextMs;
      const { node } = step;
      if (!node.isUp || node.life !== step.life) {
        step.drop?.();
        continue;
      }
      if (node.pausedUntilMs > nextMs) {
        heap.push(node.pausedUntilMs, step);
        continue;
      }
      if (node.cpu?.admits(step) === false) continue;
      if (node.stepMs > 0) node.pausedUntilMs = nextMs + node.stepMs;
      this.steps++;
      step.run();
      if (condition?.()) return true;
    }
    this.nowMs = Math.max(this.nowMs, endMs);
    return false;
  }
}
