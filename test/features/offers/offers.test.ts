// Offers, through the registry of simulated clusters.
import { describe, expect, it } from 'vitest';
import { runOffersTrial } from '../../../scripts/sim/offers.ts';
import { ringPosition } from '../../../src/core/util/ring.ts';
import { STATUS } from '../../../src/core/wire/constants.ts';
import type { Simulation } from '../../../src/lab/sim/index.ts';
import { acquainted, joined, sum } from '../../helpers/simulations.ts';
import { SWEEP, seedsTo, sweep } from '../../helpers/sweep.ts';

const FAST = { seed: 1, profile: 'fast' } as const;
const LARGE = { text: 'x'.repeat(600) };

const registryOf = (sim: Simulation, name: string) => sim.cluster(name).registry();
const counts = (sim: Simulation, names = ['n0', 'n1', 'n2']) =>
  names.map((name) => registryOf(sim, name).all('web').length);
const untilAllList = (sim: Simulation, count: number, names?: string[]) =>
  sim.untilAsync(() => counts(sim, names).every((one) => one === count), 2000);
const withMap = (sim: Simulation) =>
  sim.up.flatMap(({ name }) => (name.startsWith('n') && sim.cluster(name).mapNames().length > 0 ? name : []));

describe('offers', () => {
  it('small ones need no map, and leave the metadata and its events alone', async () => {
    const sim = joined(3, FAST);
    const meta = 'm'.repeat(512);
    await sim.cluster('n0').setMeta(meta);
    await sim.runAsync(1000);
    const updates = [];
    for (const { name } of sim.up) sim.cluster(name).on('update', (member) => updates.push(member));
    const web = await registryOf(sim, 'n0').register({ name: 'web', port: 1, meta: { text: 'x'.repeat(350) } });
    await untilAllList(sim, 1);
    expect(Buffer.from(sim.cluster('n1').member('n0').meta).toString()).toBe(meta);
    await web.close();
    await untilAllList(sim, 0);
    expect([withMap(sim), updates]).toEqual([[], []]);
  });

  it('those that do not fit move to the map, which a later member opens too', async () => {
    const sim = joined(3, FAST);
    const small = await registryOf(sim, 'n0').register({ name: 'web', port: 1 });
    await untilAllList(sim, 1);
    await registryOf(sim, 'n0').register({ name: 'web', port: 2, meta: LARGE });
    await untilAllList(sim, 2);
    sim.addNode('n3', { seeds: ['n1'] });
    await untilAllList(sim, 2, ['n3']);
    await small.close();
    await untilAllList(sim, 1, ['n1', 'n3']);
    expect(withMap(sim)).toEqual(['n0', 'n1', 'n2', 'n3']);
  });

  it.each(['lan', 'fast'])('beside a reader that only gossips, they use the map (%s)', async (profile) => {
    const sim = joined(2, { seed: 1, profile });
    sim.addNode('n2', { seeds: ['n1'], tuning: { urgentNews: false } });
    await sim.untilAsync(() => sim.isConverged(), 5000);
    const { incarnation } = sim.cluster('n0').self;
    await registryOf(sim, 'n0').register({ name: 'web', port: 1 });
    await untilAllList(sim, 1);
    expect([withMap(sim).length, sim.cluster('n0').self.incarnation]).toEqual([3, incarnation]);
  });

  it('with a profile that only gossips, the traffic of a map does not use up the retransmissions of a row', async () => {
    for (const seed of seedsTo(8)) {
      const sim = joined(3, { seed, profile: 'lan' });
      const [map] = ['n0', 'n1'].map((name) => sim.cluster(name).map('busy'));
      await sim.runAsync(5000);
      const asks = Array.from({ length: 30 }, () => map.exchange('n1'));
      void sim.cluster('n0').setTags({ role: 'db' });
      await sim.untilAsync(Promise.allSettled(asks), 5000);
      await sim.untilAsync(() => sim.cluster('n2').member('n0').tags.role === 'db', 1500);
    }
  });

  it('beside a memberlist member they use the map, and are still found after it has gone', async () => {
    const sim = joined(3, FAST);
    await registryOf(sim, 'n0').register({ name: 'web', port: 1 });
    await untilAllList(sim, 1);
    const plain = sim.addNode('plain', { seeds: ['n1'], tuning: { extensions: false } });
    await sim.untilAsync(() => withMap(sim).length === 3, 2000);
    sim.act(plain.name, (engine, nowMs) => engine.leave(nowMs));
    await sim.runAsync(2000);
    sim.crash('plain');
    sim.addNode('n3', { seeds: ['n1'] });
    await untilAllList(sim, 1, ['n1', 'n3']);
  });

  it("an earlier process's record in the map does not hide the instance in its successor's row", async () => {
    const sim = joined(3, FAST);
    await registryOf(sim, 'n1').register({ name: 'web', port: 1, meta: LARGE });
    await untilAllList(sim, 1);
    sim.crash('n1');
    sim.restart('n1');
    await registryOf(sim, 'n1').register({ name: 'web', port: 1, meta: { text: 'new' } });
    const listed = () =>
      registryOf(sim, 'n0')
        .all('web')
        .map(({ meta }) => meta['text']);
    await sim.untilAsync(() => listed()[0] === 'new', 5000);
    await sim.runAsync(5000);
    expect(listed()).toEqual(['new']);
  });

  it('the changes of one turn arrive together, also if the program blocks afterwards', async () => {
    const sim = joined(3, FAST);
    const register = (port) => registryOf(sim, 'n0').register({ name: 'web', port });
    const lengths = new Set();
    registryOf(sim, 'n1').follow(() =>
      queueMicrotask(() => lengths.add(registryOf(sim, 'n1').instances('web').length)),
    );
    const own = await Promise.all([1, 2, 3].map(register));
    await untilAllList(sim, 3);
    for (const one of own) one.set('critical');
    await sim.runAsync(1);
    sim.block('n0', 3000);
    await sim.runAsync(200);
    expect([...lengths]).toEqual([3, 0]);
  });

  it('a thousand changes of status within a second cause few updates, and the last one arrives', async () => {
    const sim = joined(3, FAST);
    const web = await registryOf(sim, 'n0').register({ name: 'web', port: 1 });
    const before = sim.cluster('n0').self.incarnation;
    for (let i = 0; i < 1000; i++) {
      web.set(i % 2 === 0 ? 'warning' : 'critical');
      await sim.runAsync(1);
    }
    await sim.runAsync(200);
    expect(registryOf(sim, 'n1').all('web')).toMatchObject([{ status: 'critical' }]);
    expect(sim.cluster('n0').self.incarnation - before).toBeLessThan(20);
  });

  it.for(seedsTo(sweep(6, 200)))(
    'none vanishes or doubles while they change, grow and end, under faults (seed %i)',
    SWEEP,
    async (seed) => expect((await runOffersTrial(seed)).problem).toBeUndefined(),
  );
});

describe.for([
  ['crashes', true],
  ['falls silent', false],
] as const)('a member with a flapping check that %s', ([, closeSockets]) => {
  const NAMES = Array.from({ length: 60 }, (_, i) => `n${i}`).sort(
    (a, b) => ringPosition(Buffer.from(a)) - ringPosition(Buffer.from(b)),
  );

  /** The member, its neighbours and five others flap. Returns when the last of all members declares it dead. */
  async function detectionMs(seed: number, flaps: boolean): Promise<number> {
    const sim = acquainted(NAMES.length, { ...FAST, seed, history: 0 }, 3000);
    const victim = NAMES[4];
    const own = await Promise.all(
      NAMES.slice(0, 8).map((name) => registryOf(sim, name).register({ name: 'web', port: 1 })),
    );
    let returns = 0;
    sim.check({ name: 'returns', event: (_, { type }) => void (type === 'join' && returns++) });
    const flap = async (round: number): Promise<void> => {
      for (const one of own) if (flaps) one.set(round % 2 === 0 ? 'critical' : 'passing');
      await sim.runAsync(round < 25 ? 100 : 10);
    };
    let round = 0;
    while (round <= 25) await flap(round++);
    expect(sum(sim, 'suspicionsStarted')).toBe(0);
    sim.crash(victim, { closeSockets });
    const fromMs = sim.nowMs;
    while (!sim.up.every(({ engine }) => engine.member(victim).status === STATUS.dead) && round < 1000)
      await flap(round++);
    const tookMs = sim.nowMs - fromMs;
    await sim.runAsync(1000);
    expect(returns).toBe(0);
    return tookMs;
  }

  it.for(seedsTo(sweep(1, 8)))('causes no suspicion, and is declared dead in time (seed %i)', SWEEP, async (seed) => {
    // The detection of silence depends on the phase of the heartbeats, so it is held to the documented second.
    const limitMs = closeSockets ? (await detectionMs(seed, false)) + 10 : 1000;
    expect(await detectionMs(seed, true)).toBeLessThanOrEqual(limitMs);
  });
});
