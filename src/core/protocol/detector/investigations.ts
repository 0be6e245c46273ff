import { assert } from '../../util/assert.ts';
import type { EventOf, StageOf } from '../../util/state-machine.ts';
import type { Suspicion } from '../table/suspicion.ts';
import type { MajorityPoll } from './majority-poll.ts';
import type { CHECK, CRASH_PROBE, RING_PROBE, SUSPICION } from './transitions.ts';

/** A suspicion in progress. It exists exactly as long as the suspect's row has ROW_FLAG.suspicion. */
export interface RunningSuspicion {
  readonly slot: number;
  readonly suspicion: Suspicion;
  stage: StageOf<typeof SUSPICION>;
  /**
   * Tests whether we can reach a majority of the cluster. Set only if we raised the suspicion ourselves, and the
   * suspect is on the ring.
   */
  poll: MajorityPoll | undefined;
}

/** An accusation that counts only if the accused does not answer us. */
export interface Accusation {
  readonly slot: number;
  readonly generation: number;
  readonly incarnation: number;
  stage: StageOf<typeof CHECK>;
  /**
   * True when the accusation is a dead message from a live member. Other accusations are mostly wrong, such as those
   * from a member that was cut off and is now returning.
   */
  isCredible: boolean;
  /**
   * Called when the accused does not answer. It may return a message for the member table, in a scratch buffer.
   * undefined when the accused only has to be notified.
   */
  onSilence: ((isConfirmed: boolean) => Uint8Array | undefined) | undefined;
}

/**
 * The procedures that this node runs to investigate one member that may have failed. Each procedure owns its pings, its
 * poll and its timers. They overlap, because evidence comes from independent sources and the first conclusive one
 * decides: a connection may be refused during a ring probe, and another member's declaration may arrive during our
 * suspicion.
 */
interface Procedures {
  ringProbe: {
    readonly slot: number;
    readonly stage: StageOf<typeof RING_PROBE>;
    readonly isSkipped: boolean;
    isCurrent(): boolean;
  };
  crashProbe: { readonly slot: number; end(event: EventOf<typeof CRASH_PROBE>): void };
  suspicion: RunningSuspicion;
  check: Accusation;
}

type Kind = keyof Procedures;

/** The running procedures, by kind and member. A healthy cluster has none. */
export class Investigations {
  readonly #running: { [K in Kind]: Map<number, Procedures[K]> | undefined } = {
    ringProbe: undefined,
    crashProbe: undefined,
    suspicion: undefined,
    check: undefined,
  };

  count(kind: Kind): number {
    return this.#running[kind]?.size ?? 0;
  }

  get<K extends Kind>(kind: K, slot: number): Procedures[K] | undefined {
    return this.#running[kind]?.get(slot);
  }

  /** Returns all running procedures of this kind, in the order of their slots. */
  all<K extends Kind>(kind: K): Procedures[K][] {
    return [...(this.#running[kind]?.values() ?? [])].sort((a, b) => a.slot - b.slot);
  }

  add<K extends Kind>(kind: K, procedure: Procedures[K]): void {
    assert(this.get(kind, procedure.slot) === undefined, 'a member has at most one procedure of each kind');
    this.#running[kind] ??= new Map();
    this.#running[kind].set(procedure.slot, procedure);
  }

  /** Removes a procedure. Does nothing when another procedure has already replaced it. */
  remove<K extends Kind>(kind: K, procedure: Procedures[K]): void {
    if (this.get(kind, procedure.slot) === procedure) this.#running[kind]?.delete(procedure.slot);
  }
}
