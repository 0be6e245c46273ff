import { describe, expect, it } from 'vitest';
import { type EngineConfig, type EngineOptions, fast, lan } from '../../../src/core/protocol/base/config.ts';
import { type Address, formatAddress } from '../../../src/core/util/address.ts';
import { EXT, STATUS } from '../../../src/core/wire/constants.ts';
import { LONG, LONG_SWEEP } from '../../helpers/long.ts';
import { aliveBytes } from '../../helpers/messages.ts';
import { formed, type Group, type GroupOptions, type TestNode } from '../../helpers/pair.ts';
import { sweep } from '../../helpers/sweep.ts';
import { encodePushPull, nodeState } from '../wire/push-pull.ts';

const ELSEWHERE: Address = { ip: Uint8Array.of(10, 9, 9, 9), port: 7946 };

function cluster(
  count: number,
  preset: (options: EngineOptions) => EngineConfig,
  options: GroupOptions = {},
  config: Partial<EngineConfig> = {},
): Group {
  const { group } = formed(count, config, { preset, ...options });
  group.run(2000);
  return group;
}

/** Starts a process at another address with a name that is already used. It joins through n0. */
function startElsewhere(group: Group, name: string, address = ELSEWHERE): TestNode {
  const seed = group.node('n0');
  const node = group.add(name, { address, rngSeed: 77 });
  group.act(node, (engine, now) => engine.join(now, [seed.address]));
  return node;
}

/** How many members believe that the name is alive at an address. */
function believers(group: Group, name: string, at = ELSEWHERE): number {
  return [...group.nodes.values()].filter((node) => {
    const found = node.isUp ? node.engine.member(name) : undefined;
    return found?.status === STATUS.alive && formatAddress(found.address) === formatAddress(at);
  }).length;
}

/** Time until all believe that the name lives at an address, at most `limitMs`. */
function untilAllBelieve(group: Group, name: string, limitMs: number, at = ELSEWHERE): number {
  const startMs = group.nowMs;
  while (believers(group, name, at) < group.nodes.size && group.nowMs - startMs < limitMs) group.run(50);
  return group.nowMs - startMs;
}

describe.each([
  ['fast', fast, 2000],
  ['lan', lan, 5000],
] as const)('a member that crashed and comes back at another address, profile %s', (_, preset, limitMs) => {
  it.each([2, 3, 60])('all %i members know in time that a crashed member is back at another address', LONG, (count) => {
    const group = cluster(count, preset);
    group.crash('n1');
    group.run(100);
    startElsewhere(group, 'n1');
    expect(untilAllBelieve(group, 'n1', limitMs)).toBeLessThan(limitMs);
  });

  it.each([400, 700, 2000, 5000, 9000, 40_000])(
    'a member that comes back at another address %i ms after its crash is known in time',
    LONG,
    (pauseMs) => {
      const group = cluster(12, preset);
      group.crash('n1');
      group.run(pauseMs);
      startElsewhere(group, 'n1');
      expect(untilAllBelieve(group, 'n1', limitMs)).toBeLessThan(limitMs);
    },
  );

  it('a member that comes back at another address is known in time with 10 % packet loss', LONG_SWEEP, () => {
    for (let seed = 1; seed <= sweep(4, 20); seed++) {
      const group = cluster(8, preset, { seed, loss: 0.1 });
      group.crash('n1');
      group.run(100);
      startElsewhere(group, 'n1');
      expect(untilAllBelieve(group, 'n1', limitMs), `seed ${seed}`).toBeLessThan(limitMs);
    }
  });

  it('a member can crash and come back at another address again and again', () => {
    const group = cluster(5, preset);
    for (let life = 1; life <= 4; life++) {
      const address = { ip: Uint8Array.of(10, 9, 9, life), port: 7946 };
      group.crash('n1');
      group.run(100);
      startElsewhere(group, 'n1', address);
      expect(untilAllBelieve(group, 'n1', limitMs, address), `life ${life}`).toBeLessThan(limitMs);
    }
  });

  it('a live member keeps its name and address when a second process takes the name', LONG_SWEEP, () => {
    for (let seed = 1; seed <= sweep(4, 20); seed++) {
      const group = cluster(8, preset, { seed, loss: 0.1 });
      const first = group.node('n1');
      const second = startElsewhere(group, 'n1');
      group.run(20_000);
      expect(believers(group, 'n1', first.address), `seed ${seed}`).toBe(7);
      expect(second.story().filter((line) => line === 'conflict n1')).toHaveLength(1);
      for (const node of group.nodes.values()) expect(node.story()).not.toContain('leave n1');
    }
  });
});

describe('a name that stays reserved for a dead member', () => {
  it.each([0, 20_000])('deadNodeReclaimMs %i: members wait quietly, and then accept the new address', (ms) => {
    const group = cluster(4, fast, {}, { deadNodeReclaimMs: ms });
    group.crash('n1');
    group.run(3000);
    startElsewhere(group, 'n1');
    group.run(10_000);
    expect(believers(group, 'n1')).toBe(1);
    expect(group.node('n0').engine.stats.pushPullsMerged).toBeLessThan(20);
    expect(untilAllBelieve(group, 'n1', 60_000)).toBeLessThan(60_000);
  });
});

describe('a wrong address', () => {
  it('a member that alone knows a wrong address of another one finds out', () => {
    const group = cluster(5, fast, {}, { disableTcpPings: true });
    const misled = group.node('n4');
    const lie = aliveBytes('n5', ELSEWHERE.ip, { port: ELSEWHERE.port, ext: EXT.present | EXT.fast });
    const letSpeak = group.rule(({ from }) => (from === 'n4' ? 'drop' : undefined));
    group.inject(group.node('n0').address, misled, lie);
    const { address } = group.add('n5');
    group.act(group.node('n5'), (engine, now) => engine.join(now, [group.node('n0').address]));
    group.run(200);
    letSpeak();
    expect([believers(group, 'n5', address), believers(group, 'n5')]).toEqual([5, 1]);
    expect(untilAllBelieve(group, 'n5', 10_000, address)).toBeLessThan(10_000);
  });
});

describe('a claim to our own name', () => {
  it('a new process gets its name at once when the old address leads to it too', () => {
    const group = cluster(4, lan);
    const old = group.node('n1');
    group.crash('n1');
    const node = startElsewhere(group, 'n1');
    // The host forwards everything that is sent to the old address.
    group.forward(old.address, node);
    expect(untilAllBelieve(group, 'n1', 2000)).toBeLessThan(1000);
    expect(node.story()).not.toContain('conflict n1');
  });

  it('a list with our earlier address and new members is read to its end and passed on', () => {
    const group = cluster(4, lan);
    const { address } = group.node('n1');
    group.crash('n1');
    const node = startElsewhere(group, 'n1');
    expect(untilAllBelieve(group, 'n1', 5000)).toBeLessThan(5000);
    const states = ['n1', 'new-0', 'new-1'].map((name, i) => {
      const { ip: addr, port } = i === 0 ? address : { ip: Uint8Array.of(10, 1, 1, i), port: 7946 };
      return nodeState(name, '', { addr, port, incarnation: node.engine.self.incarnation + 1, meta: null });
    });
    group.act(node, (engine, now) => engine.handleStream(now, ELSEWHERE, encodePushPull(true, states)));
    group.run(1000);
    for (const { engine } of [node, group.node('n0')]) expect(engine.member('new-1')?.status).toBe(STATUS.alive);
  });

  it('when a second process that did not get the name leaves, the first one stays a member', () => {
    const group = cluster(5, lan);
    const first = group.node('n1');
    const second = startElsewhere(group, 'n1');
    group.run(3000);
    const request = group.act(second, (engine, now) => engine.leave(now));
    expect(second.done(request)?.ok).toBe(true);
    group.run(10_000);
    expect(believers(group, 'n1', first.address)).toBe(4);
    for (const node of group.nodes.values()) expect(node.story()).not.toContain('leave n1');
  });

  it('a join ends after the name is decided, and the next exchange shows that others see us', () => {
    const group = cluster(5, lan);
    group.crash('n1');
    const node = group.add('n1', { address: ELSEWHERE, rngSeed: 77 });
    const join = (): number => group.act(node, (engine, now) => engine.join(now, [group.node('n0').address]));
    const first = join();
    group.until(() => node.done(first) !== undefined, 5000);
    // The first answer was created before the others knew us.
    expect(node.engine.isSeen).toBe(false);
    group.run(100);
    join();
    group.run(100);
    expect(node.engine.isSeen).toBe(true);
  });
});

describe('a cluster of memberlist processes', () => {
  it.each([100, 3000, 12_000])(
    'a memberlist process that comes back at another address %i ms after its crash is known within 5 s',
    (pauseMs) => {
      const group = cluster(6, lan, {}, { extensions: false, deadNodeReclaimMs: 0 });
      group.crash('n1');
      group.run(pauseMs);
      startElsewhere(group, 'n1');
      expect(untilAllBelieve(group, 'n1', 5000)).toBeLessThan(5000);
    },
  );
});
