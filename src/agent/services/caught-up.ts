import type { ClusterMap } from '../../index.ts';

/**
 * The length of one round of caughtUp(), ms. The first round waits only for map.synced(), which compares the map with
 * several members. In later rounds, a complete exchange with any one member is enough too.
 */
const ALL_MS = 2000;
/** The number of members with which caughtUp() starts an exchange in each round after the first. */
const ASKED_MAX = 3;

/**
 * Resolves when the map has received the records of another member, or when no other member has the map. A member whose
 * application is blocked only causes a delay, because later rounds ask other members.
 */
export async function caughtUp(map: ClusterMap): Promise<void> {
  const compare = async (peer: string): Promise<void> => {
    const { isComplete, needsFull } = await map.exchange(peer);
    if (!isComplete || needsFull) throw new Error('records are missing');
  };
  for (let round = 0; ; round++) {
    const { peers } = map;
    const first = (round * ASKED_MAX) % peers.length;
    const asked = round === 0 ? [] : [...peers.slice(first), ...peers.slice(0, first)].slice(0, ASKED_MAX);
    const signal = AbortSignal.timeout(ALL_MS);
    const one = Promise.any(asked.map(compare)).catch(() => new Promise(() => {}));
    try {
      await Promise.race([map.synced({ signal }), one]);
      return;
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }
}
