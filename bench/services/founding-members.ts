// One process of founding-sockets.ts: several full members, which do what the parent says. Each command is
// answered when it holds at all of them.
import { setTimeout as pause } from 'node:timers/promises';
import { Cluster, type Registry } from 'hearsay';

interface Start {
  readonly kind: 'start';
  readonly index: number;
  readonly service: string;
  readonly slowdown: number;
  readonly seed?: string;
}

export type Command =
  | Start
  | { readonly kind: 'report' }
  | { readonly kind: 'list'; readonly service: string; readonly instances: number };

export interface Reply {
  /** The address of its first member. */
  readonly address: string;
  /** How often its members have declared another one dead. */
  readonly deaths: number;
  /** Since the start of the process. */
  readonly cpuMs: number;
  /** Utilization of its event loop since the last report, 0 to 1. */
  readonly utilization: number;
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
let address = '';
let deaths = 0;
let reported = performance.eventLoopUtilization();

async function start({ index, service, slowdown, seed }: Start): Promise<void> {
  const cluster = await Cluster.start({
    name: `n${index}`,
    bind: '127.0.0.1:0',
    zone: ZONES[index % ZONES.length] as string,
    seeds: seed ? [seed] : [],
    thread: 'inline',
    ...(slowdown > 1 && {
      tuning: Object.fromEntries(Object.entries(TIMERS_MS).map(([name, ms]) => [name, ms * slowdown])),
    }),
  });
  address ||= cluster.self.address;
  cluster.on('dead', () => deaths++);
  registries.push(cluster.registry());
  await cluster.registry().register({ name: service, port: cluster.self.port });
}

/** Looks only at the first member that lags, because making a list costs more than the work that is measured. */
async function listed(service: string, instances: number): Promise<void> {
  for (const registry of registries) while (registry.instances(service).length !== instances) await pause(POLL_MS);
}

process.on('message', async (command: Command) => {
  if (command.kind === 'start') await start(command);
  else if (command.kind === 'list') await listed(command.service, command.instances);
  const { user, system } = process.cpuUsage();
  const { utilization } = performance.eventLoopUtilization(reported);
  if (command.kind === 'report') reported = performance.eventLoopUtilization();
  process.send?.({ address, deaths, cpuMs: (user + system) / 1000, utilization } satisfies Reply);
});
process.on('disconnect', () => process.exit());
