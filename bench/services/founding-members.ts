// One process of founding-sockets.ts or forming.ts: several full members, which do what the parent says. Each command
// is answered when it holds at all of them. The argument is the checkout whose dist/ is measured.
import { setImmediate as nextTurn, setTimeout as pause } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import type * as Hearsay from 'hearsay';

/** Starts members one after the other, each as soon as the one before it has joined. */
export interface Start {
  readonly kind: 'start';
  readonly indexes: readonly number[];
  readonly seed?: string;
  readonly hasZones: boolean;
  /** The service that each member registers before the next one starts. */
  readonly service?: string | undefined;
  /** The most starts per second, in all processes together. */
  readonly rate?: number | undefined;
  readonly slowdown?: number;
  /** True for the only member of a process, whose engine gets a thread of its own, as it does by default. */
  readonly isAlone?: boolean;
}

export type Command =
  | Start
  | { readonly kind: 'report' }
  /** Names the member that the parent is freezing. */
  | { readonly kind: 'frozen'; readonly index: number }
  | { readonly kind: 'register' | 'watch'; readonly service: string }
  | { readonly kind: 'know'; readonly members: number }
  | { readonly kind: 'list'; readonly service: string; readonly instances: number };

export interface Request {
  readonly id: number;
  readonly command: Command;
}

export interface Report {
  /** The members that have joined. */
  readonly started: number;
  /** How often its members have declared a running one dead. */
  readonly deaths: number;
  /** Of all threads, since the process has loaded its code. */
  readonly cpuMs: number;
  /** The datagrams that its members have sent. */
  readonly packets: number;
}

export interface Reply {
  readonly id: number;
  /** The address of its first member. */
  readonly address: string;
  /** The answer to the command `report`. */
  readonly report: Report | undefined;
}

const ZONES = ['rome', 'oslo', 'lima'];
/** Making a long list costs more than the work that is measured, so long lists are polled less often. */
const POLL_MS = { short: 10, long: 100 };
/** The defaults of the timers that detect failures. */
const TIMERS_MS = {
  probeIntervalMs: 1000,
  probeTimeoutMs: 500,
  ringIntervalMs: 250,
  ringTimeoutMs: 60,
  fastSuspicionMs: 350,
};

const { Cluster } = (await import(pathToFileURL(`${process.argv[2]}/dist/esm/index.js`).href)) as typeof Hearsay;
const loaded = process.cpuUsage();
const clusters: Hearsay.Cluster[] = [];
const frozen = new Set<string>();
let deaths = 0;

const register = (cluster: Hearsay.Cluster, name: string): Promise<unknown> =>
  cluster.registry().register({ name, port: cluster.self.port });

async function start({ indexes, seed, hasZones, service, rate, slowdown = 1, isAlone }: Start): Promise<void> {
  const fromMs = performance.now();
  for (const index of indexes) {
    const waitMs = rate ? fromMs + (1000 * index) / rate - performance.now() : 0;
    if (waitMs > 0) await pause(waitMs);
    const cluster = await Cluster.start({
      name: `n${index}`,
      bind: '127.0.0.1:0',
      seeds: seed ? [seed] : [],
      ...(hasZones && { zone: ZONES[index % ZONES.length] as string }),
      ...(!isAlone && { thread: 'inline' }),
      ...(slowdown > 1 && {
        tuning: Object.fromEntries(Object.entries(TIMERS_MS).map(([name, ms]) => [name, ms * slowdown])),
      }),
    });
    cluster.on('dead', ({ name }) => {
      if (!frozen.has(name)) deaths++;
    });
    clusters.push(cluster);
    if (service) await register(cluster, service);
  }
}

/** Waits until each member's list has this length. It looks only at the first member that lags. */
async function untilAllHave(length: number, listOf: (cluster: Hearsay.Cluster) => readonly unknown[]): Promise<void> {
  for (const cluster of clusters) {
    while (listOf(cluster).length !== length) await pause(length > 1 ? POLL_MS.long : POLL_MS.short);
    // Many lists in one turn would block the event loop, and with it the inline engines.
    await nextTurn();
  }
}

/** Waits until a watcher of the service is told that it has no instance left. */
async function emptied(cluster: Hearsay.Cluster, service: string): Promise<void> {
  for await (const { all } of cluster.registry().watch(service)) if (all.length === 0) return;
}

async function report(): Promise<Report> {
  const { user, system } = process.cpuUsage(loaded);
  const counts = { started: clusters.length, deaths, cpuMs: (user + system) / 1000 };
  const stats = await Promise.all(clusters.map((cluster) => cluster.stats()));
  return { ...counts, packets: stats.reduce((sum, { transport }) => sum + transport.packetsSent, 0) };
}

async function run(command: Command): Promise<void> {
  if (command.kind === 'frozen') frozen.add(`n${command.index}`);
  else if (command.kind === 'start') await start(command);
  else if (command.kind === 'register') await Promise.all(clusters.map((each) => register(each, command.service)));
  else if (command.kind === 'watch') await Promise.all(clusters.map((each) => emptied(each, command.service)));
  else if (command.kind === 'know') await untilAllHave(command.members, (each) => each.members());
  else if (command.kind === 'list')
    await untilAllHave(command.instances, (each) => each.registry().instances(command.service));
}

process.on('message', async ({ id, command }: Request) => {
  await run(command);
  const address = clusters[0]?.self.address ?? '';
  process.send?.({ id, address, report: command.kind === 'report' ? await report() : undefined } satisfies Reply);
});
process.on('disconnect', () => process.exit());
