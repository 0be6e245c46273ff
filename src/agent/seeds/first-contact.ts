import type { Cluster } from '../../index.ts';
import type { Clock } from '../../util/clock.ts';

/**
 * An agent that has found no member waits this long for another member to contact it, ms. If the agent has just
 * restarted, the members of its former cluster try its address about once a second, so they reach it within this time.
 */
export const ALONE_MS = 2500;

/** Resolves when another member is known, or when none has come within ALONE_MS. */
export function firstContact(
  cluster: Pick<Cluster, 'members' | 'on' | 'off'>,
  clock: Pick<Clock, 'after'>,
): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      cancel();
      cluster.off('join', check);
      resolve();
    };
    const check = (): void => {
      if (cluster.members().length > 1) end();
    };
    const cancel = clock.after(ALONE_MS, end);
    cluster.on('join', check);
    check();
  });
}
