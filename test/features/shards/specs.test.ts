// The behaviour that the suites of Pekko, Riak and ringpop ask of sharding, restated for hearsay. The comment
// above a test names its counterpart.
import { describe, expect, test } from 'vitest';
import { LONG, LONG_SWEEP } from '../../helpers/long.ts';
import { SWEEP, sweep } from '../../helpers/sweep.ts';
import { FLAWLESS, World } from './counters.ts';
import { collectWarnings } from './warnings.ts';

const warnings = collectWarnings();
const hosts = (count: number): string[] => Array.from({ length: count }, (_, i) => `h${i}`);
const movedBetween = (before: string[], after: string[]): number[] =>
  before.flatMap((owner, id) => (owner === after[id] ? [] : [id]));

async function finish(world: World, excused: number[] = []): Promise<void> {
  await world.unload();
  await world.settled();
  expect(world.verdict(excused)).toEqual(FLAWLESS);
  expect(world.acknowledged.size).toBeGreaterThan(0);
}

describe('joins and leaves', () => {
  // ClusterShardingSpec, verify_build_cluster, verify_leave
  test('a cluster grows from one host to four and shrinks again, and keeps every call', LONG_SWEEP, async () => {
    const world = await World.start(1);
    expect(new Set(world.owners())).toEqual(new Set(['h0']));
    world.load('c', sweep(2, 4));
    for (const name of ['h1', 'h2', 'h3']) {
      world.join(name);
      await world.settled(name);
      expect(world.shardsOf(name).length).toBeGreaterThan(0);
    }
    for (const name of ['h0', 'h2', 'h1']) {
      await world.leave(name);
      expect(world.shardsOf(name)).toEqual([]);
    }
    await finish(world);
    expect(world.failures).toEqual([]);
    expect(warnings).toEqual([]);
  });

  // Guarantee shard-2
  test('when a host joins nine others, only shards for that host move', SWEEP, async () => {
    const world = await World.start(9, { count: 256 });
    world.load('c', sweep(2, 4));
    world.join('new');
    await world.settled('new');
    await finish(world);
    const moves = world.gains.slice(256);
    expect(new Set(moves.map(({ host }) => host))).toEqual(new Set(['new']));
    expect(moves).toHaveLength(world.shardsOf('new').length);
  });

  // ClusterShardingLeavingSpec
  test('after a leave only the shards of that host move', LONG, async () => {
    const world = await World.start(4);
    const [before, own] = [world.owners(), world.shardsOf('h1')];
    world.load();
    await world.leave('h1');
    await finish(world);
    expect(movedBetween(before, world.owners())).toEqual(own);
  });

  // ClusterShardingGracefulShutdownSpec
  test(
    'drain() of a busy host reports what it handed over, and that of an empty host reports nothing',
    LONG,
    async () => {
      const world = await World.start(4, { count: 2, answerMs: 30 });
      const busy = world.owners()[0] as string;
      const empty = hosts(4).find((name) => world.shardsOf(name).length === 0) as string;
      const handedOver = world.shardsOf(busy).length;
      world.load('c', 8, 1);
      await world.sim.runAsync(100);
      expect(await world.handle(empty).drain()).toEqual({ handedOver: 0, dropped: 0 });
      expect(await world.handle(busy).drain()).toEqual({ handedOver, dropped: 0 });
      expect(await world.ask(world.keyOf(0), busy)).not.toBe(busy);
      await finish(world);
      expect(world.failures).toEqual([]);
    },
  );

  test('the last host drops its shards at once, and says so', LONG, async () => {
    const world = await World.start(1, { count: 4 });
    const beganMs = world.sim.nowMs;
    expect(await world.handle('h0').drain()).toEqual({ handedOver: 0, dropped: 4 });
    expect(world.sim.nowMs - beganMs).toBeLessThan(100);
    expect(warnings).toEqual([expect.stringMatching(/HEARSAY_SHARD_LOST .*no other host is left/)]);
  });

  test('five hosts join at once and five drain at once, while hosts also call', LONG, async () => {
    const world = await World.start(5, { quorum: 3, network: { loss: 0.02 } });
    world.load();
    for (const name of hosts(5)) world.join(`new-${name}`);
    world.load('new-h0');
    await Promise.all(hosts(5).map((name) => world.settled(`new-${name}`)));
    await Promise.all(hosts(5).map((name) => world.leave(name)));
    await finish(world);
    expect(world.failures).toEqual([]);
  });

  test('a rolling restart loses no state when links break', LONG_SWEEP, async () => {
    const world = await World.start(5, { quorum: 3, seed: 5 });
    world.sim.network.options = { ...world.sim.network.options, brokenStreams: 0.3 };
    world.load('c', sweep(2, 4));
    await world.rollingRestart(hosts(5));
    await finish(world);
  });

  // verify_handoff, pipe_verify_handoff_blocking
  test('a slow handoff ends, and the calls that waited for it are answered', LONG, async () => {
    const world = await World.start(1, { count: 8, loseMs: 1500 });
    world.load();
    world.join('h1');
    await world.settled('h1');
    await finish(world);
    expect(world.failures).toEqual([]);
    expect(world.slowestMs).toBeGreaterThan(1000);
  });

  // gh_riak_core_155
  test('calls that are made before any host has started wait for one', LONG, async () => {
    const world = new World();
    world.sim.addNode('c');
    world.load();
    await world.sim.runAsync(300);
    for (const name of hosts(3)) world.join(name);
    await world.settled();
    await finish(world);
    expect(world.failures).toEqual([]);
  });

  test('a host whose record does not spread is not overlooked by claims', LONG_SWEEP, async () => {
    const world = await World.start(3);
    world.sim.addNode('late', { seeds: ['c'] });
    await world.sim.runAsync(500);
    world.sim.rule(({ from, kind, lengthBytes }) =>
      from === 'late' && kind === 'packet' && lengthBytes > 110 ? 'drop' : undefined,
    );
    world.load('c', sweep(2, 4));
    world.host('late');
    await world.settled('late');
    await finish(world);
    expect(world.gains.filter(({ hasState }) => !hasState)).toHaveLength(world.count);
  });
});

describe('crashes', () => {
  // ClusterShardingSpec, ClusterShardCoordinatorDowning2Spec
  // Guarantee shard-3
  test.each(sweep([1], [1, 2]))(
    'the shards of a crashed host answer again within 3 s, and no other moves (seed %i)',
    SWEEP,
    async (seed) => {
      const world = await World.start(5, { seed, quorum: 3 });
      const [before, own] = [world.owners(), world.shardsOf('h2')];
      world.load('c', sweep(2, 4));
      await world.sim.runAsync(3000);
      world.crash('h2');
      const crashedMs = world.sim.nowMs;
      // A call that is written to the dead process has an unknown outcome.
      await Promise.all(own.map((id) => world.ask(world.keyOf(id)).catch(() => world.ask(world.keyOf(id)))));
      expect(world.sim.nowMs - crashedMs).toBeLessThan(3000);
      await finish(world, own);
      expect(movedBetween(before, world.owners())).toEqual(own);
    },
  );

  // verify_down
  test('a host joins while another is down, and nothing waits for an operator', LONG, async () => {
    const world = await World.start(3);
    const own = world.shardsOf('h0');
    world.load();
    world.crash('h0');
    world.join('h3');
    await world.settled('h3');
    await finish(world, own);
  });

  test('a shard whose receiver dies before it replies returns with its state', LONG, async () => {
    const world = await World.start(2);
    world.load();
    await world.sim.runAsync(500);
    let isOffered = false;
    const gain = (): Promise<never> => {
      isOffered = true;
      return new Promise(() => {});
    };
    world.join('h2', () => ({ gain }));
    await world.sim.untilAsync(() => isOffered, 10_000);
    world.crash('h2');
    await world.sim.runAsync(3000);
    await finish(world);
  });

  test('a sender that dies in a handoff loses only its own shards', LONG, async () => {
    const world = await World.start(3, { loseMs: 20 });
    const own = world.shardsOf('h0');
    world.load();
    void world.leave('h0');
    await world.sim.untilAsync(() => world.gains.length > world.count, 10_000);
    world.crash('h0');
    await finish(world, own);
  });

  // ringpop, proxy_test.js
  test('a call follows its shard to the new owner, also when that is the caller', async () => {
    const world = await World.start(2);
    const key = world.keyOf(world.shardsOf('h0')[0] as number);
    expect([await world.ask(key), await world.ask(key, 'h1')]).toEqual(['h0', 'h0']);
    await world.handle('h0').drain();
    expect([await world.ask(key), await world.ask(key, 'h1')]).toEqual(['h1', 'h1']);
  });

  test('stop() ends waiting calls, and says whether they may have run', async () => {
    const world = await World.start(1, { answerMs: 1000 });
    const running = world.ask('a').catch((error) => error.code);
    const waiting = world.sim
      .cluster('c')
      .shards('nobody')
      .ask('a')
      .catch((error) => error.code);
    await world.sim.runAsync(100);
    await world.sim.cluster('c').stop();
    expect([await running, await waiting]).toEqual(['ERR_OUTCOME_UNKNOWN', 'ERR_CLUSTER_STOPPED']);
  });
});

describe('quorum and partitions', () => {
  // ClusterShardingMinMembersSpec
  test('no shard opens below the quorum', async () => {
    const world = new World({ quorum: 3 });
    world.sim.addNode('c');
    for (const name of hosts(2)) world.join(name);
    await expect(world.ask('a')).rejects.toMatchObject({
      code: 'ERR_SHARD_UNAVAILABLE',
      message: expect.stringContaining('lacks its quorum'),
    });
    expect(world.gains).toEqual([]);
    world.join('h2');
    await world.ask('a');
  });

  test(
    'hosts that fall below the quorum keep their state until it is back, also when they are restarted',
    LONG,
    async () => {
      const world = await World.start(3, { quorum: 3 });
      world.load();
      await world.sim.runAsync(500);
      await world.leave('h0');
      await world.sim.runAsync(500);
      expect(new Set(world.owners())).toEqual(new Set(['']));
      await world.leave('h1');
      for (const name of hosts(2)) world.join(name);
      await finish(world);
    },
  );

  // SplitBrainResolverIntegrationSpec
  // Guarantee shard-4
  test.each(sweep([2], [1, 2]))(
    'with quorum 5, only the larger side of 5:4 serves (seed %i)',
    LONG_SWEEP,
    async (seed) => {
      const world = await World.start(9, { seed, quorum: 5 });
      const minority = hosts(4);
      const own = world.shardsOf(...minority);
      world.load('c', sweep(1, 4));
      await world.sim.runAsync(3000);
      const heal = world.sim.partition(minority);
      await world.sim.runAsync(10_000);
      expect(world.owners().filter((owner) => owner === '' || minority.includes(owner))).toEqual([]);
      await expect(world.ask('a', 'h0', 500)).rejects.toMatchObject({ code: 'ERR_SHARD_UNAVAILABLE' });
      expect(warnings).toContainEqual(expect.stringContaining('HEARSAY_NO_QUORUM'));
      heal();
      await world.sim.untilAsync(() => world.sim.isConverged(), 60_000);
      await finish(world, own);
    },
  );

  test('with quorum 5, no side of 4:4 serves, and no state is lost', LONG_SWEEP, async () => {
    const world = await World.start(8, { quorum: 5 });
    world.load('c', sweep(2, 4));
    await world.sim.runAsync(1000);
    await world.unload();
    const heal = world.sim.partition(hosts(4));
    await world.sim.runAsync(10_000);
    expect(new Set(world.owners())).toEqual(new Set(['']));
    heal();
    await world.sim.untilAsync(() => world.sim.isConverged(), 60_000);
    await finish(world);
  });

  test('a host that was blocked for longer than its lease keeps its shards open', LONG, async () => {
    const world = await World.start(3, { quorum: 3, profile: 'lan' });
    world.load();
    await world.sim.runAsync(1000);
    for (const name of hosts(3)) world.sim.pause(name, 1500);
    await world.sim.runAsync(3000);
    await finish(world);
    expect([world.gains.length, warnings]).toEqual([world.count, []]);
  });

  // Guarantee shard-5
  test('without a quorum both sides serve, and one copy of each shard is discarded with a warning', async () => {
    const world = await World.start(4);
    const heal = world.sim.partition(hosts(2));
    await world.sim.runAsync(10_000);
    expect(world.owners().filter((owner) => !owner.includes('+'))).toEqual([]);
    await Promise.all([world.callAll('h0'), world.callAll('h3')]);
    heal();
    await world.sim.untilAsync(() => world.sim.isConverged(), 60_000);
    await world.settled();
    expect(world.owners().filter((owner) => !/^h\d$/.test(owner))).toEqual([]);
    expect(world.verdict().lost).toHaveLength(world.count);
    await world.sim.runAsync(1000);
    expect(warnings).toContainEqual(expect.stringMatching(/HEARSAY_SHARD_LOST .*both answered/));
  });

  // IndirectlyConnected3NodeSpec, ConvergenceSpec
  test(
    'two hosts that reach each other only through a third never share a shard, and settled() waits',
    LONG_SWEEP,
    async () => {
      const world = await World.start(2);
      const mend = world.sim.rule(({ from, to }) => ([from, to].sort().join() === 'h0,h2' ? 'drop' : undefined));
      world.load('c', sweep(1, 4));
      world.join('h2');
      await expect(world.settled('h2', 15_000)).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
      mend();
      await world.settled('h2');
      await finish(world);
    },
  );
});

describe('singletons', () => {
  // ClusterSingletonManagerLeaveSpec, ClusterSingletonManagerLeave2Spec
  test('a slow lose ends before the next gain, also when the two oldest hosts leave together', LONG, async () => {
    const world = await World.start(4, { isSingleton: true, loseMs: 1000 });
    expect(world.owners()).toEqual(['h0']);
    world.load();
    await world.leave('h0');
    expect(world.owners()).toEqual(['h1']);
    await Promise.all([world.leave('h1'), world.leave('h2')]);
    await finish(world);
    expect(world.owners()).toEqual(['h3']);
  });

  // ClusterSingletonManagerChaosSpec
  test('when the three oldest of six hosts crash, one instance follows', LONG, async () => {
    const world = await World.start(6, { isSingleton: true });
    for (const name of hosts(3)) world.crash(name);
    await world.sim.runAsync(10_000);
    expect(world.gains.map(({ host }) => host)).toEqual(['h0', 'h3']);
  });

  test('a job may run until its signal aborts, ends before the next one starts, and restarts when it fails', async () => {
    const { sim } = new World();
    sim.addNodes(2);
    sim.joinAll();
    const story: string[] = [];
    for (const name of ['n0', 'n1']) {
      sim.cluster(name).singleton('job', {
        gain: async ({ signal }) => {
          if (story.push(`${name} starts`) === 1) throw new Error('no database');
          await new Promise((resolve) => signal.addEventListener('abort', resolve));
          await sim.runAsync(500);
          story.push(`${name} ends`);
        },
      });
    }
    await sim.runAsync(20_000);
    await sim.cluster('n0').leave();
    expect(story).toEqual(['n0 starts', 'n0 starts', 'n0 ends', 'n1 starts']);
    expect(warnings).toEqual([expect.stringMatching(/HEARSAY_SHARD_FAULT job: the task failed .*no database/)]);
  });
});

test('status() and admin.shards() show who has what and what is moving', async () => {
  const world = await World.start(2, { count: 8, loseMs: 1000 });
  const admin = world.sim.addNode('admin', { seeds: ['c'] });
  await world.sim.runAsync(1000);
  const open = (name: string) => ({ name, state: 'serving', open: world.shardsOf(name), moving: [] });
  expect(await world.sim.cluster(admin.name).admin.shards()).toEqual([
    { name: 'w', isSingleton: false, count: 8, isSettled: true, unavailable: 0, hosts: [open('h0'), open('h1')] },
  ]);
  const [first] = world.shardsOf('h0');
  const drained = world.handle('h0').drain();
  await world.sim.runAsync(500);
  const status = await world.handle().status();
  expect(status.isSettled).toBe(false);
  expect(status.hosts[0]?.state).toBe('draining');
  expect(status.hosts[0]?.moving).toContainEqual({ id: first, phase: 'closing', target: 'h1' });
  const { handedOver } = await drained;
  expect((await world.sim.cluster('h1').stats()).shards).toMatchObject([{ name: 'w', open: 8, received: handedOver }]);
});
