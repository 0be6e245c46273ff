import type { GossipEvent } from '../../protocol/base/types.ts';
import type { SimNode } from '../node/sim-node.ts';
import type { Checker } from '../simulation.ts';

/**
 * Checks that dead members stay dead. After `bury()`, which says that all nodes agree, no node may report
 * that one of them has joined or is alive. Before that, a node may not have heard of the death yet and still
 * pass on that the member is alive.
 */
export class TombstoneChecker implements Checker {
  readonly name = 'tombstones';
  #buried: ReadonlySet<string> = new Set();

  /** From now on all nodes agree that these members are gone. */
  bury(names: Iterable<string>): void {
    this.#buried = new Set(names);
  }

  event(node: SimNode, event: GossipEvent, nowMs: number): void {
    if (event.type !== 'join' && event.type !== 'alive') return;
    const { name } = event.member;
    if (this.#buried.has(name)) {
      throw new Error(
        `${this.name}: at ${nowMs} ms ${node.name} heard "${event.type}" of ${name}, which is gone for all`,
      );
    }
  }
}
