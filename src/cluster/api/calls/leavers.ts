import type { MemberInfo } from '../../../core/protocol/base/types.ts';
import type { Clock } from '../../../core/util/clock.ts';
import { within } from '../../../core/util/deadline.ts';
import { STATUS } from '../../../core/wire/constants.ts';
import { isLiving, type Member } from '../../members/member.ts';

/** How long a member waits until the others have heard that it is leaving, ms. */
const NOTICE_MS = 250;

export interface LeaversPort {
  readonly clock: Clock;
  member(name: string): Member | undefined;
  /** Sends NOTICE.leaving, and resolves when all members have answered. */
  notifyAll(): Promise<unknown>;
  /** Calls `run` when the listeners have got the published messages that wait now. */
  afterPublished(run: () => void): void;
}

/**
 * The members that are leaving. A member ends its subscriptions before it leaves, so that its listeners can finish. If
 * owners() still chose it meanwhile, the messages for which it is responsible would reach nobody.
 */
export class Leavers {
  readonly #port: LeaversPort;
  /** The start time of each, by name. */
  readonly #leaving = new Map<string, Member['startedAt']>();
  /** Members whose notice has overtaken published messages that wait here. They still own the keys of those messages. */
  readonly #noticed: string[] = [];
  /** True once the program has called owners(). */
  isUsed = false;

  constructor(port: LeaversPort) {
    this.#port = port;
  }

  /** Passes `choose` the members that stay. If it finds none among them, it gets all. */
  choose<T>(all: readonly Member[], choose: (members: readonly Member[]) => readonly T[]): readonly T[] {
    this.isUsed = true;
    if (this.#leaving.size === 0) return choose(all);
    const chosen = choose(all.filter((one) => !this.#isLeaving(one)));
    return chosen.length > 0 ? chosen : choose(all);
  }

  onNotice(name: string): void {
    if (this.#noticed.includes(name)) return;
    this.#noticed.push(name);
    this.#port.afterPublished(() => this.applyNotices());
  }

  /** Call this before the listeners get a message that has followed the notices. */
  applyNotices(): void {
    while (this.#noticed.length > 0) this.#add(this.#noticed.pop() as string);
  }

  onMemberChange({ name, status }: MemberInfo): void {
    if (status > STATUS.suspect) this.#leaving.delete(name);
  }

  /** Tells the others to stop choosing this member in owners(). It still handles the messages that it has received. */
  announce(): Promise<unknown> {
    return within(this.#port.clock, NOTICE_MS, this.#port.notifyAll());
  }

  #add(name: string): void {
    const member = this.#port.member(name);
    if (member && isLiving(member)) this.#leaving.set(name, member.startedAt);
  }

  #isLeaving({ name, startedAt }: Member): boolean {
    return this.#leaving.has(name) && this.#leaving.get(name) === startedAt;
  }
}
