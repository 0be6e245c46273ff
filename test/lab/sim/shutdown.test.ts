import { createServer } from 'node:http';
import { describe, expect, it } from 'vitest';
import { textOf } from '../../../src/core/util/bytes.ts';
import { listen, publishSteadily, scene } from '../../features/topics/scene.ts';
import { LONG } from '../../helpers/long.ts';
import { joined } from '../../helpers/simulations.ts';

async function together() {
  const sim = joined(3, { seed: 1, profile: 'fast' });
  const [leaver, other] = [sim.cluster('n0'), sim.cluster('n1')];
  await leaver.registry().register({ name: 'web', port: 80 });
  await other.registry().ready('web');
  return { sim, leaver, other };
}

describe('cluster.shutdown()', () => {
  it('drains, then closes what precedes the cluster in order, then leaves; a second call waits', async () => {
    const { sim, leaver, other } = await together();
    const steps: string[] = [];
    const note = (step: string): void =>
      void steps.push(`${step}: ${other.registry().instances('web').length} offered, ${other.member('n0')?.status}`);
    const close = [
      {
        close: (done: () => void) =>
          void sim
            .cluster('n2')
            .ping('n1')
            .then(() => note('callback'))
            .then(done),
      },
      { close: async () => note('promise') },
      () => note('function'),
      leaver,
      () => steps.push(`later: ${leaver.isStopped}`),
    ];
    await Promise.all([leaver.shutdown({ close }), leaver.shutdown({ close })]);
    expect(steps).toEqual([
      ...['callback', 'promise', 'function'].map((step) => `${step}: 0 offered, alive`),
      'later: true',
    ]);
    await sim.untilAsync(() => other.member('n0')?.status === 'left', 2000);
    expect(leaver.isStopped).toBe(true);
  });

  it('hands a singleton over with its state before it closes anything', async () => {
    const { sim, leaver, other } = await together();
    const host = (cluster: typeof leaver) =>
      cluster.singleton('counts', {
        gain: ({ state }) => ({ calls: state?.[0] ?? 0 }),
        answer: (shard) => `${cluster.name} ${++shard.calls}`,
        lose: (shard) => Uint8Array.of(shard.calls),
      });
    const counts = host(leaver);
    expect(textOf(await counts.ask(''))).toBe('n0 1');
    host(other);
    await sim.runAsync(3000);
    expect(textOf(await counts.ask(''))).toBe('n0 2');
    let answer = '';
    await leaver.shutdown({ close: [async () => (answer = textOf(await counts.ask(''))), leaver] });
    expect(answer).toBe('n1 3');
  });

  it('leaves although one step throws and one hangs, and then rejects with both', async () => {
    const { sim, leaver, other } = await together();
    let hasRun = false;
    const close = [() => Promise.reject(new Error('broken')), { close: (_done) => {} }, () => (hasRun = true)];
    await expect(leaver.shutdown({ close, timeoutMs: 3000 })).rejects.toMatchObject({
      errors: [{ message: 'broken' }, { code: 'ERR_TIMEOUT', message: expect.stringContaining('close[1]') }],
    });
    expect(hasRun).toBe(true);
    await sim.untilAsync(() => other.member('n0')?.status === 'left', 2000);
  });

  it('refuses what it cannot close before it drains anything', async () => {
    const { leaver, other } = await together();
    for (const entry of [{}, other])
      await expect(leaver.shutdown({ close: [entry] })).rejects.toMatchObject({ code: 'ERR_ARGUMENT_INVALID' });
    expect(leaver.registry().own[0]?.status).toBe('passing');
  });
});

describe('work that runs when a shutdown begins', () => {
  const sleep = (sim, name, ms) => new Promise((resolve) => sim.node(name).link.clock.after(ms, resolve));
  /** For an entry that follows the leave, which ends the node's clock. */
  const take = (sim, ms) => (ms < 1e6 ? sim.runAsync(ms) : new Promise(() => {}));

  // Guarantee shutdown-3
  it('an entry is still awaited after two late ones, which follow a delay in which the node is not ready', async () => {
    const { sim, clusters, warnings } = await scene(1);
    const [steps, beganMs] = [[], sim.nowMs];
    const step = (ms) => () => steps.push(Math.round(sim.nowMs - beganMs)) && take(sim, ms);
    expect(clusters[0].isReady).toBe(true);
    const ended = clusters[0].shutdown({ delayMs: 500, close: [step(1e6), step(2000), step(1e6), step(0)] });
    expect(clusters[0].isReady).toBe(false);
    await expect(ended).rejects.toMatchObject({ code: 'ERR_TIMEOUT' });
    expect([steps, warnings[0]]).toEqual([[500, 10_500, 12_500, 22_500], Array(2).fill('HEARSAY_SHUTDOWN')]);
  });

  it.each([
    [[1e6, 1e6, 1e6], 30_000],
    [[1e6, 1e6, 2000, 2000], 24_000],
    [[9000, 9000, 9000], 27_000],
    [[1e6, 6000, 6000], 22_000],
  ])('entries that take %j ms end after %i ms', async (times, endMs) => {
    const { sim, clusters } = await scene(1);
    const beganMs = sim.nowMs;
    await clusters[0].shutdown({ close: times.map((ms) => () => take(sim, ms)) }).catch(() => {});
    expect(sim.nowMs - beganMs).toBeCloseTo(endMs, -3);
  });

  it('a listener that hangs takes no time from the entries', async () => {
    const { sim, clusters, warnings } = await scene(1);
    clusters[0].subscribe('t', () => new Promise(() => {}));
    await clusters[0].publish('t', '');
    await sim.runAsync(10);
    const steps = [];
    const close = [createServer(), () => take(sim, 2000).then(() => steps.push('flush')), () => steps.push('pool')];
    await clusters[0].shutdown({ close, timeoutMs: 5000 });
    expect([steps, warnings[0]]).toEqual([['flush', 'pool'], ['HEARSAY_SHUTDOWN']]);
  });

  it('each job reaches a member that owners() chooses, and its result arrives', LONG, async () => {
    const { sim, clusters, warnings } = await scene(3);
    const source = clusters[2];
    const results = listen(sim, source, 'done');
    for (const cluster of clusters)
      cluster.subscribe('jobs', async ({ data }) => {
        if (!cluster.owners(data.join())[0].isSelf) return;
        await sleep(sim, cluster.name, 1000);
        await cluster.publish('done', data);
      });
    const traffic = publishSteadily(sim, [source], 'jobs');
    await traffic(300);
    await Promise.all([clusters[1].leave(), traffic(1500)]);
    await sim.runAsync(2000);
    expect([new Set(results.ids).size, results.gaps, warnings.flat()]).toEqual([1800, [], []]);
    // Both the old and the new owner take those that are under way with the notice.
    expect(results.ids.length).toBeLessThan(1810);
  });

  const ENDS = [
    ['leave()', (cluster) => cluster.leave()],
    ['a shutdown', (cluster) => cluster.shutdown({ close: [createServer(), () => {}] })],
  ];

  it.each(ENDS)('in %s, the jobs that wait in a queue keep their owner', async (_, end) => {
    const { sim, clusters } = await scene(2);
    const done = new Set();
    for (const cluster of clusters) {
      let queue = Promise.resolve();
      const run = async (key) => {
        if (!cluster.owners(key)[0].isSelf) return;
        await sleep(sim, cluster.name, 20);
        done.add(key);
      };
      cluster.subscribe('jobs', async ({ data }) => {
        queue = queue.then(() => run(textOf(data)));
        await queue;
      });
      await cluster.subscribed();
    }
    for (let i = 0; i < 100; i++) void clusters[1].publish('jobs', `k${i}`);
    await sim.runAsync(500);
    await end(clusters[0]);
    await sim.runAsync(2000);
    expect(done.size).toBe(100);
  });

  it('in a shutdown with a server, each job runs once, also while earlier ones finish', LONG, async () => {
    const { sim, clusters } = await scene(3);
    const begun = [];
    for (const cluster of clusters)
      cluster.subscribe('jobs', async ({ data }) => {
        await sleep(sim, cluster.name, 5);
        if (!cluster.owners(data.join())[0].isSelf) return;
        begun.push(data.join());
        await sleep(sim, cluster.name, 1000);
      });
    const traffic = publishSteadily(sim, [clusters[2]], 'jobs');
    await traffic(300);
    await Promise.all([clusters[1].shutdown({ close: [createServer(), () => {}] }), traffic(1500)]);
    await sim.runAsync(2000);
    expect(new Set(begun).size).toBe(1800);
    expect(begun.length).toBeLessThan(1810);
  });

  describe('during the entries that precede the cluster', () => {
    /** `n0` is the oldest, and shuts down with entries of 200 ms each while `n1` calls `act` every 10 ms. */
    async function during({ sim, clusters: [leaver, peer] }, act) {
      const close = [createServer(), ...Array(3).fill(() => sleep(sim, 'n0', 200)), leaver];
      const ended = leaver.shutdown({ close });
      for (let i = 0; peer.member('n0').status === 'alive'; i++) await Promise.all([act(`${i}`), sim.runAsync(10)]);
      await ended;
    }

    it('each reliable message that is confirmed is delivered', async () => {
      const world = await scene(2);
      const [got, confirmed] = [[], []];
      world.clusters[0].subscribe('t', ({ data }) => got.push(textOf(data)));
      await during(world, (id) => {
        const sent = world.clusters[1].send('n0', id, { topic: 't', reliable: true });
        sent.then(() => confirmed.push(id)).catch(() => {});
      });
      expect(confirmed.length).toBeGreaterThan(50);
      expect(got).toEqual(expect.arrayContaining(confirmed));
    });

    it('the oldest member goes on with its jobs', async () => {
      const world = await scene(2);
      const done = new Set();
      for (const cluster of world.clusters)
        cluster.subscribe('jobs', ({ data }) => cluster.oldest().isSelf && done.add(textOf(data)));
      await during(world, (id) => world.clusters[1].publish('jobs', id));
      expect([...done]).toEqual(expect.arrayContaining(Array.from({ length: 60 }, (_, i) => `${i}`)));
    });

    it('an async handler answers', async () => {
      const world = await scene(2);
      const asked = [];
      world.clusters[0].answer(async () => 'ok');
      await during(world, () => void asked.push(world.clusters[1].ask(['n0'], '').then(({ answers }) => answers.size)));
      expect(await Promise.all(asked.slice(0, 60))).toEqual(Array(60).fill(1));
    });

    it("the last one reaches the member's own listener", async () => {
      const { clusters } = await scene(1);
      const got = [];
      clusters[0].subscribe('bye', ({ from }) => got.push(from));
      await clusters[0].shutdown({ close: [createServer(), () => clusters[0].publish('bye', ''), clusters[0]] });
      expect(got).toEqual(['n0']);
    });
  });

  // Guarantee shutdown-2
  it.each([
    ['a server and a function', (flush) => [createServer(), flush]],
    ['a function alone', (flush) => flush],
  ])('nothing that was confirmed or delivered follows the flush: %s', async (_, entries) => {
    const { sim, clusters } = await scene(2);
    const [leaver, peer] = clusters;
    const [buffer, confirmed, saved] = [[], [], []];
    const keep = ({ data }) => sleep(sim, 'n0', 50).then(() => buffer.push(textOf(data)));
    leaver.answer(keep);
    leaver.subscribe('t', keep);
    await leaver.subscribed();
    let hasEnded = false;
    const flush = () => saved.push(...buffer) && take(sim, 200);
    const ended = sim.runAsync(100).then(() => leaver.shutdown({ close: entries(flush) }));
    void ended.finally(() => (hasEnded = true));
    for (let i = 0; !hasEnded; i++) {
      void peer.publish('t', `published ${i}`);
      void peer.ask(['n0'], `${i}`).then(({ answers }) => answers.size > 0 && confirmed.push(`${i}`));
      await sim.runAsync(10);
    }
    expect(confirmed.length).toBeGreaterThan(5);
    expect(saved).toEqual(buffer);
    expect(saved).toEqual(expect.arrayContaining(confirmed));
  });

  it('a server that follows the cluster is drained and closed after the leave', async () => {
    const { clusters } = await scene(1);
    const steps = [];
    const app = { server: createServer(), close: () => void steps.push(clusters[0].isStopped) };
    await clusters[0].shutdown({ close: [clusters[0], app] });
    expect(steps).toEqual([true]);
  });

  it('listeners that run after the server get the replies that they await', async () => {
    const { sim, clusters, warnings } = await scene(2);
    const [peer, leaver] = clusters;
    const [waiting, steps] = [[], []];
    peer.subscribe('ask', () => sleep(sim, 'n0', 1000).then(() => peer.publish('reply', '')));
    leaver.subscribe('reply', () => waiting.shift()());
    leaver.subscribe('job', async () => {
      await Promise.all([new Promise((resolve) => waiting.push(resolve)), leaver.publish('ask', '')]);
      steps.push('job');
    });
    for (let i = 0; i < 10; i++) void leaver.publish('job', '');
    await sim.runAsync(100);
    await leaver.shutdown({ close: [createServer(), () => steps.push('pool')] });
    expect([steps, warnings.flat()]).toEqual([[...Array(10).fill('job'), 'pool'], []]);
  });

  it.each([
    ['uses up its deadline, once', (server, abort) => [server, abort], 10_000, ['HEARSAY_SHUTDOWN']],
    ['never ends, and uses up its deadline once', (server) => [server, () => {}], 10_000, ['HEARSAY_SHUTDOWN']],
    ['costs no time if that entry is before the server', (server, abort) => [abort, server], 0, []],
  ])('a listener that waits for an entry %s', async (_, entries, ms, warned) => {
    const { sim, clusters, warnings } = await scene(1);
    let abort = () => {};
    clusters[0].subscribe('t', () => new Promise((resolve) => (abort = resolve)));
    await clusters[0].publish('t', '');
    await sim.runAsync(10);
    const beganMs = sim.nowMs;
    await clusters[0].shutdown({ close: entries(createServer(), abort) });
    expect(sim.nowMs - beganMs).toBeCloseTo(ms, -3);
    expect(warnings[0]).toEqual(warned);
  });

  it.each([0, 1500])('with nothing to wait for, leave() is quick %i ms after a silent failure', async (ms) => {
    const { sim, clusters, warnings } = await scene(4);
    for (const cluster of clusters) cluster.subscribe('t', () => {});
    for (const cluster of clusters.slice(ms > 0 ? 0 : 1)) await cluster.publish('t', '').then(() => cluster.flush());
    sim.rule(({ from, to }) => (from === 'n1' || to === 'n1' ? 'drop' : undefined));
    await sim.runAsync(ms);
    const beganMs = sim.nowMs;
    await clusters[0].leave();
    expect([sim.nowMs - beganMs < 700, warnings[0]]).toEqual([true, []]);
  });

  it('a member that leaves waits for a silent subscriber to which it owes messages', async () => {
    const { sim, clusters } = await scene(3);
    const heard = listen(sim, clusters[1], 't');
    const traffic = publishSteadily(sim, [clusters[0]], 't');
    await traffic(20);
    sim.pause('n1', 2500);
    await traffic(20);
    await sim.runAsync(1500);
    await clusters[0].leave();
    expect([heard.ids.length, heard.gaps]).toEqual([40, []]);
  });

  it.each([
    ['leave()', (cluster) => cluster.leave()],
    ['a shutdown with a server', (cluster) => cluster.shutdown({ close: createServer() })],
    ['a shutdown with a function', (cluster) => cluster.shutdown({ close: () => {} })],
  ])("in %s, the messages that wait reach the only host's shards", async (_, end) => {
    const { sim, clusters } = await scene(1);
    const [host] = clusters;
    let calls = 0;
    const shards = host.shards('s', { count: 1, gain: () => ({}), answer: () => `${++calls}` });
    await shards.ready();
    host.subscribe('job', async () => sleep(sim, 'n0', 500).then(() => shards.ask('k')));
    for (let i = 0; i < 100; i++) void host.publish('job', '');
    await end(host);
    expect(calls).toBe(100);
  });

  it('an entry before the cluster gets a reply through an `async` listener', async () => {
    const { clusters, warnings } = await scene(2);
    const [peer, leaver] = clusters;
    peer.subscribe('ask', () => peer.publish('reply', ''));
    const reply = new Promise((resolve) => leaver.subscribe('reply', async () => resolve()));
    await leaver.shutdown({ close: [createServer(), () => leaver.publish('ask', '').then(() => reply), leaver] });
    expect(warnings.flat()).toEqual([]);
  });

  it('an entry before the cluster gets the reply that it awaits, and no listener follows the pool', async () => {
    const { sim, clusters, warnings } = await scene(2);
    const [peer, leaver] = clusters;
    const steps = [];
    peer.subscribe('ask', () => peer.publish('reply', ''));
    const reply = new Promise((resolve) => leaver.subscribe('reply', resolve));
    leaver.subscribe('tick', () => void (steps.includes('pool') && steps.push('late')));
    leaver.answer(() => 'self');
    const job = async () => {
      await leaver.publish('ask', '').then(() => reply);
      steps.push(textOf((await leaver.ask(['n1'], '')).answers.get('n1')));
    };
    const close = [createServer(), job, leaver, () => steps.push('pool')];
    await Promise.all([leaver.shutdown({ close }), publishSteadily(sim, [peer], 'tick')(500)]);
    expect([steps, warnings.flat()]).toEqual([['self', 'pool'], []]);
  });

  it.each([
    ['leave()', (cluster) => cluster.leave()],
    ['shutdown()', (cluster) => cluster.shutdown({ close: createServer() })],
  ])('during %s, every question to a listed member is answered', async (_, end) => {
    const { sim, clusters, warnings } = await scene(2);
    const [asker, leaver] = clusters;
    leaver.answer(() => sleep(sim, 'n1', 300).then(() => 'ok'));
    const asked = [];
    const ask = async (ms) => {
      for (let i = 0; i < ms && asker.member('n1').status === 'alive'; i += 20) {
        asked.push(asker.ask(['n1'], '').then(({ answers }) => answers.size));
        await sim.runAsync(20);
      }
    };
    await ask(100);
    await Promise.all([end(leaver), ask(5000)]);
    expect([new Set(await Promise.all(asked)), warnings.flat()]).toEqual([new Set([1]), []]);
  });

  it.each([
    [3000, [500, 2500, 3500, 3500], 3500, 3],
    [0, [500, 2500, 22_500, 42_500], 62_500, 0],
  ])('a `timeoutMs` of %i applies to all entries together', async (timeoutMs, times, endMs, warned) => {
    const { sim, clusters, warnings } = await scene(1);
    const [steps, beganMs] = [[], sim.nowMs];
    const note = () => steps.push(Math.round(sim.nowMs - beganMs));
    const close = [2000, 20_000, 20_000, 20_000].map((ms) => () => note() && sleep(sim, 'n0', ms));
    close.push(clusters[0]);
    const error = await clusters[0].shutdown({ delayMs: 500, timeoutMs, close }).catch(({ message }) => message);
    expect(error).toBe(warned ? 'shutdown: close[1] has not finished within 3000 ms' : undefined);
    expect(steps).toEqual(times);
    expect(sim.nowMs - beganMs).toBeLessThan(endMs + 100);
    expect(warnings[0]).toEqual(Array(warned).fill('HEARSAY_SHUTDOWN'));
  });

  // Guarantee shutdown-2
  it.each([0, 100])('a listener that publishes after %i ms passes on all that it has got', async (ms) => {
    const { sim, clusters, warnings } = await scene(3);
    const [source, relay, sink] = clusters;
    const [taken, passed] = [listen(sim, relay, 'in'), listen(sim, sink, 'out')];
    const pass = ({ data }) => relay.publish('out', data);
    relay.subscribe('in', ms ? (message) => sleep(sim, 'n1', ms).then(() => pass(message)) : pass);
    const traffic = publishSteadily(sim, [source], 'in');
    await traffic(50);
    await Promise.all([relay.shutdown(), traffic(200)]);
    expect(taken.ids.length).toBeGreaterThanOrEqual(50);
    expect([passed.ids, passed.gaps, taken.gaps, warnings.flat()]).toEqual([taken.ids, [], [], []]);
  });

  it('a slow call of a listener finishes, however many quick ones have followed it', async () => {
    const { sim, clusters, warnings } = await scene(2);
    const [source, relay] = clusters;
    const passed = [];
    source.subscribe('out', ({ from }) => passed.push(from));
    relay.subscribe('in', async ({ data }) => {
      if (data.length === 1) return;
      await sleep(sim, 'n1', 2000);
      await relay.publish('out', data);
    });
    await Promise.all([source.subscribed(), relay.subscribed()]);
    for (const data of ['slow', ...'q'.repeat(2000)]) void source.publish('in', data);
    await sim.runAsync(200);
    await relay.shutdown();
    expect([passed, warnings.flat()]).toEqual([['n1'], []]);
  });

  it('a listener that answers a broadcast after publishing has closed causes a warning, and no crash', async () => {
    const { sim, clusters, warnings } = await scene(2);
    const [source, relay] = clusters;
    relay.subscribe('in', ({ data }) => void relay.publish('out', data));
    relay.subscribe('in', ({ data }) => sleep(sim, 'n1', 1).then(() => relay.publish('out', data)));
    sim.rule(({ to }) => (to === 'n1' ? { delayMs: 50 } : undefined));
    await Promise.all([source.broadcast('x', { topic: 'in' }), relay.leave({ lingerMs: 200 })]);
    expect(warnings[1]).toEqual(['HEARSAY_SHUTDOWN']);
  });

  it('a listener that hangs is given up with a warning, and one that awaits leave() is not waited for', async () => {
    const { sim, clusters, warnings } = await scene(3);
    clusters[1].subscribe('end', () => new Promise(() => {}));
    for (const cluster of clusters.slice(1)) cluster.subscribe('end', () => cluster.leave());
    await clusters[0].publish('end', '');
    await sim.untilAsync(() => clusters[2].isStopped, 1000);
    await sim.untilAsync(() => clusters[1].isStopped, 4000);
    expect(warnings).toEqual([[], ['HEARSAY_SHUTDOWN'], []]);
  });

  it.each([1, 3])(
    'a request calls shards while all %i hosts end, and they end before the next entry',
    async (count) => {
      const { sim, clusters } = await scene(count);
      const open = clusters.map(() => 0);
      const hosts = clusters.map((cluster, i) =>
        cluster.shards('s', {
          count: 8,
          gain: () => ({ at: open[i]++ }),
          answer: () => 'ok',
          lose: () => Uint8Array.of(open[i]--),
        }),
      );
      await Promise.all(hosts.map((host) => host.settled()));
      const [answers, openAtEnd] = [[], []];
      const ends = clusters.map((cluster, i) => {
        const request = async () => {
          await sleep(sim, cluster.name, 700);
          answers.push(...(await Promise.all([...'abcdefgh'].map((key) => hosts[i].ask(key, '').then(textOf)))));
          await sleep(sim, cluster.name, 700);
        };
        return cluster.shutdown({ close: [request, createServer(), () => openAtEnd.push(open[i])] });
      });
      await Promise.all(ends);
      expect([answers, openAtEnd]).toEqual([new Array(8 * count).fill('ok'), open.map(() => 0)]);
    },
  );
});
