// Programs that take a Cluster, on simulated nodes.
import { once } from 'node:events';
import { describe, expect, it, vi } from 'vitest';
import type { ClusterMap } from '../../../src/cluster/api/maps/map.ts';
import { Cluster } from '../../../src/cluster/cluster.ts';
import type { Member } from '../../../src/cluster/members/member.ts';
import { hasNativeClass } from '../../../src/core/kernels/native.ts';
import { bytesOf, textOf } from '../../../src/core/util/bytes.ts';
import { type NodeOptions, Simulation, type SimulationOptions } from '../../../src/lab/sim/index.ts';
import { LONG } from '../../helpers/long.ts';
import { joined } from '../../helpers/simulations.ts';

const backends = hasNativeClass('MemberTable') ? (['js', 'native'] as const) : (['js'] as const);

/** Nodes n0, n1, ... that have joined through n0, as in a real program. */
async function together(
  count: number,
  options: SimulationOptions = {},
  node: NodeOptions = {},
): Promise<{ sim: Simulation; clusters: Cluster[] }> {
  const sim = new Simulation(options);
  const clusters = sim.addNodes(count, 'n', node).map(({ name }) => sim.cluster(name));
  await Promise.all(clusters.slice(1).map((cluster) => cluster.join(['n0'])));
  await sim.untilAsync(() => sim.isConverged(), 60_000);
  return { sim, clusters };
}

const names = (members: readonly Member[]): string[] => members.map(({ name }) => name).sort();

describe('the Cluster of a simulated node', () => {
  it('a simulated node has the real Cluster class, and its calls resolve in virtual time', async () => {
    const { sim, clusters } = await together(4);
    const [a, b, c] = clusters as [Cluster, Cluster, Cluster];
    expect(a).toBeInstanceOf(Cluster);
    expect(sim.cluster('n0')).toBe(a);
    expect(names(a.members())).toEqual(['n0', 'n1', 'n2', 'n3']);
    expect(a.self).toMatchObject({ name: 'n0', address: '10.0.0.1:7946', isSelf: true });

    const updated = once(b, 'update');
    expect(await a.setMeta('busy')).toBe(true);
    expect(textOf((await sim.untilAsync(updated, 5000))[0].meta)).toBe('busy');

    const sent = once(b, 'message');
    await a.send('n1', new Uint8Array(100_000).fill(7), { reliable: true });
    const [large] = await sim.untilAsync(sent, 5000);
    const heard = once(c, 'message');
    expect(await a.broadcast('to all')).toEqual({ delivered: 3, silent: 0, unconfirmed: 0, silentNames: [] });
    const [small] = await sim.untilAsync(heard, 5000);
    expect(large).toMatchObject({ from: 'n0', via: 'stream', address: expect.stringMatching(/^10\.0\.0\.1:/) });
    expect(large.data.length).toBe(100_000);
    expect([small.via, textOf(small.data)]).toEqual(['broadcast', 'to all']);

    const startMs = sim.nowMs;
    expect(await a.ping('n2')).toBeCloseTo(sim.nowMs - startMs, 6);
    expect(await a.estimate()).toBeCloseTo(4, 1);
    expect(await a.stats()).toMatchObject({ members: { alive: 4 }, transport: { streamsOpened: 2 } });
    await expect(a.send('nobody', 'x')).rejects.toMatchObject({ code: 'ERR_MEMBER_UNKNOWN' });
    await expect(a.join(['nowhere'])).rejects.toThrow(/no node of the simulation has the name "nowhere"/);
  });

  it('a simulated cluster has the tags that its node was given, and can change them', async () => {
    const { clusters } = await together(2, { seed: 9 }, { tags: { role: 'db' } });
    const [a, b] = clusters as [Cluster, Cluster];
    expect(a.member('n1')?.tags).toEqual({ role: 'db' });
    const updated = once(a, 'update');
    await b.setTags({ role: 'web' });
    expect((await updated)[0].tags).toEqual({ role: 'web' });
  });

  it('stats() of a simulated cluster shows its health score and the messages that wait', async () => {
    const { sim, clusters } = await together(4, { seed: 10 });
    const [a] = clusters as [Cluster];
    await sim.runAsync(20_000);
    expect(await a.stats()).toMatchObject({ health: 0, queued: { news: 0, broadcasts: 0 } });
    for (const text of ['one', 'two']) sim.act('n0', (engine, now) => engine.broadcast(now, bytesOf(text)));
    const told = a.setTags({ role: 'web' });
    expect((await a.stats()).queued).toEqual({ news: 1, broadcasts: 2 });
    expect(await told).toBe(true);
    sim.partition(['n0']);
    await sim.runAsync(5000);
    expect((await a.stats()).health).toBeGreaterThan(0);
  });

  it('a program that starts late hears of all members, and its iterators end when the node leaves', async () => {
    const sim = joined(3, { seed: 2 });
    const cluster = sim.cluster('n1');
    const story: string[] = [];
    const reading = (async () => {
      for await (const event of cluster.events())
        if ('member' in event) story.push(`${event.type} ${event.member.name}`);
    })();
    await sim.runAsync(1000);
    expect(story.sort()).toEqual(['join n0', 'join n1', 'join n2']);
    const left = once(sim.cluster('n0'), 'leave');
    await cluster.leave();
    expect((await sim.untilAsync(left, 5000))[0]).toMatchObject({ name: 'n1', status: 'left' });
    await reading;
    expect(story.at(-1)).toBe('leave n1');
    expect(sim.node('n1').isUp).toBe(false);
    await expect(cluster.broadcast('x')).rejects.toMatchObject({ code: 'ERR_CLUSTER_STOPPED' });
    expect(() => sim.cluster('n1')).toThrow(/which has ended; restart\(\) it first/);
  });

  it("a crashed node's cluster is silent, and the restarted node has a new one", async () => {
    const { sim, clusters } = await together(3, { seed: 3 });
    const old = clusters[2] as Cluster;
    const heard: string[] = [];
    old.on('dead', () => heard.push('dead'));
    let isAnswered = false;
    const answer = (): void => {
      isAnswered = true;
    };
    old.ping('n0').then(answer, answer);
    sim.crash('n2');
    old.setMeta('x').then(answer, answer);
    sim.crash('n1');
    await sim.runAsync(60_000);
    expect([isAnswered, heard]).toEqual([false, []]);
    await old.leave();

    sim.restart('n2');
    expect(sim.cluster('n2')).not.toBe(old);
    expect(await sim.cluster('n2').join(['n0'])).toBe(1);
    expect(names(sim.cluster('n2').members())).toEqual(['n0', 'n2']);
    sim.restart('n1');
    expect(() => clusters[1]?.map('m')).toThrow(/was started again/);
  });

  it('calls that wait for a node that crashed are rejected', async () => {
    const { sim, clusters } = await together(2, { seed: 4 });
    const joining = (clusters[0] as Cluster).join(['n1']);
    sim.crash('n1');
    await expect(joining).rejects.toMatchObject({ code: 'ERR_JOIN_FAILED' });
    expect(sim.nowMs).toBeLessThan(30_000);
  });
});

describe('the maps of a simulated Cluster', () => {
  it('simulated clusters have real replicated maps in virtual time, and a test can look inside', LONG, async () => {
    const { sim, clusters } = await together(3, { seed: 6 });
    const maps = clusters.map((cluster) => cluster.map('config', { antiEntropyIntervalMs: 2000 }));
    const [a, b, c] = maps as [ClusterMap, ClusterMap, ClusterMap];
    const changes: string[] = [];
    b.on('change', ({ type, key }) => changes.push(`${type} ${key}`));
    a.set('limit', '100');
    a.own.set('port', '8080');
    await sim.untilAsync(() => maps.every((map) => map.has('limit') && map.of('n0').get('port') !== undefined), 5000);
    expect(changes.sort()).toEqual(['set limit', 'set port']);

    const heal = sim.partition(['n2']);
    a.set('limit', '200');
    c.set('large', new Uint8Array(50_000));
    await sim.runAsync(5000);
    expect(textOf(c.get('limit') as Uint8Array)).toBe('100');
    heal();
    await sim.untilAsync(() => maps.every((map) => map.digest === a.digest && map.has('large')), 60_000);
    expect(await a.exchange('n2')).toMatchObject({ peer: 'n2', isComplete: true });
    expect(sim.map('n2', 'config').getJson('limit')).toBe(200);
    expect(clusters[2]?.map('config')).toBe(c);

    sim.restart('n1');
    await sim.cluster('n1').join(['n0']);
    const again = sim.cluster('n1').map('config');
    expect(await again.synced()).toBe(2);
    expect(again.getJson('limit')).toBe(200);
  });
});

describe('virtual time', () => {
  it('virtual time stands still while nobody waits for it', async () => {
    const { sim, clusters } = await together(3);
    const nowMs = sim.nowMs;
    await new Promise((resolve) => setTimeout(resolve, 5));
    expect(sim.nowMs).toBe(nowMs);
    await clusters[0]?.broadcast('needs no time', { ack: false });
    expect(sim.nowMs).toBe(nowMs);
    await sim.runAsync(5000);
    expect(sim.nowMs).toBe(nowMs + 5000);
    // Several parts of a program may wait at the same time.
    const order: string[] = [];
    const wait = (ms: number): Promise<void> =>
      sim.runAsync(ms).then(() => void order.push(`${ms} ${sim.nowMs - nowMs}`));
    await Promise.all([wait(300), wait(100), wait(200)]);
    expect(order).toEqual(['100 5100', '200 5200', '300 5300']);
  });

  it('promises that settle in between do not change the run when no program waits', LONG, async () => {
    const run = async (isAsync: boolean): Promise<string[]> => {
      const lines: string[] = [];
      const sim = new Simulation({ seed: 5, network: { loss: 0.1 }, trace: (line) => lines.push(line) });
      for (const { name } of sim.addNodes(8)) sim.cluster(name);
      sim.joinAll();
      sim.crash('n3');
      if (isAsync) await sim.runAsync(30_000);
      else sim.run(30_000);
      return [...lines, `${sim.nowMs} ${sim.steps}`];
    };
    expect(await run(true)).toEqual(await run(false));
  });

  it('an error names the seed when something does not happen, and no promise is left open', async () => {
    const { sim, clusters } = await together(2, { seed: 77 });
    await expect(sim.untilAsync(() => false, 1000)).rejects.toThrow(/did not hold within 1000 ms .*\(seed 77\)/);
    const asyncCondition = (async () => false) as unknown as () => boolean;
    await expect(sim.untilAsync(asyncCondition, 1000)).rejects.toThrow(/answers a Promise/);
    expect(() => sim.until(asyncCondition, 1000)).toThrow(/answers a Promise/);
    const never = once(clusters[0] as Cluster, 'dead');
    await expect(sim.untilAsync(never, 1000)).rejects.toThrow(/not settled within 1000 ms .*\(seed 77\)/);
  });

  it('a listener that throws ends the waits for virtual time', async () => {
    const { sim, clusters } = await together(2);
    const cluster = clusters[1] as Cluster;
    cluster.once('message', () => {
      throw new Error('a bug of the program');
    });
    const later = once(cluster, 'message');
    await clusters[0]?.broadcast('one', { ack: false });
    await expect(sim.runAsync(5000)).rejects.toThrow('a bug of the program');
    await clusters[0]?.broadcast('two', { ack: false });
    expect(textOf((await sim.untilAsync(later, 5000))[0].data)).toBe('two');
  });
});

/**
 * A program that uses everything that can change the order of events: promises, iterators, and calls inside
 * listeners.
 */
function chat(cluster: Cluster, log: (line: string) => void): void {
  cluster.on('message', async ({ from, data, via }) => {
    log(`${cluster.name} < ${from} ${textOf(data)}`);
    if (via !== 'broadcast') return;
    await cluster.ping(from).catch(() => log(`${cluster.name} lost ${from}`));
    await cluster.send(from, `${cluster.name} agrees`).catch(() => log(`${cluster.name} cannot reach ${from}`));
  });
  void (async () => {
    for await (const event of cluster.events()) {
      if (event.type !== 'join' || event.member.isSelf) continue;
      await cluster.setMeta(`knows ${cluster.members().length}`);
      await cluster.broadcast(`${cluster.name} greets ${event.member.name}`);
    }
  })();
}

describe('one seed', () => {
  const history = async (seed: number, backend: 'js' | 'native'): Promise<string[]> => {
    const lines: string[] = [];
    const log = (line: string): void => void lines.push(line);
    const sim = new Simulation({ seed, backend, network: { loss: 0.05, duplication: 0.05 }, trace: log });
    const clusters = sim.addNodes(5).map(({ name }) => sim.cluster(name));
    for (const cluster of clusters) chat(cluster, (line) => log(`${sim.nowMs} ${line}`));
    await Promise.all(clusters.slice(1).map((cluster) => cluster.join(['n0'])));
    sim.crash('n4');
    await sim.runAsync(8000);
    await clusters[1]?.leave();
    await sim.runAsync(1000);
    return lines;
  };

  it('one seed gives the same history on both backends, whatever the programs wait for', LONG, async () => {
    const first = await history(11, 'js');
    expect(first.filter((line) => line.includes('agrees')).length).toBeGreaterThan(20);
    for (const backend of backends) expect(await history(11, backend)).toEqual(first);
    expect(await history(12, 'js')).not.toEqual(first);
  });
});

describe('timers of the program', () => {
  it('tickMs sets the step of the fake timers', async () => {
    const steps: number[] = [];
    await new Simulation({ tick: (ms) => steps.push(ms), tickMs: 250 }).runAsync(1100);
    expect(steps).toEqual([250, 250, 250, 250]);
    for (const tickMs of [0, 0.5, Number.NaN])
      expect(() => new Simulation({ tickMs })).toThrow(/tickMs: expected a whole number from 1 up/);
  });

  it("vitest's fake timers run in virtual time when the simulation drives them", async () => {
    vi.useFakeTimers();
    const { sim, clusters } = await together(3, { tick: (ms) => vi.advanceTimersByTime(ms) });
    const [a, b] = clusters as [Cluster, Cluster];
    const heardMs: number[] = [];
    b.on('message', () => heardMs.push(Math.round(sim.nowMs)));
    const startMs = Math.round(sim.nowMs);
    const timer = setInterval(async () => {
      await a.ping('n2');
      await a.send('n1', 'tick');
    }, 1000);
    await sim.runAsync(5500);
    clearInterval(timer);
    expect(heardMs.length).toBe(5);
    heardMs.forEach((ms, i) => {
      expect(Math.abs(ms - startMs - 1000 * (i + 1))).toBeLessThan(20);
    });
  });
});
