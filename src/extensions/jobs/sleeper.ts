import { textOf } from '../../core/util/bytes.ts';
import type { Cluster, Question } from '../../index.ts';

const TOPIC = 'hearsay.jobs';
/** Long waits are counted in steps of this length, ms. */
export const TICK_MS = 250;

/** True once a member has left or stopped. Its shutdown may have begun long before. */
export function hasEnded(cluster: Cluster): boolean {
  return !cluster.isReady && (cluster.isStopped || cluster.self.status === 'left');
}

/**
 * Timers on the clock of a Cluster, which is virtual in a simulation. A Cluster does not expose that clock, so a timer
 * is a request to this member itself that stays unanswered until its timeout. Such a timer also ends with the node.
 * Since it takes one of the member's open requests, all waits of the same length share a timer.
 */
export class Sleeper {
  readonly #cluster: Cluster;
  /** The running timers, by their length. */
  readonly #timers = new Map<number, Promise<boolean>>();
  /** By the id of a timer's request, the function that answers it once it has arrived. */
  readonly #requests = new Map<string, ((answer: string) => void) | undefined>();
  #serial = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    cluster.answer((question) => this.#hold(question), { topic: TOPIC });
  }

  /**
   * Resolves with true after `ms`, or sooner if a timer of this length runs already. So a loop takes `ms` for each round
   * but the first. Resolves with false if this member has left or stopped.
   */
  sleep(ms: number): Promise<boolean> {
    const timer = this.#timers.get(ms) ?? this.#run(ms).finally(() => this.#timers.delete(ms));
    this.#timers.set(ms, timer);
    return timer;
  }

  async #run(ms: number): Promise<boolean> {
    const cluster = this.#cluster;
    if (hasEnded(cluster)) return false;
    const id = String(++this.#serial);
    this.#requests.set(id, undefined);
    const outcome = await cluster.ask([cluster.name], id, { topic: TOPIC, timeoutMs: ms }).catch(() => undefined);
    this.#requests.get(id)?.('');
    this.#requests.delete(id);
    if (hasEnded(cluster)) return false;
    // The request fails at once while too many others wait for this member's program.
    if (!outcome?.silent.length) await new Promise((resolve) => setTimeout(resolve, ms));
    return true;
  }

  #hold({ from, data }: Question): string | Promise<string> {
    const id = textOf(data);
    if (from !== this.#cluster.name || !this.#requests.has(id)) return '';
    return new Promise((resolve) => this.#requests.set(id, resolve));
  }
}
