import { HearsayError } from '../../core/util/errors.ts';
import type { Directory } from './directory.ts';
import type { Instance } from './types.ts';

interface RunningCall {
  readonly controller: AbortController;
  readonly instance: Instance<unknown>;
  /** Whether the call may be repeated, and there is a usable instance for that. */
  readonly canFailOver: () => boolean;
  /** A member that has an instance at the address that the call goes to. The call is aborted when none is left. */
  member: string;
}

/** The abort signal of one call. Call `release` when the call has ended. */
export interface CallWatch {
  readonly controller: AbortController;
  readonly release: () => void;
}

type Members = Pick<Directory, 'memberAt' | 'memberHealth'>;

/**
 * The abort signals of running calls. A call is aborted when the last member that offers its address has died:
 * workers of node:cluster share a port, and any of them may have accepted the connection. A call into a lost zone is
 * aborted only if it can fail over, because the zone may still answer.
 */
export class CallSignals {
  readonly #byMember = new Map<string, Set<RunningCall>>();
  readonly #members: Members;

  constructor(members: Members) {
    this.#members = members;
  }

  /** Creates and tracks the AbortController for a call to `instance`. */
  open(instance: Instance<unknown>, canFailOver: () => boolean): CallWatch {
    const call = { controller: new AbortController(), instance, canFailOver, member: instance.member };
    this.#watch(call);
    return {
      controller: call.controller,
      release: () => {
        const calls = this.#byMember.get(call.member);
        if (calls?.delete(call) && calls.size === 0) this.#byMember.delete(call.member);
      },
    };
  }

  /** Decides anew about the calls to a member's instances. Called when they are no longer offered. */
  review(member: string): void {
    const calls = this.#byMember.get(member) ?? [];
    this.#byMember.delete(member);
    for (const call of calls) this.#watch(call);
  }

  /** Decides anew about the calls into lost zones. */
  reviewLost(): void {
    for (const member of [...this.#byMember.keys()])
      if (this.#members.memberHealth(member) === 'lost') this.review(member);
  }

  #watch(call: RunningCall): void {
    const member = this.#members.memberAt(call.instance);
    if (member === undefined) abort(call, 'is dead');
    else if (this.#members.memberHealth(member) === 'lost' && call.canFailOver())
      abort(call, 'is in an unreachable zone');
    else {
      call.member = member;
      this.#byMember.set(member, (this.#byMember.get(member) ?? new Set()).add(call));
    }
  }
}

function abort({ controller, instance }: RunningCall, why: string): void {
  const message = `the member ${JSON.stringify(instance.member)} of this instance ${why}`;
  controller.abort(new HearsayError('ERR_SERVICE_UNAVAILABLE', message));
}
