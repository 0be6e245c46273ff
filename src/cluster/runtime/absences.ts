import type { GossipEvent, MemberInfo } from '../../protocol/base/types.ts';
import { BoundedMap } from '../../util/bounded-map.ts';

/** Broadcasts are repaired for this long, ms. Two processes that find each other sooner have missed nothing. */
const REPAIRED_MS = 5000;
const DEAD_MAX = 1024;

/** Finds the changes of membership after which this member may have missed a broadcast. */
export class Absences {
  readonly #wallMs: () => number;
  readonly #startedMs: number;
  /** The start times of dead members, which tell a returning process from a new one even when clocks differ. */
  readonly #dead = new BoundedMap<string, number>(DEAD_MAX);

  constructor(wallMs: () => number) {
    this.#wallMs = wallMs;
    this.#startedMs = wallMs();
  }

  /** Returns the reason of the gap that this event causes, if any. */
  gapOf(event: GossipEvent): 'failure' | 'partition' | undefined {
    if (event.type === 'dead') {
      this.#dead.set(event.member.name, event.member.startedMs);
      return 'failure';
    }
    const wasApart =
      event.type === 'join' ? this.#wasApart(event.member) : event.type === 'zone' || event.type === 'rejoined';
    return wasApart ? 'partition' : undefined;
  }

  #wasApart({ name, startedMs }: MemberInfo): boolean {
    const isBack = this.#dead.get(name) === startedMs;
    this.#dead.delete(name);
    return isBack || (startedMs > 0 && this.#wallMs() - Math.max(startedMs, this.#startedMs) > REPAIRED_MS);
  }
}
