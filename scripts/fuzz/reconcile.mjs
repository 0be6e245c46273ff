// Fuzzes the comparison of replicated stores.
import { HostileConversations } from '../../test/features/maps/reconcile/hostile.ts';
import { Counts, Finding, REASONS } from './targets.mjs';

/** Damaged messages in conversations of every strategy. */
export class ReconcileTarget {
  name = 'reconcile';
  counts = new Counts();
  #hostile;

  constructor(seed) {
    this.#hostile = new HostileConversations(seed);
  }

  run() {
    for (let i = 0; i < 16; i++) {
      try {
        const { refused, input } = this.#hostile.run();
        this.counts.add(refused === undefined ? 0 : REASONS.indexOf(refused), input);
      } catch (error) {
        throw error.input === undefined ? error : new Finding(error.message, error.input);
      }
    }
    return 16;
  }
}
