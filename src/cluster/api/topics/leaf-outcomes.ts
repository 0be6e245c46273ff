import { HearsayError } from '../../../core/util/errors.ts';
import { Fifo } from '../../../core/util/fifo.ts';
import { LEAF_CONFIRMATIONS_MAX, type Outcome } from '../../leaf/request.ts';

/** An answer takes no further outcome once it has this many names. */
const NAMES_PER_ANSWER = 512;

/** The outcomes of the messages that one leaf has published with `confirm`, until its poll fetches them. */
export class LeafOutcomes {
  readonly #settled = new Fifo<Outcome>();
  #pending = 0;
  #wake: (() => void) | undefined;

  add(id: number, lost: Promise<Outcome[1]>): void {
    this.#pending++;
    void lost.then((members) => {
      this.#pending--;
      // The leaf awaits no more than this many, so it has given up on the oldest.
      if (this.#settled.size >= LEAF_CONFIRMATIONS_MAX) this.#settled.shift();
      this.#settled.push([id, members]);
      this.#wake?.();
    });
  }

  /** Resolves as soon as there is an outcome, which each message has after CONFIRMATION_MS. */
  async poll(): Promise<Outcome[]> {
    this.#wake?.();
    if (this.#settled.size === 0) {
      if (this.#pending === 0) throw new HearsayError('ERR_TIMEOUT', 'publish: no confirmation is pending');
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    const outcomes: Outcome[] = [];
    for (let names = 0; names < NAMES_PER_ANSWER && this.#settled.size > 0; ) {
      const outcome = this.#settled.shift() as Outcome;
      outcomes.push(outcome);
      names += outcome[1]?.length ?? 0;
    }
    return outcomes;
  }
}
