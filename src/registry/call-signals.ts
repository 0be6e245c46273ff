import { HearsayError } from '../util/errors.ts';

/** The abort signals of running calls, by the member that they go to. */
export class CallSignals {
  readonly #byMember = new Map<string, Set<AbortController>>();
  readonly #isOffered: (member: string) => boolean;

  constructor(isOffered: (member: string) => boolean) {
    this.#isOffered = isOffered;
  }

  /** The controller of a call to a member. Call `release` when the call has ended. */
  open(member: string): { readonly controller: AbortController; readonly release: () => void } {
    const controller = new AbortController();
    const calls = this.#byMember.get(member) ?? new Set();
    this.#byMember.set(member, calls.add(controller));
    if (!this.#isOffered(member)) this.abort(member);
    return {
      controller,
      release: () => {
        calls.delete(controller);
        if (calls.size === 0 && this.#byMember.get(member) === calls) this.#byMember.delete(member);
      },
    };
  }

  /** The member was declared dead. */
  abort(member: string): void {
    const calls = this.#byMember.get(member);
    if (calls === undefined) return;
    this.#byMember.delete(member);
    const reason = new HearsayError(
      'ERR_SERVICE_UNAVAILABLE',
      `the member ${JSON.stringify(member)} of this instance is dead`,
    );
    for (const controller of calls) controller.abort(reason);
  }
}
