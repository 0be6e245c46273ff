import type { Clock } from '../../util/clock.ts';
import type { ClusterShards } from './cluster-shards.ts';
import type { ClusterMaps } from './maps.ts';
import type { MemberCalls } from './member-calls.ts';

interface LeavingParts {
  readonly shards: ClusterShards;
  readonly calls: MemberCalls;
  /** Returns the node's maps. It is a function, because the first map may be opened during the drain. */
  readonly maps: () => ClusterMaps | undefined;
  readonly clock: Clock;
}

/** Hands shards, map writes and queued messages over, announces the leave, and stops the node in any case. */
export async function leaveCluster(
  cluster: { readonly isStopped: boolean; stop(): Promise<void> },
  { shards, calls, maps, clock }: LeavingParts,
  announce: (timeoutMs: number) => Promise<unknown>,
  { timeoutMs, lingerMs }: { readonly timeoutMs: number; readonly lingerMs: number },
): Promise<void> {
  try {
    const drained = shards.drain();
    if (drained) await drained;
    if (cluster.isStopped) return;
    const leave = (ms: number) => calls.beforeLeaving(ms, announce);
    await (maps()?.beforeLeaving(timeoutMs, leave) ?? leave(timeoutMs));
    if (lingerMs > 0 && !cluster.isStopped)
      await clock.during(new Promise<void>((resolve) => clock.after(lingerMs, resolve)));
    await calls.goodbye(timeoutMs);
  } finally {
    await cluster.stop();
  }
}
