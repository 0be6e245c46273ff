// One process of founding-sockets.ts: several full members, which do what the parent says. Each command is
// answered when it holds at all of them.
import { setImmediate as nextTurn, setTimeout as pause } from 'node:timers/promises';
import { measureMemory } from 'node:vm';
import { Cluster, type Registry } from 'hearsay';

interface Start {
  readonly kind: 'start';
  readonly index: number;
  readonly service: string;
  readonly slowdown: number;
  readonly seed?: string;
  /** True for the only member of a process, whose engine gets a thread of its own, as it does by default. */
  readonly isAlone?: boolean;
}

export type Command =
  | Start
  | { readonly kind: 'report' | 'collect' }
  /** Names the member that the parent is freezing. This command has no answer. */
  | { readonly kind: 'frozen'; readonly index: number }
  | { readonly kind: 'watch'; readonly service: string }
  | { readonly kind: 'list'; readonly service: string; readonly instances: number };

export interface Reply {
  /** The address of its first member. */
  readonly address: string;
  /** How often its members have declared a running one dead. */
  readonly deaths: number;
  /** Since the start of the process. */
  readonly cpuMs: number;
  /** The number of cores that it has used since the last report. */
  readonly cores: number;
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

const registries: Registry[] = [];
const frozen = new Set<string>();
let address = '';
let deaths = 0;
let reported = { cpuMs: 0, atMs: 0 };

async function start({ index, service, slowdown, seed, isAlone }: Start): Promise<void> {
  const cluster = await Cluster.start({
    name: `n${index}`,
    bind: '127.0.0.1:0',
    zone: ZONES[index % ZONES.length] as string,
    seeds: seed ? [seed] : [],
    ...(!isAlone && { thread: 'inline' }),
    ...(slowdown > 1 && {
      tuning: Object.fromEntries(Object.entries(TIMERS_MS).map(([name, ms]) => [name, ms * slowdown])),
    }),
  });
  address ||= cluster.self.address;
  cluster.on('dead', ({ name }) => {
    if (!frozen.has(name)) deaths++;
  });
  registries.push(cluster.registry());
  await cluster.registry().register({ name: service, port: cluster.self.port });
}

/** Looks only at the first member that lags, because making a list costs more than the work that is measured. */
async function listed(service: string, instances: number): Promise<void> {
  for (const registry of registries) {
    while (registry.instances(service).length !== instances) await pause(POLL_MS);
    // Hundreds of long lists in one turn would block the event loop, and with it the inline engines.
    if (instances > 1) await nextTurn();
  }
}

/** Waits until a watcher of the service is told that it has no instance left. */
async function emptied(registry: Registry, service: string): Promise<void> {
  for await (const { all } of registry.watch(service)) if (all.length === 0) return;
}

process.on('message', async (command: Command) => {
  if (command.kind === 'frozen') return void frozen.add(`n${command.index}`);
  if (command.kind === 'start') await start(command);
  else if (command.kind === 'list') await listed(command.service, command.instances);
  else if (command.kind === 'watch') await Promise.all(registries.map((each) => emptied(each, command.service)));
  // Unlike gc(), this marks incrementally, so the members keep running.
  else if (command.kind === 'collect') await measureMemory({ execution: 'eager' });
  const { user, system } = process.cpuUsage();
  const [cpuMs, atMs] = [(user + system) / 1000, performance.now()];
  const cores = (cpuMs - reported.cpuMs) / (atMs - reported.atMs);
  if (command.kind === 'report') reported = { cpuMs, atMs };
  process.send?.({ address, deaths, cpuMs, cores } satisfies Reply);
});
process.on('disconnect', () => process.exit());
