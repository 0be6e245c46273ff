// @module-tag long
import { describe, expect, it, vi } from 'vitest';
import { Fleet, SERVICE } from '../../../scripts/sim/mass-start.ts';
import { BURST_JOINS_MIN } from '../../../src/core/protocol/base/recent-count.ts';
import { Ring } from '../../../src/core/protocol/detector/ring.ts';
import { JoinLists } from '../../../src/core/protocol/fast/join-lists.ts';
import { ringPosition } from '../../../src/core/util/ring.ts';
import { STATUS } from '../../../src/core/wire/constants.ts';
import { sum } from '../../helpers/simulations.ts';
import { SWEEP, sweep } from '../../helpers/sweep.ts';

/** Heartbeats are a proof of life only among more than 200. */
const MEMBERS = 208;
const SCARCE_CORES = 0.1;
const SEEDS = sweep([1], [1, 2, 3, 4, 5, 6]);
const ENDS = [
  ['crashes', true],
  ['falls silent', false],
] as const;

const names = (from: number, to: number): string[] => Array.from({ length: to - from }, (_, i) => `n${from + i}`);

/** Of members that have started in the same second, those with the lowest rank are relays. */
const rank = (name: string): number => ringPosition(Buffer.from(name));

const formed = (seed: number): Fleet =>
  new Fleet({ seed, members: MEMBERS, zones: 0, cores: SCARCE_CORES }).form('acquainted');

/** Pauses all members for most of the next `ms`, as a CPU limit does. */
async function throttle({ sim }: Fleet, ms: number, { pauseMs, periodMs }) {
  for (let left = ms; left > 0; left -= periodMs) {
    for (const { name } of sim.up) sim.pause(name, pauseMs);
    await sim.runAsync(periodMs);
  }
}

describe.for(SEEDS)('a mass start (seed %i)', SWEEP, (seed) => {
  it.for([0, 3])('in %i zones needs a few packets for each instance, not one for each member', async (zones) => {
    const packets = async (registers: boolean): Promise<number> => {
      const fleet = new Fleet({ seed, members: 160, zones, cores: 1 });
      await fleet.startInTurn(8, registers);
      await fleet.sim.untilAsync(() => fleet.sim.isConverged(), 10_000);
      if (registers) {
        // The first members join before the burst is recognized, so no list has them, and repairs bring their changes.
        const listed = new Set(names(BURST_JOINS_MIN + 8, 160));
        const hasListed = (registry) =>
          registry.instances(SERVICE).filter(({ id }) => listed.has(id.split('/')[0])).length === listed.size;
        expect(await fleet.everywhere(hasListed)).toBeLessThanOrEqual(200);
      }
      const { packetsSent } = fleet.sim;
      if (registers) expect(await fleet.untilAllListAll()).toBeLessThan(5000);
      expect(fleet.falseDeaths).toEqual([]);
      return packetsSent;
    };
    expect((await packets(true)) - (await packets(false))).toBeLessThan(15 * 160);
  });

  it('ends with all listing all when packets are lost, and the change for the seed too', async () => {
    const fleet = new Fleet({ seed, members: 160, zones: 3, cores: 1, loss: 0.1 });
    await fleet.startInTurn(8);
    expect(await fleet.untilAllListAll()).toBeLessThan(10_000);
    expect(fleet.falseDeaths).toEqual([]);
  });

  /** Starts members in three zones, and returns before their seed n0 sends its join list. */
  async function beforeList(members = 120) {
    const fleet = new Fleet({ seed, members, zones: 3, cores: 100 });
    const rounds = vi.spyOn(JoinLists.prototype, 'tick');
    await fleet.startInTurn(8);
    expect(rounds).not.toHaveBeenCalled();
    rounds.mockRestore();
    expect(fleet.sim.node(`n${members - 1}`).engine.memberCount).toBeLessThan(members - 10);
    return fleet;
  }

  it('reaches a zone whose first relays have crashed', async () => {
    const fleet = await beforeList();
    const relays = fleet.sim
      .node('n0')
      .engine.members()
      .filter(({ name }) => Number(name.slice(1)) % 3 === 1);
    const oldest = relays.map(({ name }) => name).sort((a, b) => rank(a) - rank(b));
    for (const name of oldest.slice(0, 2)) fleet.crash(name, true);
    expect(await fleet.untilAllListAll()).toBeLessThan(5000);
    expect(fleet.falseDeaths).toEqual([]);
  });

  it.for(['restarts', 'leaves', 'crashes', 'falls silent'])(
    'goes on within seconds when the seed %s',
    async (fault) => {
      const fleet = await beforeList(60);
      const { sim } = fleet;
      if (fault === 'leaves') await sim.cluster('n0').leave();
      fleet.crash('n0', fault !== 'falls silent');
      if (fault === 'restarts') sim.restart('n0');
      expect(await fleet.untilAllListAll()).toBeLessThan(8000);
    },
  );

  it("has no false death while a newcomer's seed is too busy to answer, and its exchanges are late", async () => {
    const fleet = await beforeList(60);
    const lists = vi.spyOn(JoinLists.prototype, 'tick').mockReturnValue();
    const isBusy = (name: string): boolean => Number(name.slice(1)) % 4 === 0;
    fleet.sim.rule(({ kind, from }) => {
      const isLate = isBusy(from) || (kind === 'stream' && from === 'n59');
      return isLate ? 'drop' : undefined;
    });
    await fleet.sim.runAsync(8000);
    lists.mockRestore();
    expect(fleet.falseDeaths.filter((line) => line.startsWith('n59:'))).toEqual([]);
  });

  it('starts no ring probe at a newcomer that gets heartbeats before its list', async () => {
    const wakes = vi.spyOn(Ring.prototype, 'wake');
    const { sim } = await beforeList(60);
    const lists = vi.spyOn(JoinLists.prototype, 'tick').mockReturnValue();
    await sim.runAsync(1000);
    const { stats } = sim.node('n59').engine;
    const before = stats.ringProbesSent;
    // A successor that has its list already stops vouching for the members ahead of it.
    for (const [ring, nowMs] of new Map(wakes.mock.contexts.map((one, i) => [one, wakes.mock.calls[i][0]])))
      for (const isWatching of [true, false]) ring.onUnknownSender(nowMs, Buffer.from('listed'), isWatching);
    await sim.runAsync(1000);
    for (const spy of [wakes, lists]) spy.mockRestore();
    expect(stats.ringProbesSent).toBe(before);
  });

  // registry-4
  it('ends with all listing all when a zone is lost before its list, and returns', async () => {
    const fleet = await beforeList();
    const { sim } = fleet;
    const lost = names(0, 120).filter((_, i) => i % 3 === 1);
    const heal = sim.partition(lost);
    await sim.runAsync(12_000);
    const isListed = (name: string) =>
      fleet
        .registryOf('n119')
        .all(SERVICE)
        .some(({ member }) => member === name);
    expect(names(0, 120).filter((name) => !lost.includes(name) && !isListed(name))).toEqual([]);
    heal();
    expect(await fleet.untilAllListAll()).toBeLessThan(30_000);
    expect(fleet.falseDeaths).toEqual([]);
  });

  it('reaches all zones although a member has none', async () => {
    const fleet = await beforeList();
    const { engine } = fleet.sim.addNode('anywhere', { seeds: ['n0'] });
    expect(await fleet.untilAllListAll()).toBeLessThan(2000);
    expect([engine.memberCount, sum(fleet.sim, 'suspicionsStarted')]).toEqual([121, 0]);
  });
});

it.for(sweep(ENDS.slice(1), ENDS))(
  'on a throttled machine, a burst of registrations does not delay the detection of a member that %s',
  SWEEP,
  async ([, closeSockets]) => {
    const untilAllKnow = async (registers: boolean): Promise<number> => {
      const fleet = formed(1);
      const { sim } = fleet;
      const runRounds = (count: number) => throttle(fleet, count * 420, { pauseMs: 400, periodMs: 420 });
      await runRounds(8);
      if (registers) await fleet.register(names(10, 50));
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
