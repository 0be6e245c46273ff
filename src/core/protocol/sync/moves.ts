import type { Address } from '../../util/address.ts';
import { MESSAGE, STATUS } from '../../wire/constants.ts';
import type { Membership } from '../membership/membership.ts';
import type { Pings } from '../probe/pings.ts';
import type { Context } from '../table/context.ts';
import type { PushPull } from './push-pull.ts';

/** Maximum number of reported address changes that are checked at once. Anybody can send such a report. */
export const MOVE_CHECKS_MAX = 3;
/** Unanswered pings to the old address before we believe that nobody is there. */
const PINGS = 3;

/**
 * Detects that a member has restarted at another address, when we have missed the end of its old process. That usually
 * happens because we were restarting too. Normal failure detection would take up to a minute here: the other members
 * know that the old process has ended, so they do not confirm our suspicion, and it runs for its maximum time.
 */
export class Moves {
  readonly #context: Context;
  readonly #membership: Membership;
  readonly #pings: Pings;
  readonly #pushPull: PushPull;
  readonly #checking = new Set<number>();

  constructor(context: Context, membership: Membership, pings: Pings, pushPull: PushPull) {
    this.#context = context;
    this.#membership = membership;
    this.#pings = pings;
    this.#pushPull = pushPull;
  }

  /** Checks a report that the member at `slot` is at the address `other`, with a higher incarnation than we know. */
  check(nowMs: number, slot: number, other: Address): void {
    const { config, members } = this.#context;
    if (this.#checking.size >= MOVE_CHECKS_MAX || this.#checking.has(slot) || !members.isUsed(slot)) return;
    // While a dead member's name stays reserved, each exchange would only bring the same report again.
    const isReserved = config.deadNodeReclaimMs === 0 || config.deadNodeReclaimMs > config.probeTimeoutMs;
    if (isReserved && members.status(slot) === STATUS.dead) return;
    const name = members.nameBytes(slot).slice();
    const old = members.address(slot);
    const generation = members.generation(slot);
    const askOld = (atMs: number, left: number): void => {
      const isSame = members.generation(slot) === generation && members.status(slot) <= STATUS.suspect;
      if (isSame && left > 0) {
        this.#pings.send(atMs, name, old, 0, (ms, ack) => (ack ? this.#checking.delete(slot) : askOld(ms, left - 1)));
        return;
      }
      this.#checking.delete(slot);
      if (isSame) this.#membership.accuse(atMs, slot, MESSAGE.dead, members.incarnation(slot));
      this.#pushPull.exchange(atMs, other, false, () => {});
    };
    this.#checking.add(slot);
    this.#pings.send(nowMs, name, other, 0, (atMs, ack) => (ack ? askOld(atMs, PINGS) : this.#checking.delete(slot)));
  }
}
