// Singletons that are jobs: their signal and their fencing token.
import { describe, expect, test } from 'vitest';
import { silentLogger } from '../../../src/cluster/events/logger.ts';
import { Simulation } from '../../../src/lab/sim/simulation.ts';
import { LONG } from '../../helpers/long.ts';

/** Three hosts of the job in docs/shards.md. */
async function start(options, seed = 1, mayGoOn = (signal) => !signal.aborted) {
  const sim = new Simulation({ seed, history: 0 });
  const [rounds, activations] = [[], []];
  const nodes = sim.addNodes(3);
  sim.joinAll();
  const jobs = nodes.map((node) => {
    node.logger = { ...silentLogger };
    const job = sim.cluster(node.name).singleton('billing', {
      ...options,
      gain: async ({ signal, token }) => {
        activations.push({ host: node.name, signal, token });
        while (mayGoOn(signal)) {
          rounds.push(token);
          await new Promise((resolve) => job.clock.after(1000, resolve));
        }
      },
    });
    return job;
  });
  await sim.untilAsync(() => rounds.length === 2, 20_000);
  return { sim, jobs, rounds, activations };
}

const ascending = (numbers) => numbers.toSorted((a, b) => a - b);

// Guarantee shard-8
test.each([
  ['with a quorum', { quorum: 2 }, undefined],
  ['with default options', {}, undefined],
  ['that calls throwIfAborted()', { quorum: 2 }, (signal) => signal.throwIfAborted() ?? true],
])('after a pause of 4 s, a job %s begins no round beside its successor', async (_, options, mayGoOn) => {
  for (const seed of [1, 2, 3]) {
    const { sim, rounds, activations } = await start(options, seed, mayGoOn);
    sim.pause('n0', 4000);
    await sim.runAsync(10_000);
    expect(activations.map(({ host }) => host)).toEqual(['n0', 'n1', 'n0']);
    expect(new Set(rounds).size).toBe(3);
    expect(rounds).toEqual(ascending(rounds));
  }
});

test.each([
  [{}, 700],
  [{ takeoverMs: 5000 }, 4000],
])('with the options %j, a job goes on after its event loop was blocked for %i ms', async (options, ms) => {
  const { sim, activations } = await start(options);
  await sim.runAsync(900);
  sim.block('n0', ms);
  await sim.runAsync(10_000);
  expect(activations.map(({ signal }) => signal.aborted)).toEqual([false]);
});

test(
  'the token grows with a handoff and with a takeover, also when the clock of the successor is behind',
  LONG,
  async () => {
    const { sim, jobs, activations } = await start({});
    sim.node('n2').clockErrorMs = -3_600_000;
    await jobs[0].drain();
    sim.crash('n1');
    await sim.untilAsync(() => activations.length === 3, 20_000);
    const tokens = activations.map(({ token }) => token);
    expect([...new Set(tokens.filter(Number.isSafeInteger))]).toEqual(ascending(tokens));
  },
);

test.each(['crash', 'restart'])('sim.%s() aborts the signal of a job', async (end) => {
  const { sim, activations } = await start({});
  let isHeard = false;
  activations[0].signal.addEventListener('abort', () => (isHeard = true));
  sim[end]('n0');
  expect(isHeard).toBe(true);
});

test("a job's timer on the node's clock waits during sim.pause()", async () => {
  const { sim, rounds } = await start({ takeoverMs: 10_000 });
  sim.pause('n0', 4000);
  await sim.runAsync(3999);
  expect(rounds).toHaveLength(2);
});

describe('by default', () => {
  /** Returns the hosts on which the singleton runs now, and all on which it has started. */
  async function hosts(count, options = {}) {
    const sim = new Simulation({ seed: 1, history: 0 });
    const [running, starts, warnings] = [new Set(), [], []];
    const add = (name) => {
      const node = sim.addNode(name, { seeds: sim.up.map((one) => one.name) });
      node.logger = { ...silentLogger, warn: ({ code }) => warnings.push(`${name} ${code}`) };
      const gain = ({ signal }) => {
        starts.push(running.size > 0 ? `${name} beside ${[...running]}` : name);
        running.add(name);
        signal.addEventListener('abort', () => running.delete(name));
      };
      sim.cluster(name).singleton('one', { ...options, gain });
      return sim.runAsync(3000);
    };
    for (let i = 0; i < count; i++) await add(`n${i}`);
    return { sim, add, running, starts, warnings };
  }

  // Guarantee shard-9
  test.each([
    [3, ['n0'], 'n1'],
    [5, ['n0', 'n1'], 'n2'],
  ])('of %i hosts, the minority %j stops before %s starts', async (count, minority, successor) => {
    const { sim, running, starts, warnings } = await hosts(count);
    const heal = sim.partition(minority);
    await sim.runAsync(8000);
    expect([[...running], warnings]).toEqual([[successor], expect.arrayContaining(['n0 HEARSAY_NO_QUORUM'])]);
    heal();
    await sim.runAsync(10_000);
    expect(starts).toEqual(['n0', successor, 'n0']);
  });

  test('a host behind a firewall that refuses its connections does not take the others for ended', async () => {
    const { sim, running } = await hosts(3);
    for (const node of sim.up) node.refusals++;
    // An attempt to connect has no bytes.
    sim.rule(({ from, to, lengthBytes }) =>
      lengthBytes > 0 && (from === 'n0') !== (to === 'n0') ? 'drop' : undefined,
    );
    await sim.runAsync(20_000);
    expect([...running]).not.toContain('n0');
  });

  test('a minority stays stopped after the others have been silent for over an hour', LONG, async () => {
    const { sim, starts } = await hosts(3);
    sim.partition(['n0']);
    await sim.runAsync(3_700_000);
    expect(starts).toEqual(['n0', 'n1']);
  });

  test('one of two hosts takes over from the other', async () => {
    const { sim, running } = await hosts(2);
    sim.crash('n0');
    await sim.runAsync(3000);
    expect([...running]).toEqual(['n1']);
  });

  test('hosts that join, leave and crash restart nothing, down to the last one', async () => {
    const { sim, starts, running } = await hosts(5);
    await Promise.all(['n1', 'n2'].map((name) => sim.cluster(name).leave()));
    for (const name of ['n3', 'n4']) {
      await sim.runAsync(3000);
      sim.crash(name, { closeSockets: true });
    }
    await sim.runAsync(5000);
    expect([starts, [...running]]).toEqual([['n0'], ['n0']]);
  });

  test.each([
    [3, 1],
    [8, 2],
  ])('when %i hosts are killed down to %i at once, a survivor runs it', async (count, survivors) => {
    const { sim, running } = await hosts(count);
    for (let i = 0; i < count - survivors; i++) sim.crash(`n${i}`, { closeSockets: true });
    await sim.runAsync(20_000);
    expect([...running]).toEqual([`n${count - survivors}`]);
  });

  test('hosts that stop at once no longer count, even if their machines then vanish', async () => {
    const { sim, running } = await hosts(5);
    await sim.untilAsync(Promise.all(['n0', 'n1', 'n2', 'n3'].map((name) => sim.cluster(name).stop())), 5000);
    sim.partition(['n4']);
    await sim.runAsync(20_000);
    expect([...running]).toEqual(['n4']);
  });

  test('silent hosts that are replaced one by one never add up to a majority', async () => {
    const { sim, add, starts, running } = await hosts(2);
    for (let i = 1; i < 6; i++) {
      sim.crash(`n${i}`);
      await sim.runAsync(3000);
      await add(`n${i + 1}`);
    }
    expect([starts, [...running]]).toEqual([['n0'], ['n0']]);
  });

  test.each([
    [5, ['n4', 'n3', 'n2', 'n1'], ['n0']],
    [5, ['n0', 'n1', 'n2', 'n3'], ['n0', 'n1', 'n2', 'n3', 'n4']],
  ])('it goes on when %i hosts lose the machines %j one by one', async (count, lost, owners) => {
    const { sim, starts, running } = await hosts(count);
    for (const name of lost) {
      sim.crash(name);
      await sim.runAsync(8000);
    }
    expect([starts, [...running]]).toEqual([owners, [owners.at(-1)]]);
  });

  test('it survives a deploy after one of two machines was lost', async () => {
    const { sim, add, running } = await hosts(2);
    sim.crash('n0');
    await add('n2');
    await sim.cluster('n1').leave();
    await sim.runAsync(3000);
    expect([...running]).toEqual(['n2']);
  });

  // Guarantee shard-9
  test('new hosts give a minority no majority, not even when they have replaced it', LONG, async () => {
    const { sim, add, starts, running } = await hosts(5);
    const isInMajority = (name) => ['n2', 'n3', 'n4'].includes(name);
    const heal = sim.rule(({ from, to }) => (isInMajority(from) !== isInMajority(to) ? 'drop' : undefined));
    await sim.runAsync(3000);
    for (const name of ['n5', 'n6', 'n7']) await add(name);
    for (const name of ['n0', 'n1']) await sim.cluster(name).leave();
    await sim.runAsync(40_000);
    expect(starts).toEqual(['n0', 'n2']);
    heal();
    await sim.runAsync(60_000);
    for (const name of ['n2', 'n3', 'n4']) sim.crash(name);
    await sim.runAsync(5000);
    expect([...running]).toEqual(['n5']);
  });

  test('a host that returns after all others were replaced counts the new ones', LONG, async () => {
    const { sim, add, starts } = await hosts(3);
    const heal = sim.partition(['n0']);
    for (const name of ['n3', 'n4']) await add(name);
    for (const name of ['n1', 'n2']) await sim.cluster(name).leave();
    await sim.runAsync(40_000);
    heal();
    await sim.cluster('n0').join(['n3']);
    await sim.runAsync(10_000);
    expect(starts.filter((start) => start.includes('beside'))).toEqual([]);
    expect(starts.at(-1)).toBe('n0');
  });

  test('hosts that the majority has forgotten get no majority from one that changes sides', LONG, async () => {
    const { sim, starts, running } = await hosts(5);
    const heal = sim.partition(['n0', 'n1']);
    await sim.runAsync(10_000);
    sim.partition(['n0', 'n1', 'n4']);
    await sim.runAsync(3000);
    heal();
    await sim.cluster('n4').join(['n0']);
    await sim.runAsync(20_000);
    expect([starts, [...running]]).toEqual([['n0', 'n2'], ['n2']]);
  });

  test.each([
    ['itself', 5000, 'n0', {}],
    ['itself', 120_000, 'n0', { olderThanMs: 60_000 }],
    ['a new host', 120_000, 'n3', { names: ['n1', 'n2'] }],
  ])('the last survivor of three stops until %s prunes the others after %i ms', async (_, waitMs, pruner, options) => {
    const { sim, add, running, warnings } = await hosts(3);
    for (const name of ['n1', 'n2']) sim.crash(name);
    await sim.runAsync(waitMs);
    if (pruner !== 'n0') await add(pruner);
    const { admin } = sim.cluster(pruner);
    expect(await admin.prune({ olderThanMs: 600_000 })).toBe(0);
    await sim.runAsync(3000);
    expect([[...running], warnings]).toEqual([[], expect.arrayContaining([`${pruner} HEARSAY_NO_QUORUM`])]);
    expect(await admin.prune(options)).toBe(2);
    await sim.runAsync(5000);
    expect([...running]).toEqual(['n0']);
  });

  test.each([{ quorum: 1 }, { lose: () => '' }])('with %o, that survivor goes on', async (options) => {
    const { sim, starts, running } = await hosts(3, options);
    for (const name of ['n1', 'n2']) sim.crash(name);
    await sim.runAsync(10_000);
    expect([starts, [...running]]).toEqual([['n0'], ['n0']]);
  });
});
