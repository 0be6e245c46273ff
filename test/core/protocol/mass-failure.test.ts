// A large failure is one event: checked once, and sent once.
import { expect, it } from 'vitest';
import { votesNeeded } from '../../../src/core/protocol/detector/votes.ts';
import { sameEndpoint } from '../../../src/core/util/address.ts';
import { encodeCompound } from '../../../src/core/wire/compound.ts';
import { EVIDENCE } from '../../../src/core/wire/constants.ts';
import { suspectFalsely } from '../../../src/lab/loadtest/false-suspicion.ts';
import { LONG, LONG_SWEEP } from '../../helpers/long.ts';
import { deadBytes } from '../../helpers/messages.ts';
import { acquainted, sum } from '../../helpers/simulations.ts';
import { seedsTo, sweep } from '../../helpers/sweep.ts';
import { runSplitTrial } from '../../trials/split-trial.ts';

const choose = (n, k) => (k > n ? 0n : k === 0 ? 1n : (choose(n - 1, k - 1) * BigInt(n)) / BigInt(k));

it.each([
  [3, 3, 2],
  [6, 998, 500],
  [22, 30, 16],
  [22, 998, 500],
  [44, 664, 500],
  [128, 9998, 5000],
])('a sample of %i of %i voters rarely feigns a majority of %i', (asked, voters, majority) => {
  const ways = (votes) =>
    votes > asked ? 0n : choose(majority - 1, votes) * choose(voters - majority + 1, asked - votes) + ways(votes + 1);
  const needed = votesNeeded(asked, voters, majority);
  expect([needed - 1, needed].map((votes) => ways(votes) * 65_536n <= choose(voters, asked))).toEqual([false, true]);
});

it('wrong accusations cost their receiver the same, however many they are', LONG, () => {
  const pings = [60, 240].map((accused) => {
    const sim = acquainted(250, { history: 0, tuning: { probeIntervalMs: 0 } }, 500);
    const packet = new Uint8Array(16_384);
    const end = encodeCompound(
      packet,
      0,
      sim.up.slice(-accused).map(({ name }) => deadBytes(name, 1, 'n1')),
    );
    sim.act('n0', (engine, nowMs) => engine.handlePacket(nowMs, sim.node('n1').address, packet.subarray(0, end)));
    sim.run(1500);
    expect(sim.node('n0').engine.stats).toMatchObject({ accusationsAnswered: 1, memberEvents: { dead: 0 } });
    return sum(sim, 'refutations');
  });
  expect(pings).toEqual([35, 35]);
});

it('a late leader sends growing deaths once and in steps, and a punctual one at once', LONG, () => {
  const [punctual, late] = [0, 20].map((lateMs) => {
    const sim = acquainted(300, { history: 0 }, 1500);
    const { engine } = sim.up.find((node) => node.engine.isLeader);
    const [accuser, ...others] = sim.up.filter((node) => !node.engine.isLeader);
    const turns = [];
    for (let i = 0, nowMs = Math.ceil(sim.nowMs); i < 60; i++, nowMs += 150) {
      for (const { name } of i < 30 ? others.splice(0, 4) : [])
        engine.handlePacket(nowMs, accuser.address, deadBytes(name, 1, accuser.name, EVIDENCE.confirmed));
      const before = engine.stats.urgentPackets;
      engine.handleTimeout(nowMs + lateMs);
      turns.push(engine.stats.urgentPackets - before);
      while (engine.pollTransmit());
    }
    return turns;
  });
  expect(punctual[0]).toBeGreaterThan(0);
  expect(late.findIndex(Boolean)).toBeGreaterThanOrEqual(30);
  expect(Math.max(...late)).toBeLessThanOrEqual(50);
});

it('a leader releases its deaths once its timers are on time again, although more arrive', LONG, () => {
  const sim = acquainted(300, { history: 0 }, 1500);
  const { engine } = sim.up.find((node) => node.engine.isLeader);
  const [accuser, ...others] = sim.up.filter((node) => !node.engine.isLeader);
  const startMs = Math.ceil(sim.nowMs);
  const hearDeaths = (nowMs, count) => {
    for (const { name } of others.splice(0, count))
      engine.handlePacket(nowMs, accuser.address, deadBytes(name, 1, accuser.name, EVIDENCE.confirmed));
  };
  const before = engine.stats.urgentPackets;
  hearDeaths(startMs, 4);
  engine.handleTimeout(startMs + 20);
  expect(engine.stats.urgentPackets).toBe(before);
  for (let nowMs = startMs + 21; nowMs < startMs + 60; nowMs++) {
    hearDeaths(nowMs, 1);
    engine.handleTimeout(nowMs);
  }
  expect(engine.stats.urgentPackets).toBeGreaterThan(before);
});

/** Lets a late leader release 120 deaths. Returns the packets that one follower got, and the deaths that it then knows. */
function release({ incarnation = 1 }) {
  const sim = acquainted(300, { history: 0, tuning: { compression: false } }, 1500);
  const leader = sim.up.find((node) => node.engine.isLeader);
  const [accuser, ...others] = sim.up.filter((node) => !node.engine.isLeader);
  const sentBy = ({ engine }) => {
    const sent = [];
    for (let one = engine.pollTransmit(); one; one = engine.pollTransmit())
      sent.push({ ...one, bytes: one.bytes.slice() });
    return sent;
  };
  let [follower, packets, nowMs] = [undefined, 0, Math.ceil(sim.nowMs)];
  for (const { name } of others.splice(0, 120))
    leader.engine.handlePacket(nowMs, accuser.address, deadBytes(name, incarnation, accuser.name, EVIDENCE.confirmed));
  // Only the first timer is late, so the release need not wait for a quiet period.
  nowMs += 20;
  for (const endMs = nowMs + 100; nowMs < endMs; nowMs++) {
    const before = leader.engine.stats.urgentPackets;
    leader.engine.handleTimeout(nowMs);
    for (const { to, bytes } of sentBy(leader).filter(() => leader.engine.stats.urgentPackets > before)) {
      follower ??= others.find(({ address }) => sameEndpoint(address, to));
      if (!follower || !sameEndpoint(follower.address, to)) continue;
      packets++;
      follower.engine.handlePacket(nowMs, leader.address, bytes);
    }
  }
  return { packets, deaths: follower.engine.stats.memberEvents.dead };
}

it.each([
  ['as lists', {}, 1],
  ['singly if a list cannot hold them', { incarnation: 70_000 }, 4],
])('a late leader sends its deaths %s', LONG, (_, options, packets) => {
  expect(release(options)).toEqual({ packets, deaths: 120 });
});

it.each([
  [300, 0.5],
  [100, 0.35],
])('%i members on a slow CPU, split at %f, heal without harm while one dies', LONG, (members, share) => {
  expect(runSplitTrial(1, { setting: { members, share, queuedMs: 0 } }).problem).toBeUndefined();
});

it.each([2, 3])('a healed split harms nobody while timers are late and packets wait (seed %i)', LONG, (seed) => {
  expect(runSplitTrial(seed, { setting: { members: 40, queuedMs: 8000 } }).problem).toBeUndefined();
});

it.each(seedsTo(sweep(1, 10)))('a random split heals without harm (seed %i)', LONG_SWEEP, (seed) => {
  expect(runSplitTrial(seed).problem).toBeUndefined();
});

it('a suspicion without a majority outlasts the overload in which other accusations prove wrong', () => {
  const sim = acquainted(10, { seed: 1, profile: 'fast' }, 15_000);
  const near = ['n0', 'n1', 'n2', 'n3'];
  sim.partition(near);
  const started = (name) => sim.node(name).engine.stats.suspicionsStarted > 0;
  sim.until(() => near.some(started), 5000);
  const { engine, name } = sim.node(near.find(started));
  sim.act(
    near.findLast((other) => other !== name),
    suspectFalsely,
  );
  sim.run(30);
  const recover = sim.starve(name, 700);
  sim.run(8000);
  expect(engine.stats.suspicionsExpired).toBe(0);
  recover();
  expect(sim.until(() => engine.memberCount === near.length, 120_000)).toBeLessThan(60_000);
});

it('a busy member whose witnesses die too finds all deaths', LONG, () => {
  const sim = acquainted(10, { seed: 1, profile: 'fast' }, 15_000);
  sim.starve('n0', 40);
  sim.run(3000);
  for (let i = 4; i < 10; i++) sim.crash(`n${i}`);
  sim.run(1000);
  for (let i = 1; i < 4; i++) sim.crash(`n${i}`);
  expect(sim.until(() => sim.node('n0').engine.memberCount === 1, 120_000)).toBeLessThan(60_000);
});
