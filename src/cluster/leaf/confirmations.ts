import { assertConfirmed, tooManyConfirmations } from '../../features/topics/confirmations.ts';
import { LEAF_CONFIRMATIONS_MAX, type Outcome } from './request.ts';

export interface ConfirmationsPort {
  /** Resolves with the next outcomes of this core member. */
  poll(core: number): Promise<readonly Outcome[]>;
  /** After a poll has failed: the members that may lack a batch after `since`. Throws when that is not known. */
  lostAfter(error: unknown, core: number, since: number): readonly string[];
}

/** Where a message was published: at this core member, in a batch after `since`. */
export interface Placed {
  readonly core: number;
  readonly since: number;
}

interface Waiter {
  outcome?: Outcome;
  /** Set once the core member has answered the request with the message. */
  polling?: Placed & { resolve(outcome: Outcome): void; reject(error: unknown): void };
}

/**
 * A leaf's messages that wait for their confirmation. One poll for each core member fetches the outcomes as they come,
 * so a slow subscriber delays no other message.
 */
export class LeafConfirmations {
  readonly #port: ConfirmationsPort;
  readonly #waiters = new Map<number, Waiter>();
  readonly #polled = new Set<number>();
  #lastId = 0;
  readonly #whenIdle: (() => void)[] = [];

  constructor(port: ConfirmationsPort) {
    this.#port = port;
  }

  /** `send` queues the message with its id. Throws ERR_TOPIC_LIMIT. */
  confirm(send: (id: number) => Promise<Placed>): Promise<void> {
    if (this.#waiters.size >= LEAF_CONFIRMATIONS_MAX) throw tooManyConfirmations();
    const id = ++this.#lastId;
    return this.#wait(id, send(id));
  }

  /** Resolves when no message waits. */
  async idle(): Promise<void> {
    if (this.#waiters.size > 0) await new Promise<void>((resolve) => this.#whenIdle.push(resolve));
  }

  async #wait(id: number, sent: Promise<Placed>): Promise<void> {
    // A running poll can bring the outcome before the request with the message is answered.
    const waiter: Waiter = {};
    this.#waiters.set(id, waiter);
    try {
      const placed = await sent;
      const [, lost] =
        waiter.outcome ??
        (await new Promise<Outcome>((resolve, reject) => {
          waiter.polling = { ...placed, resolve, reject };
          if (!this.#polled.has(placed.core)) void this.#poll(placed.core);
        }));
      if (!lost) throw tooManyConfirmations();
      assertConfirmed(lost);
    } finally {
      this.#waiters.delete(id);
      if (this.#waiters.size === 0) for (const resolve of this.#whenIdle.splice(0)) resolve();
    }
  }

  async #poll(core: number): Promise<void> {
    const waiting = () => [...this.#waiters].filter(([, one]) => !one.outcome && one.polling?.core === core);
    this.#polled.add(core);
    try {
      while (waiting().length > 0)
        for (const outcome of await this.#port.poll(core)) {
          const waiter = this.#waiters.get(outcome[0]);
          if (waiter) waiter.outcome = outcome;
          waiter?.polling?.resolve(outcome);
        }
    } catch (error) {
      for (const [id, { polling }] of waiting())
        try {
          polling?.resolve([id, this.#port.lostAfter(error, core, polling.since)]);
        } catch (failure) {
          polling?.reject(failure);
        }
    }
    this.#polled.delete(core);
  }
}
