// Programs that have work under way when their member ends.
import { Server } from 'node:net';
import type { Cluster, TopicListener } from '../../../src/index.ts';
import { plan } from '../faults.ts';
import { type Case, STEADY, type World } from '../world.ts';

const END_MS = 3000;

/** Something that a program's work needs, and that its shutdown closes. */
class Pool {
  isEnded = false;

  async query(work: Promise<void>): Promise<void> {
    await work;
    if (this.isEnded) throw Object.assign(new Error('the pool has ended'), { code: 'POOL_ENDED' });
  }

  end(): void {
    this.isEnded = true;
  }
}

/** The ways to write a listener. */
const LISTENERS: Readonly<Record<string, (world: World, cluster: Cluster, pool: Pool) => TopicListener>> = {
  'catches its failures': (world, cluster, pool) => async () => {
    await pool.query(world.sleep(cluster, 200)).catch(() => world.count('error: query'));
  },
  'returns a job of a queue': (world, cluster, pool) => {
    let last: Promise<unknown> = Promise.resolve();
    return () => {
      const job = last.then(() => pool.query(world.sleep(cluster, 20)));
      last = job.catch(() => undefined);
      return job;
    };
  },
  'resolves with 500 kB': () => () => Promise.resolve(new Uint8Array(500_000)),
  'awaits leave()': (world, cluster) => async () => {
    if (cluster.name !== 'b' || world.nowMs < END_MS - 100 || world.isRepeated('leave')) return;
    await world.sleep(cluster, 10);
    await world.timed('leave()', cluster, cluster.leave({ timeoutMs: 0 }));
  },
  'does the jobs that it owns': (world, cluster) => async (message) => {
    const { data } = message;
    if (!cluster.isStopped && cluster.owners(data.join())[0]?.isSelf) world.got('job', 'an owner', data);
    await world.sleep(cluster, 1000);
  },
};

/** Three members subscribe to 100 messages a second, and one of them ends. */
async function listen(world: World, style: string, how: 'leave' | 'shutdown'): Promise<void> {
  const publisher = world.start(STEADY);
  const [b, pool] = [world.start('b'), new Pool()];
  for (const cluster of [publisher, b, world.start('c')])
    cluster.subscribe('jobs', LISTENERS[style]?.(world, cluster, cluster === b ? pool : new Pool()) as TopicListener);
  await world.sim.runAsync(3000);
  world.begin();
  const receivers = style.includes('owns') ? ['an owner'] : [];
  void world.every(publisher, 10, 2 * END_MS, () => void publisher.publish('jobs', world.sent('job', receivers)));
  await world.sim.runAsync(END_MS);
  void world.timed(`${how}()`, b, how === 'leave' ? b.leave() : b.shutdown({ close: () => pool.end() }));
  await world.sim.runAsync(10_000);
}

const hang = (): Promise<void> => new Promise(() => {});

/** The lists for `close`. A framework has a server, and ends the pool when it closes. */
const ENTRIES = {
  'a server and a pool': (pool: Pool) => [{ server: new Server(), close: async () => {} }, () => pool.end()],
  'a framework': (pool: Pool) => [{ server: new Server(), close: async () => pool.end() }],
  'one that hangs': (pool: Pool) => [hang, () => pool.end()],
  'three that hang': (pool: Pool) => [hang, hang, hang, () => pool.end()],
};

/** The only host of 16 shards saves each with its pool when it shuts down. */
async function close(world: World, entries: keyof typeof ENTRIES): Promise<void> {
  const caller = world.start(STEADY);
  const [host, pool] = [world.start('b'), new Pool()];
  const lose = (): Promise<string> =>
    pool
      .query(world.sleep(host, 5))
      .catch(() => world.count('missing: saved shard'))
      .then(() => '');
  host.shards('s', { count: 16, gain: () => ({}), lose, answer: () => '' });
  await world.sim.runAsync(12_000);
  world.begin();
  for (let i = 0; i < 200; i++) void world.timed('shards.ask()', caller, caller.shards('s').ask(`k${i}`));
  await world.sim.runAsync(1000);
  void world.timed('shutdown()', host, host.shutdown({ close: ENTRIES[entries](pool) }));
  await world.sim.runAsync(40_000);
}

/** A member publishes during a cut, and leaves half a second before it heals. TCP's backoff decides what follows. */
async function leaveInCut(world: World, cutMs: number): Promise<void> {
  const [subscriber, publisher] = [world.start(STEADY), world.start('b')];
  world.start('c');
  const saw = world.orderOf();
  for (const type of ['join', 'dead', 'leave'] as const) subscriber.on(type, ({ name }) => saw(name, type));
  const listener: TopicListener = ({ from, data }) => {
    saw(from, 'message');
    world.got('publish', STEADY, data);
  };
  subscriber.subscribe('t', listener, { onGap: () => world.count('callbacks: gap') });
  await world.sim.runAsync(3000);
  world.begin();
  subscriber.on('leave', () => world.worst('ms: leave after the cut', world.nowMs - 1000 - cutMs));
  void world.every(publisher, 100, 60_000, () => void publisher.publish('t', world.sent('publish', [STEADY])));
  plan(world, `cut${cutMs / 1000}:b leave:b+${cutMs - 500}`, 1000);
  await world.sim.runAsync(cutMs + 12_000);
}

export const endings: readonly Case[] = [
  ...Object.keys(LISTENERS).flatMap((style) =>
    (['shutdown', 'leave'] as const).map((how) => ({
      name: `a listener that ${style}, ${how}()`,
      isShort: how === 'shutdown',
      run: (world: World) => listen(world, style, how),
    })),
  ),
  ...[500, 2000, 2500, 3300, 3900, 4100, 5000, 8000].map((cutMs) => ({
    name: `a publisher that leaves in a cut of ${cutMs} ms`,
    isShort: cutMs === 3900,
    run: (world: World) => leaveInCut(world, cutMs),
  })),
  ...(Object.keys(ENTRIES) as (keyof typeof ENTRIES)[]).map((entries) => ({
    name: `close ${entries}`,
    isShort: true,
    run: (world: World) => close(world, entries),
  })),
];
