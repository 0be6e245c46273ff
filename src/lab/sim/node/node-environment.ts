import type { Address } from '../../../core/util/address.ts';
import type { Clock, Timers } from '../../../core/util/clock.ts';
import type { Flow } from '../time/flow.ts';
import type { Timeline } from '../time/timeline.ts';
import type { SimNode } from './sim-node.ts';

/** The simulation from the point of view of a node's program, for one process of the node. */
export interface NodeEnvironment {
  readonly clock: Clock;
  readonly lastingClock: Timers;
  /** Runs `step`, which calls the node's engine, and then carries out the actions that the engine has requested. */
  turn<T>(step: (nowMs: number) => T): T;
  /** Resolves a node's name to its address. */
  addressOf(name: string): Address | undefined;
  /** True while the program of this node is blocked, which a real node would announce as a stall. */
  isBlocked(name: string): boolean;
  /** False while the node with this name runs without a Cluster. */
  hasProgram(name: string): boolean;
  /** Tells the simulation that the program has received an answer, so that it lets the program's promises settle. */
  onInput(): void;
  /** Ends the node. */
  stop(): void;
}

/** Simulates a blocked event loop: for `ms`, all callbacks of a node's program are held back. */
export function blockProgram(node: SimNode, ms: number, timeline: Timeline, flow: Flow): void {
  const backlog = [...(node.backlog ?? [])];
  node.backlog = backlog;
  timeline.at(ms, node, () => {
    if (node.backlog !== backlog) return;
    node.backlog = undefined;
    flow.onInput();
    for (const run of backlog) run();
  });
}

/** The clock for a node's program. After a crash it never calls back. */
export function clockOf(node: SimNode, timeline: Timeline, flow: Flow): Clock {
  const { life } = node;
  const asInput =
    (run: () => void): (() => void) =>
    () => {
      flow.onInput();
      if (node.backlog) node.backlog.push(run);
      else run();
    };
  return {
    now: () => node.clockMs(timeline.nowMs),
    wallMs: () => node.wallMs(timeline.nowMs),
    // Ignore calls from an ended process, whose promises may still be running.
    soon: (run) => node.life === life && timeline.at(0, node, asInput(run)),
    after: (ms, run) => {
      // Cancelling the timeline's timer is not enough: it may have fired already, with its callback held back by
      // blockProgram(). So the callback also checks this flag.
      let isWanted = node.life === life;
      const cancel = timeline.timer(
        ms,
        node,
        asInput(() => isWanted && run()),
      );
      return () => {
        isWanted = false;
        cancel();
      };
    },
    during: (promise) => flow.during(node, promise),
  };
}

/** A clock that goes on after a program has stopped its node, and ends when the node crashes. */
export function lastingClock(node: SimNode, hasStopped: () => boolean, timeline: Timeline, flow: Flow): Timers {
  const { life } = node;
  const owner = {
    get isUp(): boolean {
      return hasStopped() || (node.isUp && node.life === life);
    },
    life: 0,
    pausedUntilMs: 0,
    stepMs: 0,
    msPerTick: 1,
  };
  return {
    now: () => timeline.nowMs,
    after: (ms, run) =>
      timeline.timer(ms, owner, () => {
        flow.onInput();
        run();
      }),
    during: (promise) => flow.during(owner, promise),
  };
}
