import type { GossipEvent, MemberInfo } from '../protocol/base/types.ts';
import type { Address } from '../util/address.ts';
import { BoundedMap } from '../util/bounded-map.ts';
import type { Prng } from '../util/prng.ts';
import { STATUS } from '../wire/constants.ts';

/** How long we try to reach a failed member again, ms (Serf's reconnect timeout). */
const REMEMBER_MS = 24 * 3600 * 1000;
export const REMEMBER_COUNT_MAX = 1024;
/**
 * Each failed member is looked for by about this many members per interval, whatever the size of the cluster.
 */
const SEEKERS = 3;
/** About this many members take part in a quick round. */
const QUICK_SEEKERS = 4;
/** Values of an event in each of the two arrays. */
const STRIDE = 2;
/** In place of the time of a failure: the member is back or has left. */
const NEVER = -1;
const INITIAL_LENGTH = (STRIDE * REMEMBER_COUNT_MAX) / 8;

export type FailedMember = Pick<MemberInfo, 'name' | 'address' | 'startedMs'>;
type Known = Map<string, FailedMember & { readonly atMs: number }>;

/**
 * Remembers failed members, so that a divided cluster becomes one again. memberlist forgets a dead member
 * after a while and never tries it again, so two halves that were separated for longer stay separated for
 * ever. A driver passes the events of its engine to this object, and from time to time looks for the
 * failed members (GossipEngine.reconnect).
 */
export class FailedMembers {
  /** By name, oldest first. */
  readonly #known: Known = new BoundedMap(REMEMBER_COUNT_MAX);
  /**
   * The events since somebody last asked: name and address, and the times of start and failure. Many members may
   * fail at once, and few members look for them. Keeping the events themselves would burden the garbage collector.
   */
  #heard: (string | Address)[] = [];
  #heardMs: number[] = [];
  #heardEnd = 0;

  get size(): number {
    return this.#failed.size;
  }

  /** Faster than `size`. True also when the only members that had failed are back. */
  get mayHaveSome(): boolean {
    return this.#heardEnd > 0 || this.#known.size > 0;
  }

  /** Adds failed members, and removes those that are back. Members that left on purpose are not added. */
  onEvent(event: GossipEvent, nowMs: number): void {
    if (event.type !== 'join' && event.type !== 'dead' && event.type !== 'leave') return;
    const hasFailed = event.type === 'dead' && event.member.status === STATUS.dead;
    if (!hasFailed && !this.mayHaveSome) return;
    if (this.#heardEnd === this.#heard.length) this.#ensureCapacity();
    const at = this.#heardEnd;
    this.#heard[at] = event.member.name;
    this.#heard[at + 1] = event.member.address;
    this.#heardMs[at] = event.member.startedMs;
    this.#heardMs[at + 1] = hasFailed ? nowMs : NEVER;
    this.#heardEnd += STRIDE;
  }

  #ensureCapacity(): void {
    const { length } = this.#heard;
    if (length >= STRIDE * REMEMBER_COUNT_MAX) this.#takeHeard();
    else {
      this.#heard = this.#heard.concat(new Array(length || INITIAL_LENGTH).fill(''));
      this.#heardMs = this.#heardMs.concat(new Array(length || INITIAL_LENGTH).fill(Number.NaN));
    }
  }

  get #failed(): Known {
    if (this.#heardEnd > 0) this.#takeHeard();
    return this.#known;
  }

  #takeHeard(): void {
    const known = this.#known;
    for (let i = 0; i < this.#heardEnd; i += STRIDE) {
      const [name, address] = this.#heard.slice(i, i + STRIDE) as [string, Address];
      const [startedMs, atMs] = this.#heardMs.slice(i, i + STRIDE) as [number, number];
      if (atMs === NEVER) known.delete(name);
      else known.set(name, { name, address, startedMs, atMs });
    }
    this.#heardEnd = 0;
  }

  /** True when this very process had failed, and not an earlier one of its name. Ask before onEvent(). */
  has({ name, startedMs }: FailedMember): boolean {
    return startedMs !== 0 && this.mayHaveSome && this.#failed.get(name)?.startedMs === startedMs;
  }

  /**
   * The failed members that we look for in this interval, the latest first: our random share, as one of
   * `alive` members. `isBack` is for drivers that get no 'join' events.
   */
  due(prng: Prng, nowMs: number, alive: number, isBack?: (name: string) => boolean): FailedMember[] {
    const due: FailedMember[] = [];
    for (const [name, member] of this.#failed) {
      if (nowMs - member.atMs > REMEMBER_MS) this.#known.delete(name);
      else if (prng.unit() * alive >= SEEKERS) continue;
      else if (isBack?.(name)) this.#known.delete(name);
      else due.push(member);
    }
    return due.reverse();
  }

  /** Those that have failed since then, the latest last. */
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
