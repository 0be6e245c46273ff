// @module-tag long
import { describe, expect, it, vi } from 'vitest';
import { Fleet } from '../../../scripts/sim/mass-start.ts';
import { Heartbeats } from '../../../src/core/protocol/detector/heartbeats.ts';
import { ringPosition } from '../../../src/core/util/ring.ts';
import { STATUS } from '../../../src/core/wire/constants.ts';
import { Simulation } from '../../../src/lab/sim/simulation.ts';
import { SWEEP, sweep } from '../../helpers/sweep.ts';

/** A mass start needs more than 200. */
const MEMBERS = 208;
const JOINERS = 24;
/** The members in the order of the ring. */
const NEIGHBOURS = Array.from({ length: MEMBERS }, (_, i) => `n${i}`).sort(
  (a, b) => ringPosition(Buffer.from(a)) - ringPosition(Buffer.from(b)),
);
const BUSY = NEIGHBOURS.slice(10, 20);

async function started(seed, isInline) {
  const fleet = new Fleet({ seed, members: MEMBERS, zones: 0, cores: 1, isInline });
  const { sim } = fleet;
  // With random delays, one more packet would change the schedule of all later ones, and two runs could not be compared.
  sim.network.options.latency = { kind: 'fixed', ms: 0.25 };
  fleet.form('acquainted');
  for (let i = 0; i < JOINERS; i++) fleet.join(MEMBERS + i);
  await sim.untilAsync(() => sim.isConverged(), 10_000);
  await sim.runAsync(2000);
  return fleet;
}

const untilDead = ({ sim }, names) =>
  sim.untilAsync(
    () =>
      sim.up.every(({ engine, name }) =>
        names.every((one) => one === name || engine.member(one)?.status === STATUS.dead),
      ),
    60_000,
  );

/** The members only send heartbeats, as inline members do while their program reads the member lists. */
function occupy({ sim }, names) {
  sim.rule(({ to, kind }) => (kind === 'packet' && names.includes(to) ? 'drop' : undefined));
  for (const name of names) {
    const { driver, engine } = sim.node(name);
    vi.spyOn(driver, 'accept').mockImplementation(() => {});
    vi.spyOn(engine, 'handleTimeout').mockImplementation(() => {});
    vi.spyOn(engine, 'pollTimeout').mockReturnValue(undefined);
  }
}

/** Returns what `measure` finds among inline members, and among members with a thread of their own. */
const withAndWithout = async (seed, measure) => [
  await measure(await started(seed, true)),
  await measure(await started(seed, false)),
];

describe.for(sweep([1], [1, 2, 3, 4]))('inline members after a mass start (seed %i)', SWEEP, (seed) => {
  it('members that only send heartbeats for three seconds stay alive, also if one heartbeat is lost', async () => {
    const [deaths, without] = await withAndWithout(seed, async (fleet) => {
      occupy(fleet, BUSY);
      const resume = fleet.sim.rule(({ from }) => (from === BUSY[0] ? 'drop' : undefined));
      await fleet.sim.runAsync(250);
      resume();
      await fleet.sim.runAsync(2750);
      return fleet.falseDeaths.length;
    });
    expect(deaths).toBe(0);
    expect(without).toBeGreaterThan(0);
  });

  it.for([1, 2, 10, 150])('%i neighbours that fall silent are detected as fast as otherwise', async (count) => {
    // A mass failure varies by seconds with any additional heartbeat. Members that always vouch send none, and are the
    // worse case.
    if (count > 10) {
      const { send } = Heartbeats.prototype;
      vi.spyOn(Heartbeats.prototype, 'send').mockImplementation(function (nowMs, to) {
        send.call(this, nowMs, to, true);
      });
    }
    const [tookMs, withoutMs] = await withAndWithout(seed, async (fleet) => {
      const names = NEIGHBOURS.slice(0, count);
      for (const name of names) fleet.crash(name, false);
      return untilDead(fleet, names);
    });
    expect(tookMs).toBeLessThanOrEqual(withoutMs + 100);
  });

  it.for([
    ['a member that receives nothing', ({ sim }) => sim.rule(({ to }) => (to === 'n7' ? 'drop' : undefined))],
    ['a paused process', ({ sim }) => sim.pause('n7', 60_000)],
  ])('%s is detected as fast as otherwise', async ([, fail]) => {
    const [tookMs, withoutMs] = await withAndWithout(seed, async (fleet) => {
      fail(fleet);
      return untilDead(fleet, ['n7']);
    });
    expect(tookMs).toBeLessThanOrEqual(withoutMs + 100);
  });

  it('a minority that is cut off notices that as fast as otherwise', async () => {
    const [tookMs, withoutMs] = await withAndWithout(seed, ({ sim, falseDeaths }) => {
      const minority = ['n7', 'n8', 'n9'];
      sim.partition(minority);
      return sim.untilAsync(() => falseDeaths.some((death) => minority.includes(death.split(':')[0])), 30_000);
    });
    expect(tookMs).toBeLessThanOrEqual(withoutMs + 100);
  });

  describe('a member that has missed the join of its successor', () => {
    /** The watcher takes the member after its true successor for that one, and gets no heartbeats from it. */
    async function outdated() {
      const [watcher, missed, watched] = NEIGHBOURS;
      const sim = new Simulation({ seed, tuning: { isInline: true } });
      const aliveFilter = ({ name }) => name !== missed;
      for (const name of NEIGHBOURS)
        if (name !== missed) sim.addNode(name, name === watcher ? { tuning: { aliveFilter } } : {});
      sim.acquaint();
      sim.addNode(missed, { seeds: [NEIGHBOURS[100]] });
      await sim.runAsync(2000);
      expect(sim.node(watcher).engine.member(missed)).toBeUndefined();
      const isDead = () => sim.node(NEIGHBOURS[100]).engine.member(watched).status === STATUS.dead;
      return { sim, missed, watched, isDead };
    }

    it('does not accuse the next member while that one is busy', async () => {
      const { sim, watched, isDead } = await outdated();
      occupy({ sim }, [watched]);
      await sim.runAsync(3000);
      expect(isDead()).toBe(false);
    });

    it('does not accuse the next member while that one and the successor are busy', async () => {
      const { sim, missed, watched, isDead } = await outdated();
      occupy({ sim }, [missed, watched]);
      await sim.runAsync(3000);
      expect(isDead()).toBe(false);
    });

    it.for([
      ['is healthy', undefined],
      ['stops receiving at that moment', 0],
      ['has stopped receiving', 600],
    ])('detects within a second that the next member is paused, if the successor %s', async ([, deafMs]) => {
      const { sim, missed, watched, isDead } = await outdated();
      if (deafMs !== undefined) sim.rule(({ to }) => (to === missed ? 'drop' : undefined));
      await sim.runAsync(deafMs ?? 0);
      sim.pause(watched, 60_000);
      expect(await sim.untilAsync(isDead, 30_000)).toBeLessThan(1000);
    });
  });

  it('under packet loss, heartbeats outside the schedule do not lengthen the grace period', async () => {
    const sends = vi.spyOn(Heartbeats.prototype, 'send');
    const [lenient, without] = await withAndWithout(seed, async ({ sim }) => {
      sim.network.options.loss = 0.2;
      sends.mockClear();
      await sim.runAsync(4000);
      return [...new Set(sends.mock.contexts)].filter(({ graceMs }) => graceMs > 60).length;
    });
    expect(lenient).toBeLessThanOrEqual(without + 10);
  });

  it('a member whose peers all freeze notices that as fast as otherwise', async () => {
    const untilFirstDeath = (isInline) => {
      const sim = new Simulation({ seed, tuning: { isInline } });
      const others = sim.addNodes(210);
      const { engine } = others.pop();
      sim.acquaint();
      sim.run(1500);
      for (const { name } of others) sim.pause(name, 60_000);
      return sim.untilAsync(() => others.some(({ name }) => engine.member(name).status === STATUS.dead), 30_000);
    };
    expect(await untilFirstDeath(true)).toBeLessThanOrEqual((await untilFirstDeath(false)) + 100);
  });

  it('a member that goes on sending only heartbeats is declared dead', async () => {
    const fleet = await started(seed, true);
    occupy(fleet, ['n7']);
    expect(await untilDead(fleet, ['n7'])).toBeLessThan(12_000);
  });

  it('ten seconds later, such a member is detected as fast as otherwise', async () => {
    const [tookMs, withoutMs] = await withAndWithout(seed, async (fleet) => {
      await fleet.sim.runAsync(12_000);
      occupy(fleet, ['n7']);
      return untilDead(fleet, ['n7']);
    });
    expect(tookMs).toBe(withoutMs);
  });
});
