// The part of a host's exit that runs on the engine's thread, while the program's thread waits.
import type { Calls } from '../../core/calls/calls.ts';
import { type Outcome, SERVICE } from '../../core/calls/request.ts';
import type { Clock } from '../../core/util/clock.ts';
import { within } from '../../core/util/deadline.ts';
import { parseReply } from './messages.ts';

/** The number of hosts to which a deposit may go. */
export const DEPOSIT_HOSTS = 4;
/** A host that has replied to nothing for this long may be blocked or exiting, so the next one is tried too, ms. */
const SILENCE_MS = 400;
/** The exit goes on when no host has replied for this long, ms. */
const GIVE_UP_MS = 2000;

/** The state of a shard whose process exits. It is plain data, so it can be passed to another thread. */
export interface Deposit {
  readonly state: Uint8Array;
  /** For each host, in the order of preference, the encoded offer that precedes the state. */
  readonly offers: readonly { readonly to: string; readonly head: Uint8Array }[];
}

/**
 * Resolves when each deposit has been accepted by a host or refused by all, or when no host replies. It does no harm if
 * several hosts take one, because copies in doubt are compared before one of them opens.
 */
export async function sendDeposits(
  calls: Pick<Calls, 'request'>,
  clock: Clock,
  deposits: readonly Deposit[],
): Promise<void> {
  const repliedMs = new Map<string, number>();

  const offer = (state: Uint8Array, [first, ...others]: Deposit['offers']): Promise<boolean> =>
    new Promise((resolve) => {
      if (!first) return resolve(false);
      const { to, head } = first;
      let next: Promise<boolean> | undefined;
      const tryNext = (): Promise<boolean> => (next ??= offer(state, others));
      const check = (): void => {
        if (clock.now() - (repliedMs.get(to) ?? Number.NEGATIVE_INFINITY) < SILENCE_MS)
          cancel = clock.after(SILENCE_MS, check);
        else void tryNext().then((isTaken) => isTaken && resolve(true));
      };
      let cancel = clock.after(SILENCE_MS, check);
      const onOutcome = (outcome: Outcome): void => {
        cancel();
        repliedMs.set(to, clock.now());
        const isTaken = outcome instanceof Uint8Array && parseReply(outcome)?.fields['verdict'] === 'accepted';
        resolve(isTaken || tryNext());
      };
      calls.request(to, SERVICE.shardControl, head, onOutcome, state);
    });

  const all = Promise.all(deposits.map(({ state, offers }) => offer(state, offers)));
  for (let leftMs = GIVE_UP_MS; leftMs > 0 && !(await within(clock, leftMs, all)); )
    leftMs = Math.ceil(Math.max(...repliedMs.values()) + GIVE_UP_MS - clock.now());
}
