import { LATER } from './wire.ts';

/** The most requests of polls that wait at one member, for all names and senders. */
export const HELD_POLLS_MAX = 32;

/**
 * The requests of the newest polls. A report that can still answer its poll saves a round trip, but each waiting request
 * takes one of the open requests that this member's program needs too.
 */
export class HeldPolls {
  /** By session, the oldest first. */
  readonly #answers = new Map<object, (answer: string) => void>();

  hold(session: object): Promise<string> {
    if (this.#answers.size >= HELD_POLLS_MAX) this.answer(this.#answers.keys().next().value as object, LATER);
    return new Promise((resolve) => this.#answers.set(session, resolve));
  }

  has(session: object): boolean {
    return this.#answers.has(session);
  }

  /** Returns false when no request of this session waits. */
  answer(session: object, answer: string): boolean {
    this.#answers.get(session)?.(answer);
    return this.#answers.delete(session);
  }
}
