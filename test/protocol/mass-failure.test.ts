// A large failure is one event: checked once, and sent once.
import { expect, it } from 'vitest';
import { votesNeeded } from '../../src/protocol/detector/votes.ts';
import { runSplitTrial } from '../../src/sim/trial/split-trial.ts';
import { encodeCompound } from '../../src/wire/compound.ts';
import { EVIDENCE } from '../../src/wire/constants.ts';
import { LONG, LONG_SWEEP } from '../helpers/long.ts';
import { deadBytes } from '../helpers/messages.ts';
import { acquainted, sum } from '../helpers/simulations.ts';
import { seedsTo, sweep } from '../helpers/sweep.ts';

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
    for (let i = 0, nowMs = Math.ceil(sim.nowMs); i < 60; i++, nowMs += 25) {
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

it.each([
  [300, 0.5],
  [100, 0.35],
])('%i members on a slow CPU, split at %f, heal without harm while one dies', LONG, (members, share) => {
  expect(runSplitTrial(1, { setting: { members, share } }).problem).toBeUndefined();
});

it.each(seedsTo(sweep(1, 10)))('a random split heals without harm (seed %i)', LONG_SWEEP, (seed) => {
  expect(runSplitTrial(seed).problem).toBeUndefined();
});
