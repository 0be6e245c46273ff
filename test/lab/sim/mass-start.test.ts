// @module-tag long
import { describe, expect, it, vi } from 'vitest';
import { Fleet, SERVICE } from '../../../scripts/sim/mass-start.ts';
import { Timers } from '../../../src/core/protocol/base/timers.ts';
import { RingProbe } from '../../../src/core/protocol/detector/ring-probe.ts';
import { HeldStarts } from '../../../src/core/protocol/fast/held-starts.ts';
import { MassStart } from '../../../src/core/protocol/table/mass-start.ts';
import { ringPosition } from '../../../src/core/util/ring.ts';
import { STATUS } from '../../../src/core/wire/constants.ts';
import { SWEEP, sweep } from '../../helpers/sweep.ts';

/** A mass start needs more than 200. */
const MEMBERS = 208;
const SCARCE_CORES = 0.1;
const AMPLE_CORES = 100;
/** A leader holds an announcement for at least this long, ms. */
const HELD_MS_MIN = 400;
const SEEDS = sweep([1], [1, 2, 3, 4, 5, 6]);
const ENDS = [
  ['crashes', true],
  ['falls silent', false],
] as const;

/** Each of these takes 10 to 50 s, and varies a case that always runs. */
const itInSweeps = it.runIf(sweep(false, true));

const names = (from: number, to: number): string[] => Array.from({ length: to - from }, (_, i) => `n${from + i}`);

const RING = names(0, MEMBERS).sort((a, b) => ringPosition(Buffer.from(a)) - ringPosition(Buffer.from(b)));
/** The member that watches n7. */
const PREDECESSOR = RING[RING.indexOf('n7') - 1];

const formed = (seed: number): Fleet =>
  new Fleet({ seed, members: MEMBERS, zones: 0, cores: SCARCE_CORES }).form('acquainted');

const untilDead = ({ sim }: Fleet, name: string): Promise<number> =>
  sim.untilAsync(() => sim.up.every(({ engine }) => engine.member(name)?.status === STATUS.dead), 60_000);

/** Watches what the leaders hold from now on. */
function watchLeaders() {
  const updates = vi.spyOn(HeldStarts.prototype, 'holdUpdate').mockClear();
  const records = vi.spyOn(HeldStarts.prototype, 'holdRecords').mockClear();
  return {
    count: () => updates.mock.calls.length + records.mock.calls.length,
    holdsUpdateOf: (name: string) => updates.mock.calls.some(([, , message]) => Buffer.from(message).includes(name)),
  };
}

/** Makes the CPU too slow even for idle members, and waits until that overload counts as lasting. */
async function overload({ sim }: Fleet) {
  const cpu = sim.shareCpu(SCARCE_CORES / 4);
  await sim.runAsync(4000);
  return cpu;
}

/** Pauses all members for most of the next `ms`, as a CPU limit does. */
async function throttle({ sim }: Fleet, ms: number, { pauseMs, periodMs }, onPeriod = () => {}) {
  for (let left = ms; left > 0; left -= periodMs) {
    for (const { name } of sim.up) sim.pause(name, pauseMs);
    onPeriod();
    await sim.runAsync(periodMs);
  }
}

/**
 * The members n0 to n15 have an instance, and n16 to n199 register under overload. When the leaders begin to hold their
 * announcements, the overload ends. So any delay that follows comes from the leaders, and not from the CPU.
 */
async function inMassStart(seed: number) {
  const fleet = formed(seed);
  const { sim } = fleet;
  const own = await fleet.registryOf('n1').register({ name: 'old', port: 1 });
  await fleet.register(names(0, 16));
  await fleet.untilAllListAll();
  await sim.runAsync(3000);
  const established = [...fleet.registries];
  const leaders = watchLeaders();
  const cpu = await overload(fleet);
  await fleet.register(names(16, 200));
  await sim.untilAsync(() => leaders.count() > 0, 20_000);
  cpu.cores = AMPLE_CORES;
  await sim.runAsync(100);
  const untilEstablished = (holds: Parameters<Fleet['everywhere']>[0]): Promise<number> =>
    sim.untilAsync(() => established.every(([name, registry]) => holds(registry, name)), 20_000);
  return { fleet, sim, own, leaders, untilEstablished };
}

describe.for(SEEDS)('a mass start (seed %i)', SWEEP, (seed) => {
  itInSweeps('ends with all listing all when members start in turn', async () => {
    const leaders = watchLeaders();
    const fleet = new Fleet({ seed, members: 280, zones: 0, cores: 2 * SCARCE_CORES });
    await fleet.startInTurn(16);
    await fleet.untilAllListAll();
    expect(leaders.count()).toBeGreaterThan(0);
    expect(fleet.falseDeaths).toEqual([]);
  });

  itInSweeps('ends with all listing all when a tenth of the packets are lost', async () => {
    const leaders = watchLeaders();
    const fleet = formed(seed);
    fleet.sim.network.options.loss = 0.1;
    fleet.shareCpu();
    await fleet.register();
    await fleet.untilAllListAll();
    expect(leaders.count()).toBeGreaterThan(0);
    expect(fleet.falseDeaths).toEqual([]);
  });

  // registry-4
  it('ends with all listing all when a partition cuts off the batches and heals', async () => {
    const { fleet, sim } = await inMassStart(seed);
    const heal = sim.partition(names(140, MEMBERS));
    await fleet.register(names(200, MEMBERS));
    await sim.runAsync(15_000);
    expect(fleet.registryOf('n0').instances(SERVICE)).toHaveLength(140);
    heal();
    await fleet.untilAllListAll();
    await sim.untilAsync(() => sim.isConverged(), 10_000);
  });

  it.for(['a registration', 'a deregistration', 'a metadata change'])(
    'does not hold %s of an established member',
    async (change) => {
      const { fleet, sim, own, untilEstablished } = await inMassStart(seed);
      const fromMs = sim.nowMs;
      const newcomers = names(200, MEMBERS);
      await Promise.all(newcomers.map((name) => fleet.registryOf(name).register({ name: 'first', port: 1 })));
      if (change === 'a registration') {
        await fleet.registryOf('n1').register({ name: 'new', port: 1 });
        await untilEstablished((registry) => registry.instances('new').length === 1);
      } else if (change === 'a deregistration') {
        void own.close();
        await untilEstablished((registry) => registry.instances('old').length === 0);
      } else {
        void sim.cluster('n1').setTags({ role: 'db' });
        await untilEstablished((_, name) => sim.cluster(name).member('n1')?.tags.role === 'db');
      }
      expect(sim.nowMs - fromMs).toBeLessThan(HELD_MS_MIN);
      // The change has overtaken records of the newcomers, which are held.
      const counts = names(0, 16).map((name) => fleet.registryOf(name).instances('first').length);
      expect(Math.min(...counts)).toBeLessThan(newcomers.length);
    },
  );

  itInSweeps('on a throttled machine that loses packets, a deregistration arrives within 1.5 s', async () => {
    const fleet = formed(seed);
    const { sim } = fleet;
    const writers = names(0, 4);
    const own = await Promise.all(writers.map((name) => fleet.registryOf(name).register({ name, port: 1 })));
    for (const name of names(0, MEMBERS)) fleet.registryOf(name);
    await sim.runAsync(15_000);
    const leaders = watchLeaders();
    sim.network.options.loss = 0.01;
    const newcomers = names(8, MEMBERS);
    const startFor = (ms: number) =>
      throttle(fleet, ms, { pauseMs: 70, periodMs: 100 }, () => void fleet.register(newcomers.splice(0, 2)));
    await startFor(3000);
    expect(leaders.count()).toBeGreaterThan(0);
    for (const [index, name] of writers.entries()) {
      void own[index].close();
      await startFor(1500);
      expect(names(0, MEMBERS).filter((observer) => fleet.registryOf(observer).instances(name).length > 0)).toEqual([]);
    }
  });

  it('after the overload, detects as fast as otherwise that a member crashes', async () => {
    const untilAllKnow = async (isEnded: boolean): Promise<number> => {
      const { fleet } = await inMassStart(seed);
      if (isEnded) vi.spyOn(MassStart.prototype, 'isUnderWay', 'get').mockReturnValue(false);
      fleet.crash('n7', true);
      return untilDead(fleet, 'n7');
    };
    const [batchedMs, plainMs] = [await untilAllKnow(false), await untilAllKnow(true)];
    expect(batchedMs).toBeLessThanOrEqual(plainMs + 100);
  });

  // The time until the dead declaration would depend on the pauses that the member has announced during the overload.
  it('after the overload, a silent member is probed by its predecessor within a second', async () => {
    const { fleet, sim } = await inMassStart(seed);
    const steps = vi.spyOn(RingProbe.prototype, 'onStep');
    const isProbed = () =>
      steps.mock.contexts.some(
        ({ port: { context }, slot }) => context.config.name === PREDECESSOR && context.members.name(slot) === 'n7',
      );
    fleet.crash('n7', false);
    expect(await sim.untilAsync(isProbed, 20_000)).toBeLessThan(1000);
    await untilDead(fleet, 'n7');
  });

  itInSweeps('after the overload, detects as fast as otherwise that a newcomer falls silent', async () => {
    const untilUnlisted = async (isEnded: boolean): Promise<number> => {
      const { fleet, sim } = await inMassStart(seed);
      if (isEnded) vi.spyOn(MassStart.prototype, 'isUnderWay', 'get').mockReturnValue(false);
      const { name } = fleet.join(1000);
      await sim.runAsync(20);
      fleet.crash(name, false);
      return sim.untilAsync(() => !sim.up.some(({ engine }) => engine.member(name)?.status <= STATUS.suspect), 30_000);
    };
    const [batchedMs, plainMs] = [await untilUnlisted(false), await untilUnlisted(true)];
    expect(batchedMs).toBeLessThan(plainMs + 1000);
  });

  itInSweeps.for(ENDS)(
    'under overload, detects as fast as without batches that a member %s',
    async ([, closeSockets]) => {
      const untilAllKnow = async (): Promise<number> => {
        const fleet = formed(seed);
        const { sim } = fleet;
        fleet.shareCpu();
        await fleet.register();
        await sim.runAsync(1500);
        fleet.crash('n7', closeSockets);
        const tookMs = await untilDead(fleet, 'n7');
        expect(fleet.falseDeaths).toEqual([]);
        return tookMs;
      };
      const leaders = watchLeaders();
      const batchedMs = await untilAllKnow();
      expect(leaders.count()).toBeGreaterThan(0);
      vi.spyOn(MassStart.prototype, 'note').mockImplementation(() => {});
      const plainMs = await untilAllKnow();
      expect(batchedMs).toBeLessThan(1.25 * plainMs);
    },
  );

  it.for(sweep(ENDS.slice(1), ENDS))(
    'leaves nobody listing a member that %s while its join is held',
    async ([, closeSockets]) => {
      const { fleet, sim, leaders } = await inMassStart(seed);
      const { name } = fleet.join(1000);
      await sim.untilAsync(() => leaders.holdsUpdateOf(name), 1000);
      const listing = (): string[] =>
        sim.up.flatMap((node) => (node.engine.member(name)?.status <= STATUS.suspect ? [node.name] : []));
      expect(listing()).toContain('n0');
      expect(listing().length).toBeLessThan(MEMBERS / 2);
      fleet.crash(name, closeSockets);
      await fleet.register(names(200, MEMBERS));
      await sim.runAsync(10_000);
      expect(listing()).toEqual([]);
      await sim.runAsync(10_000);
      expect(listing()).toEqual([]);
      expect(fleet.falseDeaths).toEqual([]);
    },
  );
});

it('without overload, nothing is held when all register at once', async () => {
  const leaders = watchLeaders();
  const fleet = formed(1);
  await fleet.register();
  expect(await fleet.untilAllListAll()).toBeLessThan(HELD_MS_MIN);
  expect(leaders.count()).toBe(0);
});

it('under overload, a lone registration is not held', async () => {
  const fleet = formed(1);
  const { sim } = fleet;
  await fleet.register(names(0, MEMBERS - 1));
  await fleet.untilAllListAll();
  await sim.runAsync(5000);
  const leaders = watchLeaders();
  const overloaded = vi.spyOn(Timers.prototype, 'isOverloaded', 'get').mockReturnValue(true);
  await fleet.register([`n${MEMBERS - 1}`]);
  expect(await fleet.untilAllListAll()).toBeLessThan(HELD_MS_MIN);
  expect(overloaded).toHaveBeenCalled();
  expect(leaders.count()).toBe(0);
});

it('a first record that reaches no leader spreads as fast in a mass start as otherwise', async () => {
  const untilAllList = async (isUnderWay: boolean): Promise<number> => {
    const fleet = formed(1);
    for (const name of names(0, MEMBERS)) fleet.registryOf(name);
    await fleet.sim.runAsync(15_000);
    const underWay = vi.spyOn(MassStart.prototype, 'isUnderWay', 'get').mockReturnValue(isUnderWay);
    const fromMs = fleet.sim.nowMs;
    for (const name of names(0, 5)) {
      const endLoss = fleet.sim.rule(({ from }) => (from === name ? 'drop' : undefined));
      await fleet.registryOf(name).register({ name, port: 1 });
      await fleet.sim.runAsync(100);
      endLoss();
      await fleet.everywhere((registry) => registry.instances(name).length === 1);
    }
    underWay.mockRestore();
    return fleet.sim.nowMs - fromMs;
  };
  expect(await untilAllList(true)).toBeLessThanOrEqual(await untilAllList(false));
});

it.for(ENDS)(
  'on a throttled machine, a first map does not delay the detection of a member that %s',
  async ([, closeSockets]) => {
    const untilAllKnow = async (opensMap: boolean): Promise<number> => {
      const fleet = formed(1);
      const { sim } = fleet;
      const runRounds = (count: number) => throttle(fleet, count * 420, { pauseMs: 400, periodMs: 420 });
      await runRounds(8);
      if (opensMap) sim.cluster(PREDECESSOR).map('settings');
      await runRounds(4);
      fleet.crash('n7', closeSockets);
      let rounds = 0;
      for (; rounds < 100 && !sim.up.every(({ engine }) => engine.member('n7')?.status === STATUS.dead); rounds++)
        await runRounds(1);
      return rounds;
    };
    const plainRounds = await untilAllKnow(false);
    expect(plainRounds).toBeLessThan(100);
    expect(await untilAllKnow(true)).toBeLessThanOrEqual(plainRounds);
  },
);

it('a member that is cut off ends its round-robin probes in order when its timers are late', () => {
  const { sim } = new Fleet({ seed: 1, members: 4, zones: 0, cores: 1 }).form('acquainted');
  sim.partition(['n0']);
  for (let ms = 0; ms < 120_000; ms += 100) {
    sim.pause('n0', 99);
    sim.run(100);
  }
  expect(sim.cluster('n0').members()).toHaveLength(1);
});
