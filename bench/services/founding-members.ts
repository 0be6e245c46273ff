// One process of founding-sockets.ts: several full members, which do what the parent says. Each command is
// answered when it holds at all of them.
import { setTimeout as pause } from 'node:timers/promises';
import { Cluster, type Registry } from 'hearsay';

export type Command =
  | {
      readonly kind: 'start';
      readonly first: number;
      readonly count: number;
      readonly slowdown: number;
      readonly seed?: string;
    }
  | { readonly kind: 'know'; readonly members: number }
  | { readonly kind: 'register'; readonly service: string }
  | { readonly kind: 'list'; readonly service: string; readonly instances: number };

export interface Reply {
  /** The address of its first member. */
  readonly address: string;
  /** How often its members have declared another one dead. */
  readonly deaths: number;
}

const ZONES = ['rome', 'oslo', 'lima'];
const POLL_MS = 10;
/** The defaults of the timers that detect failures. */
const TIMERS_MS = {
  probeIntervalMs: 1000,
  probeTimeoutMs: 500,
  ringIntervalMs: 250,
  ringTimeoutMs: 60,
  fastSuspicionMs: 350,
};

const clusters: Cluster[] = [];
const registries: Registry[] = [];
let deaths = 0;

async function start(index: number, seed: string | undefined, slowdown: number): Promise<void> {
  const cluster = await Cluster.start({
    name: `n${index}`,
    bind: '127.0.0.1:0',
    zone: ZONES[index % ZONES.length] as string,
    seeds: seed ? [seed] : [],
    thread: 'inline',
    profile: 'fast',
    tuning: Object.fromEntries(Object.entries(TIMERS_MS).map(([name, ms]) => [name, ms * slowdown])),
  });
  cluster.on('dead', () => deaths++);
  clusters.push(cluster);
  registries.push(cluster.registry());
}

/** Looks only at the first that lags, because making a list costs more than the work that is measured. */
async function each<T>(items: readonly T[], holds: (item: T) => boolean): Promise<void> {
  for (const item of items) {
    while (!holds(item)) await pause(POLL_MS);
    await new Promise(setImmediate);
  }
}

async function perform(command: Command): Promise<unknown> {
  switch (command.kind) {
    case 'start':
      for (let i = 0; i < command.count; i++) await start(command.first + i, command.seed, command.slowdown);
      return;
    case 'know':
      return each(clusters, (cluster) => cluster.members().length === command.members);
    case 'register':
      return Promise.all(
        registries.map((one, i) => one.register({ name: command.service, port: (clusters[i] as Cluster).self.port })),
      );
    case 'list':
      return each(registries, (registry) => registry.instances(command.service).length === command.instances);
  }
}

process.on('message', async (command: Command) => {
  await perform(command);
  process.send?.({ address: clusters[0]?.self.address ?? '', deaths } satisfies Reply);
});
process.on('disconnect', () => process.exit());
