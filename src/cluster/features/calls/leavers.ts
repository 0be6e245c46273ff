import type { Clock } from '../../../util/clock.ts';
import { within } from '../../../util/deadline.ts';
import type { Member } from '../../members/member.ts';

/** How long a member waits until the others have heard that it is leaving, ms. */
const NOTICE_MS = 250;

export interface LeaversPort {
  readonly clock: Clock;
  self(): string;
  member(name: string): Member | undefined;
  /** Sends NOTICE.leaving, and resolves when all members have answered. */
  notifyAll(): Promise<unknown>;
}

/**
 * The members that are leaving. A member ends its subscriptions before it leaves, so that its listeners can finish. If
 * owners() or oldest() still chose it meanwhile, the messages for which it is responsible would reach nobody.
 */
export class Leavers {
  readonly #port: LeaversPort;
  /** The start time of each, by name. */
  readonly #leaving = new Map<string, Member['startedAt']>();
  /** Only a program that divides its work by membership needs the notice. */
  #isUsed = false;

  constructor(port: LeaversPort) {
    this.#port = port;
  }

  /** Passes `choose` the members that stay. If it finds none among them, it gets all. */
  choose<T>(all: readonly Member[], choose: (members: readonly Member[]) => readonly T[]): readonly T[] {
    this.#isUsed = true;
    if (this.#leaving.size === 0) return choose(all);
    const chosen = choose(all.filter((one) => !this.#isLeaving(one)));
    return chosen.length > 0 ? chosen : choose(all);
  }

  add(name: string): void {
    const member = this.#port.member(name);
    if (member?.status === 'alive' || member?.status === 'suspect') this.#leaving.set(name, member.startedAt);
  }

  onGone(name: string): void {
    this.#leaving.delete(name);
  }

  /** The others take over first. This member stays responsible for whatever it receives until `unsubscribe` has ended. */
  async announceWhile(unsubscribe: () => Promise<void>): Promise<void> {
    const port = this.#port;
    if (!this.#isUsed || this.#leaving.has(port.self())) return unsubscribe();
    await within(port.clock, NOTICE_MS, port.notifyAll());
    await unsubscribe();
    this.add(port.self());
  }

  #isLeaving({ name, startedAt }: Member): boolean {
    return this.#leaving.has(name) && this.#leaving.get(name) === startedAt;
  }
}
