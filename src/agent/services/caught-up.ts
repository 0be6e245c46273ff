import type { ClusterMap } from '../../index.ts';

/**
 * How long to wait for the comparison with all chosen members, ms. After that, a comparison with one member is enough.
 */
const ALL_MS = 2000;
/** Number of members that are asked concurrently after that time. */
const ASKED_MAX = 3;

/** Resolves when the map has the records of another member, or there is none. A blocked member only causes a delay. */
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
