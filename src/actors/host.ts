// Actors as the callbacks of shards.

import type { Cluster, ShardGain, ShardLoss, Shards } from '../index.ts';
import { ACTOR_HOOKS, type HostHooks } from '../util/actor-hooks.ts';
import { type ActorHost, ActorShard } from './actor-shard.ts';
import { Deadline } from './deadline.ts';
import type { Definition } from './definition.ts';
import { countActors, MemoryStates, mergeShards, unpack } from './memory-states.ts';
import type { States } from './states.ts';
import type { ActorStore } from './store.ts';
import { StoreClient } from './store-client.ts';
import { StoredStates } from './stored-states.ts';
import { decodeRequest, describeRequest } from './wire.ts';

/** The part of a Cluster that actors use. */
export type ActorsCluster = Pick<Cluster, 'shards' | 'self'>;

const HOOKS: HostHooks<ActorShard> = {
  describe: describeRequest,
  release: (shard) => shard.release(),
  distrust: ({ states }) => states.distrust?.(),
  countActors,
};

export function hostActors(cluster: ActorsCluster, definition: Definition): Shards {
  const { name, store, timeoutMs, placement } = definition;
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
  // With the hooks, `data` is a string, and the answer may be REDIRECT.
  const answer = (shard: ActorShard, { key, data }: { readonly key: string; readonly data: unknown }) =>
    shard.answer(key, decodeRequest(data as string)) as string | Promise<string>;
  const shards: Shards = store
    ? cluster.shards(name, { ...placement, answer, ...withStore(host, store, process) })
    : cluster.shards<ActorShard<MemoryStates>>(name, { ...placement, answer, ...inMemory(host) });
  return shards;
}

function withStore(host: ActorHost, store: ActorStore, process: string) {
  const { definition, clock } = host;
  let client: StoreClient;
  const hooks: HostHooks<ActorShard> = {
    ...HOOKS,
    store: {
      attach(port) {
        client = new StoreClient(store, definition, port, clock, process);
      },
      check: () => client.health.check(),
    },
  };
  return {
    [ACTOR_HOOKS]: hooks,
    async gain(gain: ShardGain): Promise<ActorShard> {
      const { id, signal, state } = gain;
      if (state) throw new Error('the previous owner has no store, and this host would drop its actors');
      await client.verify(id);
      const shard = { store: client, id, clock, idleMs: definition.idleMs, signal };
      return open(host, gain, (isBusy) => new StoredStates({ ...shard, isBusy }));
    },
  };
}

function inMemory(host: ActorHost) {
  const { idleMs, onLoss } = host.definition;
  const reportLoss = ({ state }: ShardLoss): Promise<unknown> =>
    Promise.all([...(state ? unpack(state) : [])].map(async ([key, { json }]) => onLoss?.(key, JSON.parse(json))));
  return {
    [ACTOR_HOOKS]: HOOKS,
    gain: (gain: ShardGain) => open(host, gain, (isBusy) => new MemoryStates(gain.state, host.clock, idleMs, isBusy)),
    lose: ({ states }: ActorShard<MemoryStates>) => states.pack(),
    merge: mergeShards,
    ...(onLoss && { onLoss: reportLoss }),
  };
}

function open<S extends States>(
  host: ActorHost,
  { signal }: ShardGain,
  statesOf: (isBusy: (key: string) => boolean) => S,
): ActorShard<S> {
  const shard = new ActorShard(host, statesOf);
  signal.addEventListener('abort', () => shard.close());
  return shard;
}
