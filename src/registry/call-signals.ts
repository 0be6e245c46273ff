import { HearsayError } from '../util/errors.ts';
import type { Instance } from './types.ts';

interface RunningCall {
  readonly controller: AbortController;
  readonly instance: Instance<unknown>;
  /**
   * A member that has an instance at the address that the call goes to. When this member dies, the call is aborted,
   * unless another member has an instance of the service at the same address.
   */
  member: string;
}

/**
 * The abort signals of running calls. A call is aborted when the last member that offers its address has died:
 * workers of node:cluster share a port, and any of them may have accepted the connection.
 */
export class CallSignals {
  readonly #byMember = new Map<string, Set<RunningCall>>();
  readonly #memberAt: (instance: Instance<unknown>) => string | undefined;

  /** `memberAt` returns the name of a member that still offers an instance's address, or undefined when none does. */
  constructor(memberAt: (instance: Instance<unknown>) => string | undefined) {
    this.#memberAt = memberAt;
  }

  /** Creates and tracks the AbortController for a call to `instance`. Call `release` when the call has ended. */
  open(instance: Instance<unknown>): { readonly controller: AbortController; readonly release: () => void } {
    const call = { controller: new AbortController(), instance, member: instance.member };
    this.#watch(call);
    return {
      controller: call.controller,
      release: () => {
        const calls = this.#byMember.get(call.member);
        if (calls?.delete(call) && calls.size === 0) this.#byMember.delete(call.member);
      },
    };
  }

  /**
   * Aborts the calls to a member's instances, except where another member offers the same address. Called when the
   * member was declared dead and its instances are no longer offered.
   */
  abort(member: string): void {
    const calls = this.#byMember.get(member) ?? [];
    this.#byMember.delete(member);
    for (const call of calls) this.#watch(call);
  }

  #watch(call: RunningCall): void {
    const member = this.#memberAt(call.instance);
    if (member === undefined) {
      const message = `the member ${JSON.stringify(call.instance.member)} of this instance is dead`;
      call.controller.abort(new HearsayError('ERR_SERVICE_UNAVAILABLE', message));
      return;
    }
    call.member = member;
    this.#byMember.set(member, (this.#byMember.get(member) ?? new Set()).add(call));
  }
}
