import type { ProtocolEvent } from '../../../core/protocol/base/types.ts';
import type { SimNode } from '../node/sim-node.ts';
import type { Checker, Simulation } from '../simulation.ts';

/**
 * Counts members that were declared dead while their process was running. With `max` it throws above that
 * number; by default it only counts.
 */
export class FalsePositiveChecker implements Checker {
  readonly name = 'false positives';
  readonly #isUp: (member: string) => boolean;
  readonly #max: number;
  /** Number of dead declarations about running members, summed over all observers. */
  count = 0;
  /** Names of the members that were declared dead while they were running. */
  readonly members = new Set<string>();

  /** `isUp` says whether a member runs. More than `max` dead declarations of running members are a violation. */
  constructor(isUp: (member: string) => boolean, max = Number.POSITIVE_INFINITY) {
    this.#isUp = isUp;
    this.#max = max;
  }

  event(node: SimNode, event: ProtocolEvent, nowMs: number): void {
    if (event.type !== 'dead' || !this.#isUp(event.member.name)) return;
    this.count++;
    this.members.add(event.member.name);
    if (this.count > this.#max) {
      throw new Error(
        `${this.name}: at ${nowMs} ms ${node.name} declared ${event.member.name} dead, whose process runs`,
      );
    }
  }

  /** A checker for the nodes of this simulation, which throws above `max` false positives. */
  static of(simulation: Simulation, max?: number): FalsePositiveChecker {
    return new FalsePositiveChecker((name) => simulation.nodes.get(name)?.isUp ?? false, max);
  }
}

/**
 * Checks that healthy members never declare each other dead. A member is healthy if it has been running and able to
 * reach a majority of the cluster the whole time. The test lists all other members in `faulty`.
 */
export class MajorityChecker implements Checker {
  readonly name = 'majority';
  /** The members that were cut off, paused or stopped at some time. Add each one before its fault begins. */
  readonly faulty = new Set<string>();

  event(node: SimNode, event: ProtocolEvent, nowMs: number): void {
    if (event.type !== 'dead' || this.faulty.has(node.name) || this.faulty.has(event.member.name)) return;
    throw new Error(
      `${this.name}: at ${nowMs} ms ${node.name} declared ${event.member.name} dead, and no fault had touched either`,
    );
  }
}

/**
 * Checks that dead members stay dead. Call `bury()` once all nodes agree that some members are gone. From then on, no
 * node may report that one of these members has joined or is alive. Earlier reports are allowed, because a node that
 * has not learned of the death may still gossip that the member is alive.
 */
export class TombstoneChecker implements Checker {
  readonly name = 'tombstones';
  #buried: ReadonlySet<string> = new Set();

  /** From now on all nodes agree that these members are gone. */
  bury(names: Iterable<string>): void {
    this.#buried = new Set(names);
  }

  event(node: SimNode, event: ProtocolEvent, nowMs: number): void {
    if (event.type !== 'join' && event.type !== 'alive') return;
    const { name } = event.member;
    if (this.#buried.has(name)) {
      throw new Error(
        `${this.name}: at ${nowMs} ms ${node.name} heard "${event.type}" of ${name}, which is gone for all`,
      );
    }
  }
}
