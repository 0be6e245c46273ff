import type { ProtocolEvent } from '../../src/core/protocol/base/types.ts';
import type { SimNode } from '../../src/lab/sim/node/sim-node.ts';
import type { Checker, Simulation } from '../../src/lab/sim/simulation.ts';

/**
 * Checks the cases in which an observer declares a process dead although it is running. The observer must not claim
 * that the process has crashed. It also must not declare the same process dead more often than allow() permits.
 */
export class DeclarationChecker implements Checker {
  readonly name = 'verdicts';
  readonly #simulation: Simulation;
  /** The number of deaths, by observer and subject. */
  readonly #deaths = new Map<string, number>();
  #deathsMax = 0;

  constructor(simulation: Simulation) {
    this.#simulation = simulation;
  }

  /**
   * Resets the counts, and sets how often each observer may declare each running process dead. Call this when
   * reachability changes.
   */
  allow(deathsMax: 0 | 1): void {
    this.#deaths.clear();
    this.#deathsMax = deathsMax;
  }

  event(node: SimNode, event: ProtocolEvent, nowMs: number): void {
    if (event.type !== 'dead') return;
    const { name, crashed, startedMs } = event.member;
    const subject = this.#simulation.node(name);
    if (!subject.isUp || subject.startedMs !== startedMs) return;
    const pair = `${node.name} declared the running ${name}`;
    if (crashed) throw new Error(`${this.name}: at ${nowMs} ms ${pair} crashed`);
    const deaths = (this.#deaths.get(pair) ?? 0) + 1;
    this.#deaths.set(pair, deaths);
    if (deaths > this.#deathsMax)
      throw new Error(`${this.name}: at ${nowMs} ms ${pair} dead${deaths > 1 ? ' again' : ''}`);
  }
}
