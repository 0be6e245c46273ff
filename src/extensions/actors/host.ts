// Implements actors as the callbacks of shards.

import { ACTOR_HOOKS, type HostHooks, type HostPort } from '../../core/util/actor-hooks.ts';
import type { Cluster, ShardGain, ShardLoss, Shards, ShardsOptions } from '../../index.ts';
import { type ActorHost, ActorShard } from './actor-shard.ts';
import { AlarmScheduler, type AlarmSource } from './alarms/scheduler.ts';
import { Suspects } from './alarms/suspects.ts';
import { Deadline } from './deadline.ts';
import type { Definition } from './definition.ts';
import { MemoryStates } from './memory-states.ts';
import { countActors, mergeShards, unpack } from './packed-shard.ts';
import type { States } from './states.ts';
import type { ActorStore } from './store.ts';
import { StoreClient } from './store-client.ts';
import { StoredStates } from './stored-states.ts';
import { ALARM, decodeRequest, describeRequest } from './wire.ts';

/** The part of a Cluster that actors use. */
export type ActorsCluster = Pick<Cluster, 'shards' | 'self'>;

/** The parts of a host that depend on whether it keeps its actors in a store or only in memory. */
interface Storage extends AlarmSource {
  readonly callbacks: ShardsOptions<ActorShard> & { readonly [ACTOR_HOOKS]: HostHooks<ActorShard> };
}

/** The parts of a host that are the same whether it keeps its actors in a store or only in memory. */
interface Host extends ActorHost {
  readonly hooks: HostHooks<ActorShard>;
  open(gain: ShardGain, statesOf: (isBusy: (key: string) => boolean) => States): ActorShard;
}

export function hostActors(cluster: ActorsCluster, definition: Definition): Shards {
  const { name, store, timeoutMs, placement, alarmProblem, alarmConcurrency } = definition;
  let runs = 0;
  let port: HostPort;
  let scheduler: AlarmScheduler | undefined;
  const process = `${cluster.self.name}/${cluster.self.startedAt}/${name}/`;
  // `shards` is not assigned yet, but callbacks use this clock only after cluster.shards() has returned.
  const clock: Shards['clock'] = { now: () => shards.clock.now(), after: (ms, run) => shards.clock.after(ms, run) };
  const host: Host = {
    definition,
    clock,
    deadline: new Deadline(clock, timeoutMs),
    suspects: Suspects.of(cluster, clock),
    nextRun: () => process + ++runs,
    wallMs: () => port.wallMs(),
    random: () => port.random(),
    intercept: (...call) => port.intercept(...call),
    hooks: {
      attach(given) {
        port = given;
        if (!alarmProblem) scheduler = new AlarmScheduler(port, clock, storage, host.suspects, alarmConcurrency);
      },
      alarmStats: () => scheduler?.monitor.stats,
      describe: describeRequest,
      release: (shard) => shard.release(),
      distrust: ({ states }) => states.distrust?.(),
      countActors,
      countLoaded: ({ states }) => states.size,
    },
    open({ id, signal }, statesOf) {
      // This host may have given up the shard while the `gain` callback waited for the store. `signal` is then aborted
      // already.
      const shard = new ActorShard(host, signal.aborted ? undefined : scheduler?.open(id, signal), statesOf);
      signal.addEventListener('abort', () => shard.close());
      return shard;
    },
  };
  // The casts are needed because ACTOR_HOOKS (src/core/util/actor-hooks.ts) changes the types of a shard's calls: `data` is
  // a string or ALARM, and the answer may be the symbol REDIRECT.
  const answer = (shard: ActorShard, { key, data }: { readonly key: string; readonly data: unknown }) =>
    shard.answer(key, data === ALARM ? ALARM : decodeRequest(data as string)) as string | Promise<string>;
  const storage: Storage = store ? withStore(host, store, process) : inMemory(host);
  const shards: Shards = cluster.shards(name, { ...placement, answer, ...storage.callbacks });
  return shards;
}

function withStore(host: Host, store: ActorStore, process: string): Storage {
  const { definition, clock } = host;
  let client: StoreClient;
  const hooks: HostHooks<ActorShard> = {
    ...host.hooks,
    store: {
      attach(port) {
        client = new StoreClient(store, definition, port, clock, process);
      },
      check: () => client.health.check(),
    },
  };
  const gain = async (given: ShardGain): Promise<ActorShard> => {
    const { id, signal, state } = given;
    if (state) throw new Error('the previous owner has no store, and this host would drop its actors');
    await client.verify(id);
    const shard = { store: client, id, clock, idleMs: definition.idleMs, signal };
    return host.open(given, (isBusy) => new StoredStates({ ...shard, isBusy }));
  };
  return {
    callbacks: { [ACTOR_HOOKS]: hooks, gain },
    nextAlarms: (...query) => client.nextAlarms(...query),
    isCongested: () => client.isCongested,
  };
}

function inMemory(host: Host): Storage {
  const { idleMs, onLoss } = host.definition;
  const opened = new Map<number, MemoryStates>();
  const gain = (given: ShardGain): ActorShard =>
    host.open(given, (isBusy) => {
      const states = new MemoryStates(given.state, host.clock, idleMs, isBusy);
      opened.set(given.id, states);
      given.signal.addEventListener('abort', () => opened.delete(given.id));
      return states;
    });
  const reportLoss = ({ state }: ShardLoss): Promise<unknown> =>
    Promise.all([...(state ? unpack(state) : [])].map(async ([key, { json }]) => onLoss?.(key, JSON.parse(json))));
  return {
    callbacks: {
      [ACTOR_HOOKS]: host.hooks,
      gain,
      lose: ({ states }) => (states as MemoryStates).pack(),
      merge: mergeShards,
      ...(onLoss && { onLoss: reportLoss }),
    },
    nextAlarms: (shards, until, limit) => shards.flatMap((id) => opened.get(id)?.nextAlarms(id, until, limit) ?? []),
    isCongested: () => false,
  };
}
