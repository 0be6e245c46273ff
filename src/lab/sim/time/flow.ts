import { atNextTurn } from '../../../cluster/bridge/system-clock.ts';
import type { Process, Step, Timeline } from './timeline.ts';

/** Virtual time advances by at most this much before the real event loop gets a turn, ms. */
const SLICE_MS = 1000;

/** A pending wait() call. It resolves when `condition` is true, or when virtual time reaches `endMs`. */
interface Wait {
  readonly endMs: number;
  readonly condition: () => boolean;
  readonly done: (isMet: boolean) => void;
  readonly fail: (error: unknown) => void;
}

/** A pending during() call: a promise that a node's program awaits. It is dropped when the node's process ends. */
interface Call {
  readonly node: Process;
  readonly life: number;
}

/**
 * Advances virtual time, but only while a wait() or during() call is pending. Whenever the program under test has
 * received input, the real event loop runs once before time advances further, so that pending promises can settle. The
 * program therefore acts at the right virtual moment, and in the same order in each run.
 */
export class Flow {
  readonly #timeline: Timeline;
  readonly #waits = new Set<Wait>();
  readonly #calls = new Set<Call>();
  #isFlowing = false;
  #hasInput = false;
  #isStopped = false;

  /** `tick` is called whenever `tickMs` have passed. */
  constructor(timeline: Timeline, tick?: (ms: number) => void, tickMs = 1) {
    this.#timeline = timeline;
    if (!tick) return;
    const step: Step = {
      node: { isUp: true, life: 0, pausedUntilMs: 0, stepMs: 0 },
      life: 0,
      run: () => {
        timeline.in(tickMs, step);
        // `tick` may fire one of the test's timers, and we cannot tell whether it does. So count each tick as input,
        // which lets promises settle before time advances further.
        this.onInput();
        tick(tickMs);
      },
    };
    timeline.in(tickMs, step);
  }

  /** Call this when the program under test has received something. */
  onInput(): void {
    this.#hasInput = true;
  }

  /** Resolves with true when the condition is true, and with false at `endMs`. */
  wait(endMs: number, condition: () => boolean): Promise<boolean> {
    return new Promise((done, fail) => {
      this.#waits.add({ endMs, condition, done, fail });
      this.#start();
    });
  }

  /** Advances virtual time until `promise` settles, or until the process of `node`, which awaits it, ends. */
  during<T>(node: Process, promise: Promise<T>): Promise<T> {
    const call: Call = { node, life: node.life };
    this.#calls.add(call);
    this.#start();
    const end = (): void => void this.#calls.delete(call);
    promise.then(end, end);
    return promise;
  }

  /** Time never advances again, and the pending waits never settle. */
  stop(): void {
    this.#isStopped = true;
    this.#waits.clear();
  }

  #start(): void {
    if (this.#isFlowing) return;
    this.#isFlowing = true;
    // Start in the next turn of the event loop, so that pending promises settle before virtual time advances.
    atNextTurn(this.#step);
  }

  // This is a callback and not an async loop. It may run once per virtual ms, and under a test runner a promise costs
  // more than a turn of the event loop.
  readonly #step = (): void => {
    this.#isFlowing = !this.#isStopped && (this.#waits.size > 0 || this.#isCalling());
    if (!this.#isFlowing) return;
    atNextTurn(this.#step);
    try {
      this.#advance();
    } catch (error) {
      // A listener or a checker has thrown. Reject all pending waits with the error, or rethrow it if there are none.
      if (this.#waits.size === 0) throw error;
      for (const { fail } of this.#waits) fail(error);
      this.#waits.clear();
    }
  };

  /** Advances time until the program has received something or a wait is over. */
  #advance(): void {
    if (this.#answer(false)) return;
    let endMs = this.#timeline.nowMs + SLICE_MS;
    for (const wait of this.#waits) endMs = Math.min(endMs, wait.endMs);
    this.#hasInput = false;
    const isBefore = this.#timeline.drive(endMs, () => this.#hasInput || this.#isMet());
    this.#answer(!isBefore);
  }

  #isCalling(): boolean {
    for (const call of this.#calls) {
      if (call.node.isUp && call.node.life === call.life) return true;
      this.#calls.delete(call);
    }
    return false;
  }

  #isMet(): boolean {
    for (const { condition } of this.#waits) if (condition()) return true;
    return false;
  }

  /**
   * Resolves the waits whose condition is true. Once all steps of the current moment have run, it also resolves those
   * whose time is up. Returns true when it has resolved any.
   */
  #answer(isAllDone: boolean): boolean {
    const before = this.#waits.size;
    for (const wait of this.#waits) {
      const isMet = wait.condition();
      if (!isMet && !(isAllDone && wait.endMs <= this.#timeline.nowMs)) continue;
      this.#waits.delete(wait);
      wait.done(isMet);
    }
    return this.#waits.size < before;
  }
}
