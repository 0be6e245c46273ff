// @module-tag long
// Each change reaches every member once, and the ring repairs what is missed.
import { describe, expect, it } from 'vitest';
import { SETTLE_MS } from '../../../src/core/protocol/fast/ring-repair.ts';
import { MESSAGE } from '../../../src/core/wire/constants.ts';
import { decodeDigests, encodeDigests } from '../../../src/core/wire/digests.ts';
import { acquainted, sum } from '../../helpers/simulations.ts';
import { SWEEP, sweep } from '../../helpers/sweep.ts';
import { zonedCluster } from '../../helpers/zones.ts';
import { runChangeTrial } from '../../trials/change-trial.ts';

it.each([
  { members: sweep(40, 200), zones: 0, loss: 0, hasGap: false },
  { members: sweep(12, 60), zones: 0, loss: 0, hasGap: true },
  { members: sweep(24, 120), zones: 3, loss: 0.02, hasGap: false },
])('every kind of change stays within its packets and its time: %j', SWEEP, async (setting) => {
  const { costs, problem } = await runChangeTrial(1, { setting });
  expect(problem).toBeUndefined();
  expect(costs).toHaveLength(7);
});

it.each([
  { seed: 194, fault: 'a member misses that both its neighbours on the ring have changed' },
  { seed: 385, fault: 'a leader has a new extension word from a heartbeat before the update comes' },
])('the changes stay within their limits when $fault', async ({ seed }) => {
  expect((await runChangeTrial(seed)).problem).toBeUndefined();
});

/** Every `step`th of 60 members has the map. */
function withMap(step, options = {}) {
  const sim = acquainted(60, { seed: 3, history: 0, ...options }, 2000);
  const maps = sim.up.filter((_, i) => i % step === 0).map(({ name }) => sim.map(name, 'm'));
  sim.run(3000);
  return { sim, maps, isKnown: (key) => maps.every((map) => map.get(key) !== undefined) };
}

function deafen(sim, name, ms) {
  const untilMs = sim.nowMs + ms;
  sim.rule(({ kind, to, nowMs }) => (kind === 'packet' && to === name && nowMs < untilMs ? 'drop' : undefined));
}

const total = (maps, field) => maps.reduce((count, { stats }) => count + stats[field], 0);

describe('a record of a map', () => {
  it('wakes each program once, although the programs of the slice leaders are blocked', () => {
    const { sim, maps } = withMap(1);
    const leaders = sim.up.filter(({ engine }) => engine.isLeader).map(({ name }) => name);
    const others = maps.filter((_, i) => !leaders.includes(`n${i}`));
    for (const name of leaders) sim.block(name, 1000);
    const before = total(maps, 'stale');
    others[0].set('k', 'v');
    expect(sim.until(() => others.every((map) => map.get('k') !== undefined), 1000)).toBeLessThan(10);
    sim.run(3000);
    // The writer's leader sends it back.
    expect(total(maps, 'stale') - before).toBe(1);
  });

  it.each([1, 7])('that a member has missed is found within a second when one in %i has the map', (step) => {
    const { sim, maps, isKnown } = withMap(step);
    for (let i = 1; i < 8; i++) {
      deafen(sim, `n${i * step}`, 100);
      maps[0].set(`k${i}`, 'v');
      expect(sim.until(() => isKnown(`k${i}`), 1000)).toBeGreaterThan(100);
      sim.run(2000);
    }
  });

  it('reaches all within two seconds when its writer has reached nobody', () => {
    const { sim, maps, isKnown } = withMap(1);
    const heal = sim.partition(['n0']);
    maps[0].set('k', 'v');
    sim.run(100);
    heal();
    expect(sim.until(() => isKnown('k'), 2000)).toBeGreaterThan(100);
  });

  it('is not sent again by a member that opens the map later', () => {
    const { sim, maps } = withMap(1);
    for (const [i, map] of maps.entries()) map.set(`k${i}`, 'v');
    sim.run(3000);
    const before = total(maps, 'stale');
    const { address } = sim.node('n0');
    sim.addNode('late');
    sim.act('late', (engine, nowMs) => engine.join(nowMs, [address]));
    const late = sim.map('late', 'm');
    sim.run(5000);
    expect(late.digest).toBe(maps[0].digest);
    // It gossips the records that it has from their own writers.
    expect(total(maps, 'stale') - before).toBeLessThan(30);
  });

  it("is sent once in another zone, also when it arrives before its writer's announcement of maps", () => {
    const { sim } = zonedCluster({ sizes: [5, 40], seed: 1, history: 0 });
    const rome = sim.up.filter(({ name }) => name.startsWith('rome'));
    const maps = rome.map(({ name }) => sim.map(name, 'm'));
    sim.run(5000);
    sim.addNode('paris-late', { zone: 'paris', seeds: ['paris-0'] });
    sim.run(5000);
    sim.network.clear();
    const announcedMs = sim.nowMs + 10;
    sim.rule(({ from, to, nowMs }) => {
      const isRecord = from === 'paris-late' && nowMs > announcedMs;
      return from.startsWith('paris') && to.startsWith('rome') && !isRecord ? { delayMs: 500 } : undefined;
    });
    const before = total(maps, 'stale');
    sim.map('paris-late', 'm').set('k', 'v');
    sim.run(5000);
    expect(maps.every((one) => one.has('k'))).toBe(true);
    expect(total(maps, 'stale') - before).toBeLessThan(maps.length);
  });

  it('reaches another zone within a second when both its copies are lost', () => {
    const { sim } = zonedCluster({ sizes: [10, 10], seed: 1, history: 0 });
    const maps = sim.up.map(({ name }) => sim.map(name, 'm'));
    sim.run(5000);
    sim.network.clear();
    for (let i = 0; i < 5; i++) {
      const untilMs = sim.nowMs + 400;
      sim.rule(({ from, to, nowMs }) =>
        from === 'paris-5' && to.startsWith('rome') && nowMs < untilMs ? 'drop' : undefined,
      );
      sim.map('paris-5', 'm').set(`k${i}`, 'v');
      expect(sim.until(() => maps.every((map) => map.has(`k${i}`)), 1000)).toBeGreaterThan(400);
      sim.run(3000);
    }
  });

  it('is gossiped while a member of another profile has the map', () => {
    const { sim, maps, isKnown } = withMap(1);
    sim.addNode('slow', { tuning: { ringIntervalMs: 0, urgentNews: false } });
    maps.push(sim.map('slow', 'm'));
    sim.joinAll();
    sim.run(5000);
    const before = maps.at(-1).stats.entriesByRumor;
    maps[0].set('k', 'v');
    sim.until(() => isKnown('k'), 1000);
    expect(maps.at(-1).stats.entriesByRumor).toBe(before + 1);
  });
});

it('a member that joins a large cluster alone does not take that for a join burst', () => {
  const sim = acquainted(100, { seed: 3, history: 0 }, 5000);
  const { engine } = sim.addNode('late');
  sim.act('late', (_, nowMs) => engine.join(nowMs, [sim.node('n0').address]));
  sim.run(25_000);
  expect(engine.memberCount).toBe(101);
  // The join, and one exchange that finds nobody new.
  expect(engine.stats.pushPullsStarted).toBe(2);
});

it('an update is gossiped only by its origin, unless a member depends on gossip', () => {
  const sim = acquainted(60, { seed: 3, history: 0 }, 5000);
  const gossipOf = (meta) => {
    const before = sum(sim, 'broadcastsQueued');
    sim.act('n1', (engine, nowMs) => engine.setMeta(nowMs, Uint8Array.of(meta)));
    sim.until(() => sim.up.every((node) => node.member('n1').meta[0] === meta), 1000);
    sim.run(5000);
    return sum(sim, 'broadcastsQueued') - before;
  };
  expect(gossipOf(1)).toBe(1);
  sim.addNode('slow', { tuning: { ringIntervalMs: 0, urgentNews: false } });
  sim.joinAll();
  sim.run(5000);
  expect(gossipOf(2)).toBe(61);
});

it('an update from another zone is not gossiped, unless a member depends on gossip', () => {
  const { sim } = zonedCluster({ sizes: [5, 40], seed: 3, history: 0 });
  sim.run(10_000);
  const rome = () => sim.up.filter(({ name }) => !name.startsWith('paris'));
  const queued = () => rome().reduce((count, { engine }) => count + engine.stats.broadcastsQueued, 0);
  const gossipOf = (value) => {
    const before = queued();
    const cluster = sim.cluster('paris-4');
    void cluster.setTags({ value });
    sim.run(5000);
    const { incarnation } = sim.node('paris-4').member('paris-4');
    expect(rome().filter((node) => node.member('paris-4').incarnation !== incarnation)).toEqual([]);
    return queued() - before;
  };
  expect(gossipOf('1')).toBe(0);
  sim.addNode('rome-slow', { zone: 'rome', seeds: ['rome-0'], tuning: { ringIntervalMs: 0, urgentNews: false } });
  sim.run(10_000);
  expect(gossipOf('2')).toBe(41);
});

it('an update from another zone is announced only by the two relays that get it from there', () => {
  const { sim } = zonedCluster({ sizes: [5, 20], seed: 3, history: 0 });
  sim.run(10_000);
  const rome = sim.up.filter(({ name }) => name.startsWith('rome'));
  const before = rome.map(({ engine }) => engine.stats.urgentPackets);
  void sim.cluster('paris-4').setTags({ value: '1' });
  sim.run(1000);
  expect(rome.map(({ engine }, i) => engine.stats.urgentPackets - before[i]).filter(Boolean)).toEqual([19, 19]);
});

it('a voter in another zone is not asked again while its answer is on its way', () => {
  const { sim } = zonedCluster({ sizes: [5, 15], lineMs: 30, seed: 3, history: 0 });
  sim.run(10_000);
  const rome = sim.up.filter(({ name }) => name.startsWith('rome'));
  sim.crash('paris-4');
  sim.run(2000);
  expect(rome.map(({ engine }) => engine.stats.relaysAsked)).toEqual(rome.map(() => 1));
});

it('a newcomer whose address is being validated does not lose its next update', () => {
  const { sim } = zonedCluster({ sizes: [5, 20], seed: 3, history: 0 });
  sim.run(10_000);
  sim.addNode('rome-late', { zone: 'rome' });
  sim.act('rome-late', (engine, nowMs) => engine.join(nowMs, [sim.node('paris-0').address]));
  sim.until(() => sim.node('rome-late').engine.memberCount > 1, 1000);
  sim.act('rome-late', (engine, nowMs) => engine.setReplicates(nowMs, true));
  sim.until(() => sim.up.every((node) => node.member('rome-late')?.replicates), 100);
  expect(sum(sim, 'newcomersRefused')).toBe(0);
});

it("a missed update is fetched as soon as the successor's heartbeat shows it", () => {
  const sim = acquainted(20, { seed: 3, history: 0 }, 5000);
  for (const [i, victim] of sim.up.slice(1).entries()) {
    const isKnown = () => victim.member('n0').meta[0] === i;
    deafen(sim, victim.name, 10);
    sim.act('n0', (engine, nowMs) => engine.setMeta(nowMs, Uint8Array.of(i)));
    sim.run(SETTLE_MS + 2);
    const { ringBeatsReceived } = victim.engine.stats;
    sim.until(() => victim.engine.stats.ringBeatsReceived > ringBeatsReceived, 1000);
    expect(sim.until(isKnown, 1000)).toBeLessThan(10);
    sim.run(3000);
  }
});

describe('bad input', () => {
  it('digests of any other form are ignored', () => {
    const checksums = new Map([[1, 0xffffffff]]);
    const bytes = encodeDigests({ members: 7, checksums }).slice();
    expect(decodeDigests(bytes)).toEqual({ members: 7, checksums });
    for (const length of [0, 3, 5, 12]) expect(decodeDigests(bytes.subarray(0, length))).toBeUndefined();
    expect(decodeDigests(new Uint8Array(5 + 8 * 255).fill(255))).toBeUndefined();
  });

  it('truncated notes of maps stop nothing', () => {
    const { sim, maps, isKnown } = withMap(1);
    const { address } = sim.node('n1');
    for (const note of [[4], [4, 1], [4, 1, 200], [4, 0, 1, 109], [4, 0, 1, 109, 9], [5, 1, 109], [6], [6, 1, 2]])
      sim.act('n2', (engine, nowMs) =>
        engine.handlePacket(nowMs, address, Uint8Array.of(MESSAGE.layer, 1, 0, ...note)),
      );
    maps[0].set('k', 'v');
    expect(sim.until(() => isKnown('k'), 1000)).toBeLessThan(10);
    expect(maps[2].stats.messagesRefused).toBe(2);
    expect(sum(sim, 'layersStopped')).toBe(0);
  });
});
