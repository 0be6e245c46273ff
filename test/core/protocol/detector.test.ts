import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { WATCHERS_MAX } from '../../../src/core/driver/accepted-stream.ts';
import { ACCUSATION_CHECKS_MAX, FEW_ACCUSATIONS } from '../../../src/core/protocol/detector/accusation-checks.ts';
import { RingRepair } from '../../../src/core/protocol/fast/ring-repair.ts';
import { atOnce } from '../../../src/core/util/sliced-task.ts';
import { encodeCompound } from '../../../src/core/wire/compound.ts';
import { EVIDENCE, STATUS } from '../../../src/core/wire/constants.ts';
import { partition, Simulation } from '../../../src/lab/sim/index.ts';
import { LONG, LONG_SWEEP } from '../../helpers/long.ts';
import { deadBytes, suspectBytes } from '../../helpers/messages.ts';
import { acquainted } from '../../helpers/simulations.ts';
import { sweep } from '../../helpers/sweep.ts';
import { rejectAt, stopProxy } from '../../trials/middleboxes.ts';

const cluster = (count, options = {}) => acquainted(count, { seed: 5, history: 0, ...options }, 10_000);

const sum = (sim, read) => sim.up.reduce((total, { engine }) => total + read(engine.stats), 0);
const deaths = (sim) => sum(sim, (stats) => stats.memberEvents.dead);
const watcherOf = (sim, name) => sim.up.find(({ engine }) => engine.watchTarget?.name === name);

/** n0 hears that n1 has declared a member dead. */
function accuse(sim, name, evidence = 0, from = sim.node('n1').address) {
  sim.act('n0', (engine, nowMs) => engine.handlePacket(nowMs, from, deadBytes(name, 1, 'n1', evidence)));
}

describe.each(['fast', 'lan'])('a dead declaration in %s', (profile) => {
  it.each([
    ['that no majority has confirmed', 0, undefined],
    ['from an unknown address', EVIDENCE.confirmed, { ip: Uint8Array.of(10, 9, 9, 9), port: 1 }],
  ])('%s only makes a living member refute it', (_, evidence, from) => {
    const sim = cluster(5, { profile });
    accuse(sim, 'n2', evidence, from);
    sim.run(3000);
    expect(deaths(sim)).toBe(0);
    expect(sim.node('n0').member('n2').incarnation).toBe(2);
  });

  it('counts when the accused does not answer us either', () => {
    const sim = cluster(5, {
      profile,
      tuning: { probeIntervalMs: 0, ringIntervalMs: profile === 'fast' ? 60_000 : 0 },
    });
    sim.crash('n2');
    accuse(sim, 'n2');
    expect(sim.until(() => deaths(sim) > 0, 600)).toBeGreaterThan(300);
  });
});

it('a flood of accusations causes a bounded number of pings at a time', LONG, () => {
  const sim = cluster(100);
  const before = sim.packetsSent;
  for (let i = 2; i < 100; i++) accuse(sim, `n${i}`);
  expect(sim.packetsSent - before).toBe(FEW_ACCUSATIONS + 1);
  const suspect = (name) => (engine, nowMs) =>
    engine.handlePacket(nowMs, sim.node('n0').address, suspectBytes(name, 1, 'n0'));
  for (let i = 2; i < 100; i++) sim.act('n1', suspect(`n${i}`));
  expect(sim.packetsSent - before).toBe(FEW_ACCUSATIONS + 1 + ACCUSATION_CHECKS_MAX);
  sim.run(2000);
  expect(deaths(sim)).toBe(0);
});

it('a rack that reaches all but one member does not get it declared dead for the others', LONG, () => {
  for (let seed = 1; seed <= 8; seed++) {
    const sim = cluster(12, { seed, tuning: { indirectChecks: 1 } });
    const rack = new Set([watcherOf(sim, 'n0').name, 'n1', 'n2', 'n3', 'n4']);
    sim.rule(partition(rack, ['n0']));
    sim.run(5000);
    for (const { name, engine } of sim.up)
      if (name !== 'n0' && !rack.has(name)) expect(engine.stats.memberEvents.dead).toBe(0);
  }
});

it.each([500, 600, 700, 800])('members that are busy for 150 ms when a cut of %i ms ends survive', LONG, (cutMs) => {
  const sim = cluster(30);
  const names = sim.up.map(({ name }) => name);
  const lift = sim.partition(names.slice(0, 10));
  sim.run(cutMs);
  lift();
  const busy = names.slice(10, 20);
  for (const name of busy) sim.pause(name, 150);
  const lost = new Set();
  for (let ms = 0; ms < 1000; ms += 5) {
    sim.run(5);
    for (const name of busy) if (sim.node('n29').member(name).status === STATUS.dead) lost.add(name);
  }
  expect([...lost]).toEqual([]);
});

describe('after a rack has returned', () => {
  function healed(rackSize) {
    const sim = cluster(40);
    const names = sim.up.map(({ name }) => name);
    const lift = sim.partition(names.slice(0, rackSize));
    sim.run(5000);
    lift();
    sim.until(() => sim.isConverged(), 5000);
    sim.run(500);
    return sim;
  }

  function detectionMs(sim, name) {
    sim.pause(name, 60_000);
    return sim.until(() => sim.node('n39').member(name).status === STATUS.dead, 5000);
  }

  it('a member that is busy for a second is not declared dead', LONG, () => {
    const sim = healed(10);
    const before = deaths(sim);
    sim.pause('n20', 1000);
    sim.run(3000);
    expect(deaths(sim)).toBe(before);
  });

  it('a silent failure is known within two seconds, and ten seconds later within one', LONG, () => {
    const sim = healed(10);
    expect(detectionMs(sim, 'n20')).toBeLessThan(2000);
    sim.run(10_000);
    expect(detectionMs(sim, 'n21')).toBeLessThan(1000);
  });

  it('detection is as fast as ever if the rack was a single member', LONG, () => {
    expect(detectionMs(healed(1), 'n20')).toBeLessThan(1000);
  });
});

describe('repair', () => {
  it('one death costs each member fewer than four packets', LONG, () => {
    const sim = cluster(200);
    const sentIn = (ms) => {
      const before = sim.packetsSent;
      sim.run(ms);
      return (sim.packetsSent - before) / sim.up.length;
    };
    const idle = sentIn(16_000);
    sim.crash('n7');
    expect(sentIn(16_000) - idle).toBeLessThan(4);
    expect(sim.isConverged()).toBe(true);
  });

  it('the changes between two heartbeats share a timer', LONG, () => {
    const sim = cluster(20);
    const ticks = vi.spyOn(RingRepair.prototype, 'tick');
    onTestFinished(() => ticks.mockRestore());
    const changes = 50;
    for (let i = 0; i < changes; i++) {
      sim.act(`n${i % 20}`, (engine, nowMs) => engine.setMeta(nowMs, Uint8Array.of(i)));
      sim.run(60);
    }
    expect(ticks.mock.calls.length / sim.up.length).toBeLessThan(changes / 2);
    expect(sim.isConverged()).toBe(true);
  });

  it('deaths reach all members within 1.5 s at 5 % loss, without gossip', LONG, () => {
    const sim = cluster(200, { network: { loss: 0.05 }, tuning: { gossipIntervalMs: 0 } });
    for (const name of ['n1', 'n2', 'n3']) {
      sim.crash(name);
      expect(sim.until(() => sim.isConverged(), 10_000)).toBeLessThan(1500);
    }
    expect(sum(sim, (stats) => stats.repairs)).toBeGreaterThan(10);
  });

  it.each(sweep([100], [100, 200]))(
    'half of %i members are known to be dead within 1.6 s, also where TCP is blocked',
    LONG_SWEEP,
    (count) => {
      const sim = cluster(count);
      sim.rule(({ kind }) => (kind === 'stream' ? 'drop' : undefined));
      for (let i = 0; i < count / 2; i++) sim.crash(`n${i}`);
      expect(sim.until(() => sim.isConverged(), 10_000)).toBeLessThan(1600);
    },
  );
});

describe('a crash', () => {
  // Guarantee member-1
  it.each([2, 3, 5, 100])('is known to all of %i members within 50 ms, and told from a silence', async (count) => {
    for (const [closeSockets, failure, limitMs] of [
      [true, 'crashed', 50],
      [false, 'silent', 1100],
    ]) {
      const sim = cluster(count);
      const events = [];
      sim.cluster('n0').on('dead', (member) => events.push(member.failure));
      sim.crash('n1', { closeSockets });
      await sim.runAsync(limitMs);
      expect(events).toEqual([failure]);
      expect(sim.cluster('n0').member('n1').failure).toBe(failure);
      expect(deaths(sim)).toBe(count - 1);
      expect(sum(sim, (stats) => stats.membersCrashed)).toBe(closeSockets ? count - 1 : 0);
      sim.restart('n1');
      sim.joinAll();
      expect(sim.cluster('n0').member('n1')).not.toHaveProperty('failure');
    }
  });

  it.each(['a proxy closes the connection', 'the accept queue is full', 'only the watcher is refused'])(
    'is not assumed of a busy member when %s',
    (fault) => {
      const sim = cluster(5);
      sim.pause('n1', 200);
      if (fault === 'the accept queue is full')
        sim.rule(({ kind, to }) => (kind === 'stream' && to === 'n1' ? 'drop' : undefined));
      if (fault === 'only the watcher is refused')
        sim.act(watcherOf(sim, 'n1').name, (engine, nowMs) => engine.handleWatchRefused(nowMs, 'n1'));
      for (const stream of [...sim.node('n1').streams]) stream.end();
      sim.run(15_000);
      expect(deaths(sim)).toBe(0);
      sim.network.clear();
      sim.run(15_000);
      sim.crash('n1', { closeSockets: true });
      expect(sim.until(() => sim.isConverged(), 1000)).toBeLessThan(50);
    },
  );

  // Guarantee member-1
  it.each([
    ['port proxy is away', 200, stopProxy],
    ['firewall rejects', 200, rejectAt],
    ['port proxy is away', 20_000, stopProxy],
    ['firewall rejects', 20_000, rejectAt],
  ])('is not assumed of a running member whose %s for %i ms', LONG, (_, lastsMs, fault) => {
    for (const count of [2, 4, 40]) {
      const sim = acquainted(count, { seed: 5, history: 0 });
      sim.node('n1').isProxied = fault === stopProxy;
      sim.run(10_000);
      const end = fault(sim.network, sim.node('n1'));
      sim.run(lastsMs);
      end();
      sim.run(10_000);
      expect(sum(sim, (stats) => stats.membersCrashed)).toBe(0);
      expect(deaths(sim) > 0).toBe(lastsMs > 200);
      expect(sim.isConverged()).toBe(true);
    }
  });

  it('needs two indirect probers, also when datagrams are duplicated', () => {
    const sim = cluster(5, { network: { duplication: 1 } });
    const watcher = watcherOf(sim, 'n1').name;
    const indirectProber = sim.up.find(({ name }) => name !== 'n1' && name !== watcher).name;
    sim.rule(({ kind, from, to }) =>
      kind === 'stream' && to === 'n1' && from !== indirectProber ? 'drop' : undefined,
    );
    const end = rejectAt(sim.network, sim.node('n1'));
    sim.act(watcher, (engine, nowMs) => engine.handleWatchRefused(nowMs, 'n1'));
    sim.run(200);
    end();
    sim.run(5000);
    expect(deaths(sim)).toBe(0);
  });

  it('is watched for on a bounded number of connections, which may carry nothing', () => {
    const sim = cluster(3);
    const { engine, address } = watcherOf(sim, 'n1');
    const open = new Set();
    for (let i = 0; i < 3 * WATCHERS_MAX; i++) {
      const connection = {
        remote: address,
        onEnd() {},
        write() {},
        destroy: () => open.delete(connection),
        onData: (read) => Object.assign(connection, { read }),
      };
      open.add(connection);
      sim.node('n1').driver.accept(connection);
      connection.read(atOnce(engine.sealStream(engine.watchTarget.hello, true)));
    }
    expect(open.size).toBe(WATCHERS_MAX);
    for (const connection of open) connection.read(Uint8Array.of(0));
    expect(open.size).toBe(0);
    expect(sim.node('n1').engine.stats.streamsRejected).toBe(WATCHERS_MAX);
  });
});

it.each([1, 2, 3])('two sites 300 ms apart without a zone do not flap, and know of the distance (seed %i)', (seed) => {
  const sim = new Simulation({ seed });
  sim.rule(({ from, to }, random) =>
    from.at(-1) % 2 === to.at(-1) % 2 ? undefined : { delayMs: 140 + 20 * random.unit() },
  );
  sim.addNodes(6, `h${seed}-`, { seeds: [`h${seed}-0`] });
  sim.run(10_000);
  const before = deaths(sim);
  sim.run(110_000);
  expect(deaths(sim)).toBe(before);
  for (const { engine } of sim.up) expect(engine.distantMember.roundTripMs).toBeGreaterThan(270);
  sim.network.clear();
  sim.run(10_000);
  for (const { engine } of sim.up) expect(engine.distantMember).toBeUndefined();
});

it('a suspicion that arrives among real deaths gets its own check', LONG, () => {
  for (let seed = 1; seed <= 4; seed++) {
    const sim = cluster(60, { seed, tuning: { probeIntervalMs: 0, ringIntervalMs: 60_000 } });
    const crashed = Array.from({ length: 25 }, (_, i) => `n${30 + i}`);
    for (const name of crashed) sim.crash(name);
    const packet = new Uint8Array(1400);
    const end = encodeCompound(packet, 0, [
      ...crashed.map((name) => deadBytes(name, 1, 'n1')),
      suspectBytes('n2', 1, 'n1'),
    ]);
    sim.act('n0', (engine, nowMs) => engine.handlePacket(nowMs, sim.node('n1').address, packet.subarray(0, end)));
    sim.run(2000);
    expect(sim.node('n0').engine.stats.memberEvents.dead).toBe(crashed.length);
  }
});
