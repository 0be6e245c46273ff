// Actors as the callbacks of shards.

import type { Cluster, ShardGain, ShardLoss, Shards } from '../index.ts';
import { ACTOR_HOOKS } from '../util/actor-hooks.ts';
import { type ActorHost, ActorShard } from './actor-shard.ts';
import { Deadline } from './deadline.ts';
import type { Definition } from './definition.ts';
import { MemoryStates, mergeShards, unpack } from './memory-states.ts';
import type { States } from './states.ts';
import { StoredStates } from './stored-states.ts';
import { decodeRequest } from './wire.ts';

/** The part of a Cluster that actors use. */
export type ActorsCluster = Pick<Cluster, 'shards' | 'self'>;

export function hostActors(cluster: ActorsCluster, definition: Definition): Shards {
  const { name, store, idleMs, timeoutMs, onLoss, placement } = definition;
  let runs = 0;
  const process = `${cluster.self.name}/${cluster.self.startedAt}/${name}/`;
  // Callbacks run only after cluster.shards() has returned.
  const clock: Shards['clock'] = { now: () => shards.clock.now(), after: (ms, run) => shards.clock.after(ms, run) };
  const host: ActorHost = {
    definition,
    clock,
    deadline: new Deadline(clock, timeoutMs),
    nextRun: () => process + ++runs,
  };
  const storeDeadline = new Deadline(clock, timeoutMs);
  const open = <S extends States>({ signal }: ShardGain, statesOf: (isBusy: (key: string) => boolean) => S) => {
    const shard = new ActorShard(host, statesOf);
    signal.addEventListener('abort', () => shard.close());
    return shard;
  };
  const answer = (
    shard: ActorShard,
    { key, data }: { readonly key: string; readonly data: unknown },
  ): string | Promise<string> => shard.answer(key, decodeRequest(data as string));
  const common = { ...placement, answer, [ACTOR_HOOKS]: { hasStore: store !== undefined } };
  const reportLoss = ({ state }: ShardLoss): Promise<unknown> =>
    Promise.all([...(state ? unpack(state) : [])].map(async ([key, { json }]) => onLoss?.(key, JSON.parse(json))));

  const shards: Shards = store
    ? cluster.shards(name, {
        ...common,
        gain: async (gain) => {
          const { id, abandon, state } = gain;
          if (state) throw new Error('the previous owner has no store, and this host would drop its actors');
          const stored = { store, name, id, count: placement.count, clock, idleMs, deadline: storeDeadline, abandon };
          const shard = open(gain, (isBusy) => new StoredStates({ ...stored, isBusy }));
          await shard.states.acquire();
          return shard;
        },
      })
    : cluster.shards<ActorShard<MemoryStates>>(name, {
        ...common,
        gain: (gain) => open(gain, (isBusy) => new MemoryStates(gain.state, clock, idleMs, isBusy)),
        lose: ({ states }) => states.pack(),
        merge: mergeShards,
        ...(onLoss && { onLoss: reportLoss }),
      });
  return shards;
}
