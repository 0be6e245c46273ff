import type { GossipEvent, MemberInfo } from '../protocol/base/types.ts';
import { BoundedMap } from '../util/bounded-map.ts';
import type { Prng } from '../util/prng.ts';
import { STATUS } from '../wire/constants.ts';

/** How long we try to reach a failed member again, ms (Serf's reconnect timeout). */
const REMEMBER_MS = 24 * 3600 * 1000;
export const REMEMBER_COUNT_MAX = 1024;
/** About this many members try to reach each failed member per interval, whatever the size of the cluster. */
const SEEKERS = 3;
/** About this many members take part in a quick round, which is an extra attempt soon after a failure. */
const QUICK_SEEKERS = 4;

export type FailedMember = Pick<MemberInfo, 'name' | 'address' | 'startedMs'>;

/**
 * Remembers failed members, so that a divided cluster becomes one again. memberlist forgets a dead member
 * after a while and never tries it again, so two halves that were separated for longer stay separated for
 * ever. A driver passes the events of its engine to this object, and from time to time looks for the
 * failed members (GossipEngine.reconnect).
 */
export class FailedMembers {
  /** The failed members by name, oldest first. */
  readonly #failed = new BoundedMap<string, FailedMember & { readonly atMs: number }>(REMEMBER_COUNT_MAX);

  get size(): number {
    return this.#failed.size;
  }

  add({ name, address, startedMs }: FailedMember, nowMs: number): void {
    this.#failed.set(name, { name, address, startedMs, atMs: nowMs });
  }

  /** Adds failed members, and removes those that are back. Members that left on purpose are not added. */
  onEvent(event: GossipEvent, nowMs: number): void {
    if (event.type !== 'join' && event.type !== 'dead' && event.type !== 'leave') return;
    if (event.type === 'dead' && event.member.status === STATUS.dead) this.add(event.member, nowMs);
    else if (this.size > 0) this.#failed.delete(event.member.name);
  }

  /**
   * When this process of the member failed. An earlier process of the same name does not count. Call it before
   * onEvent().
   */
  failedMs({ name, startedMs }: FailedMember): number | undefined {
    const failed = this.#failed.get(name);
    return startedMs !== 0 && failed?.startedMs === startedMs ? failed.atMs : undefined;
  }

  /**
   * The failed members that we look for in this interval, the latest first: our random share, as one of
   * `alive` members.
   */
  due(prng: Prng, nowMs: number, alive: number): FailedMember[] {
    const due: FailedMember[] = [];
    for (const [name, member] of this.#failed) {
      if (nowMs - member.atMs > REMEMBER_MS) this.#failed.delete(name);
      else if (prng.unit() * alive < SEEKERS) due.push(member);
    }
    return due.reverse();
  }

  /** The members that have failed since `ms`, the latest last. */
  since(ms: number): FailedMember[] {
    return [...this.#failed.values()].filter(({ atMs }) => atMs >= ms);
  }

  /** Our share of a quick round, as one of `alive` members: the latest failure, and a random one. */
  some(prng: Prng, alive: number): FailedMember[] {
    if (prng.unit() * alive >= QUICK_SEEKERS) return [];
    const all = [...this.#failed.values()];
    return all.length === 0 ? [] : [...new Set([all.at(-1), all[prng.below(all.length)]] as FailedMember[])];
  }
}

/**
 * Pause before the next attempt, ms. It is random within half an interval, so that the two halves of a healed
 * network do not both connect at the same moment.
 */
export function rejoinPauseMs(intervalMs: number, prng: Prng): number {
  return intervalMs * (0.75 + prng.unit() / 2);
}
