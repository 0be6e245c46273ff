import type { Address } from '../util/address.ts';
import type { Prng } from '../util/prng.ts';
import { STATUS } from '../wire/constants.ts';
import type { GossipEvent } from './types.ts';

/** How long we try to reach a failed member again, ms (Serf's reconnect timeout). */
const REMEMBER_MS = 24 * 3600 * 1000;
const REMEMBER_COUNT_MAX = 1024;
/**
 * Values of an event: the name and address of the member, and when it failed. NEVER: it is back or has left.
 */
const STRIDE = 3;
const NEVER = -1;
const FIRST_ROOM = Array.from({ length: (STRIDE * REMEMBER_COUNT_MAX) / 8 }, () => '');

/**
 * Remembers failed members, so that a divided cluster becomes one again. memberlist forgets a dead member
 * after a while and never tries it again, so two halves that were separated for longer stay separated for
 * ever. A driver passes the events of its engine to this object, and from time to time joins one of the
 * failed members.
 */
export class FailedMembers {
  /** By name, oldest first. */
  readonly #known = new Map<string, { readonly address: Address; readonly atMs: number }>();
  /**
   * What has happened since somebody last asked: STRIDE values for each event. Many members may fail at once,
   * and we try to reach one of them half a minute later.
   */
  #heard: (string | Address | number)[] = [];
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
    const { name, address, status } = event.member;
    const hasFailed = event.type === 'dead' && status === STATUS.dead;
    if (!hasFailed && !this.mayHaveSome) return;
    if (this.#heardEnd === this.#heard.length) this.#makeRoom();
    this.#heard[this.#heardEnd++] = name;
    this.#heard[this.#heardEnd++] = address;
    this.#heard[this.#heardEnd++] = hasFailed ? nowMs : NEVER;
  }

  #makeRoom(): void {
    const heard = this.#heard;
    if (heard.length >= STRIDE * REMEMBER_COUNT_MAX) this.#takeHeard();
    else this.#heard = heard.concat(heard.length === 0 ? FIRST_ROOM : heard);
  }

  get #failed(): Map<string, { readonly address: Address; readonly atMs: number }> {
    if (this.#heardEnd > 0) this.#takeHeard();
    return this.#known;
  }

  #takeHeard(): void {
    const known = this.#known;
    for (let i = 0; i < this.#heardEnd; i += STRIDE) {
      const [name, address, atMs] = this.#heard.slice(i, i + STRIDE) as [string, Address, number];
      known.delete(name);
      if (atMs === NEVER) continue;
      if (known.size >= REMEMBER_COUNT_MAX) known.delete(known.keys().next().value as string);
      known.set(name, { address, atMs });
    }
    this.#heardEnd = 0;
  }

  /**
   * Returns the address of a random failed member. Returns undefined when there is none, or when others
   * should try: of `alive` members only about as many try as have failed. So the total number of attempts
   * does not grow with the cluster (as in Serf). `isBack` is for drivers that get no 'join' events.
   */
  pick(prng: Prng, nowMs: number, alive: number, isBack?: (name: string) => boolean): Address | undefined {
    const lot = prng.unit() * alive;
    if (lot >= this.#known.size + this.#heardEnd / STRIDE) return undefined;
    for (const [name, { atMs }] of this.#failed)
      if (nowMs - atMs > REMEMBER_MS || isBack?.(name)) this.#failed.delete(name);
    const failed = [...this.#failed.values()];
    if (lot >= failed.length) return undefined;
    return failed[prng.below(Math.max(1, failed.length))]?.address;
  }
}

/**
 * Pause before the next attempt, ms. It is random within half an interval, so that the two halves of a healed
 * network do not both connect at the same moment.
 */
export function rejoinPauseMs(intervalMs: number, prng: Prng): number {
  return intervalMs * (0.75 + prng.unit() / 2);
}
