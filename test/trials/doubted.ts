import { Fifo } from '../../src/core/util/fifo.ts';
import { STATUS } from '../../src/core/wire/constants.ts';
import type { Simulation } from '../../src/lab/sim/simulation.ts';

/**
 * The most packets per second that all members together may send to one that is suspected or failed, averaged over
 * WINDOW_MS. It allows for one majority poll with all its attempts. An idle member gets about five.
 */
export const DOUBTED_PACKETS_MAX = 40;
const WINDOW_MS = 5000;

/** Counts the packets to a member from those that do not list it as alive, and all packets while it does not answer. */
export class PacketsToDoubted {
  /** The highest rate so far, per second. */
  peak = 0;
  /** Set it to false when the members answer again. */
  areSilent = true;
  #peakName = '';

  constructor(simulation: Simulation, names: readonly string[]) {
    const sentMs = new Map(names.map((name) => [name, new Fifo<number>()]));
    simulation.rule(({ kind, from, to, nowMs }) => {
      const recent = kind === 'packet' ? sentMs.get(to) : undefined;
      if (!recent || (!this.areSilent && simulation.node(from).engine.statusOf(to) === STATUS.alive)) return undefined;
      recent.push(nowMs);
      while ((recent.first as number) <= nowMs - WINDOW_MS) recent.shift();
      const rate = (1000 * recent.size) / WINDOW_MS;
      if (rate > this.peak) [this.peak, this.#peakName] = [rate, to];
      return undefined;
    });
  }

  check(): void {
    if (this.peak > DOUBTED_PACKETS_MAX)
      throw new Error(
        `budget: ${this.peak} packets per second to ${this.#peakName}, expected at most ${DOUBTED_PACKETS_MAX}`,
      );
  }
}
