import { performance } from 'node:perf_hooks';
import { afterEach, describe, expect, it, vi } from 'vitest';
import type { RuntimeSink } from '../../src/cluster/bridge/bridge.ts';
import { atNextTurn } from '../../src/cluster/bridge/system-clock.ts';
import { streamTimeoutMs } from '../../src/cluster/input/engine-options.ts';
import { resolveOptions } from '../../src/cluster/input/resolve-options.ts';
import type { ClusterOptions } from '../../src/cluster/options.ts';
import { CONFLICT_CHECKS_MAX } from '../../src/cluster/runtime/command-runner.ts';
import { OperatorWarnings } from '../../src/cluster/runtime/operator-warnings.ts';
import { NodeRuntime } from '../../src/cluster/runtime/runtime.ts';
import type { GossipEvent } from '../../src/core/protocol/base/types.ts';
import { formatAddress } from '../../src/core/util/address.ts';
import { HearsayError } from '../../src/core/util/errors.ts';
import { parseAddress } from '../../src/core/util/parse-address.ts';
import { PacketEnvelope } from '../../src/core/wire/packet.ts';
import { envelopeOptions } from '../core/wire/envelope-options.ts';
import { FakeTransport } from '../helpers/fake-transport.ts';
import { LONG } from '../helpers/long.ts';
import { aliveBytes } from '../helpers/messages.ts';

const SELF = parseAddress('127.0.0.1:7946');

const hosts: NodeRuntime[] = [];

function host(
  options: ClusterOptions = {},
  sink: Partial<RuntimeSink> = {},
): { made: NodeRuntime; transport: FakeTransport } {
  const transport = new FakeTransport();
  const { settings, hooks } = resolveOptions({
    name: 'a',
    keys: 'none',
    thread: 'inline',
    profile: 'local',
    backend: 'js',
    rngSeed: 1,
    ...options,
    transport,
  });
  const made = new NodeRuntime(settings, hooks, false, {
    events: () => {},
    log: () => {},
    error: () => {},
    arenas: () => {},
    ...sink,
  });
  hosts.push(made);
  return { made, transport };
}

const alive = (name: string, ip: number): Uint8Array => aliveBytes(name, Uint8Array.of(127, 0, 0, ip));

/** Timers and the host's clock stand still until the test moves them. */
function useVirtualTime(): void {
  vi.useFakeTimers();
  vi.spyOn(performance, 'now').mockImplementation(() => Date.now());
}

afterEach(async () => {
  vi.restoreAllMocks();
  vi.useRealTimers();
  await Promise.all(hosts.splice(0).map((made) => made.stop()));
});

it('the time limit of streams comes from the profile or from the tuning', () => {
  const times = (['lan', 'wan', 'local'] as const).map((profile) => streamTimeoutMs({ profile, tuning: {} }));
  expect(times).toEqual([10_000, 30_000, 1000]);
  expect(streamTimeoutMs({ profile: 'wan', tuning: { tcpTimeoutMs: 5000 } })).toBe(5000);
});

describe('the host of an engine', () => {
  it("the engine's timers go on when a listener throws", async () => {
    useVirtualTime();
    const heard: string[] = [];
    const events = (list: readonly GossipEvent[], taken: () => void): void => {
      taken();
      for (const event of list) if ('member' in event && event.member.name === 'x') heard.push(event.type);
      if (heard.at(-1) === 'suspect') throw new Error('a listener failed');
    };
    const { made, transport } = host({}, { events });
    await made.start(false);
    transport.handlers?.packet(SELF, alive('x', 2));
    transport.handlers?.turn();
    expect(() => vi.advanceTimersByTime(60_000)).toThrow('a listener failed');
    expect(heard).toEqual(['join', 'suspect', 'dead']);
  });

  it('a limited number of messages waits for a program that does not take them', LONG, async () => {
    const { made, transport } = host({ tuning: { gossipIntervalMs: 0 } });
    await made.start(false);
    const message = Uint8Array.of(8, ...new Uint8Array(8191));
    for (let i = 0; i < 10_000; i++) transport.handlers?.packet(parseAddress('127.0.0.9:7946'), message);
    transport.handlers?.turn();
    const { events } = await made.call('stats');
    expect(events.waitingBytes).toBeGreaterThan(63 * 1024 * 1024);
    expect(events.waitingBytes).toBeLessThanOrEqual(64 * 1024 * 1024);
    expect(events.messagesDropped).toBe(10_000 - Math.floor((64 * 1024 * 1024) / 8191));
  });

  it('other members are asked at once when the system reports a member as unreachable', async () => {
    useVirtualTime();
    const { made, transport } = host({ tuning: { gossipIntervalMs: 0 } });
    await made.start(false);
    for (const [name, ip] of [
      ['x', 2],
      ['y', 3],
    ] as const)
      transport.handlers?.packet(SELF, alive(name, ip));
    transport.handlers?.turn();
    transport.sentTo.length = 0;
    while (transport.sentTo.length === 0) vi.advanceTimersByTime(1);
    const target = transport.sentTo[0] as string;
    transport.sentTo.length = 0;
    transport.handlers?.unreachable?.(parseAddress(target));
    await new Promise(atNextTurn);
    expect(transport.sentTo).toEqual([target === '127.0.0.2:7946' ? '127.0.0.3:7946' : '127.0.0.2:7946']);
  });

  it('a node never counts itself as a seed that answered', async () => {
    const other = '127.0.0.1:9';
    const { made, transport } = host({ seeds: [formatAddress(SELF), other], rejoinIntervalMs: 20 });
    const thirdAttempt = new Promise<void>((resolve) => {
      transport.onConnect = () => {
        if (transport.connectedTo.length >= 3) resolve();
      };
    });
    expect((await made.start(false)).joined).toBe(0);
    await thirdAttempt;
    expect(new Set(transport.connectedTo)).toEqual(new Set([other]));
  });

  it('membersMax is obeyed also when it is smaller than a new member table', async () => {
    const { made, transport } = host({ tuning: { membersMax: 5 } });
    await made.start(false);
    for (let i = 0; i < 20; i++) transport.handlers?.packet(SELF, alive(`m${i}`, i + 2));
    transport.handlers?.turn();
    expect(made.members()).toHaveLength(5);
    expect((await made.call('stats')).engine.refusedByMembersMax).toBe(16);
  });

  it('counters that were returned do not change later', async () => {
    const { made, transport } = host();
    await made.start(false);
    const before = await made.call('stats');
    const copy = structuredClone(before);
    transport.handlers?.packet(parseAddress('127.0.0.9:7946'), Uint8Array.of(99));
    transport.handlers?.turn();
    expect(before).toEqual(copy);
    expect((await made.call('stats')).engine.rejected).not.toEqual(before.engine.rejected);
  });

  it('a node asks few seeds at a time for their state, and all of them in the end', async () => {
    const seeds = Array.from({ length: 30 }, (_, i) => `127.0.0.${i + 2}:7946`);
    const { made, transport } = host({ seeds, rejoinIntervalMs: 0 });
    const refusals: (() => void)[] = [];
    transport.connectResult = () =>
      new Promise((_, reject) => refusals.push(() => reject(new HearsayError('ERR_STREAM_FAILED', 'nobody there'))));
    let isOver = false;
    const starting = made.start(false).finally(() => {
      isOver = true;
    });
    let most = 0;
    while (!isOver) {
      await new Promise(setImmediate);
      most = Math.max(most, refusals.length);
      refusals.shift()?.();
    }
    expect((await starting).joined).toBe(0);
    expect(most).toBe(8);
    expect(new Set(transport.connectedTo)).toEqual(new Set(seeds));
  });

  it('a passing fault of a socket is logged and counted, and the node goes on', async () => {
    const lines: string[] = [];
    const { made, transport } = host({}, { log: (level, _, message) => lines.push(`${level} ${message}`) });
    await made.start(false);
    for (let i = 0; i < 100; i++) transport.handlers?.fault?.(new Error('too many open files'));
    expect(lines).toEqual(['warn a socket had an error and continues: too many open files']);
    expect((await made.call('stats')).transport.faults).toBe(100);
  });

  it('a node whose transport breaks ends with one error', async () => {
    const errors: Error[] = [];
    const { made, transport } = host({}, { error: (error) => errors.push(error) });
    await made.start(false);
    for (let i = 0; i < 3; i++) transport.handlers?.error(new Error('bad descriptor'));
    expect(errors).toMatchObject([
      { code: 'ERR_TRANSPORT_FAILED', message: expect.stringContaining('bad descriptor') },
    ]);
    await expect(made.call('stats')).rejects.toBe(errors[0]);
    expect(transport.closed).toBe(1);
  });

  it('a warning says from where packets with unknown keys come', async () => {
    useVirtualTime();
    const key = new Uint8Array(16).fill(1);
    const envelope = new PacketEnvelope(envelopeOptions({ keys: [key] }));
    const heard = async (options: ClusterOptions, packet: Uint8Array): Promise<string[]> => {
      const lines: string[] = [];
      const { made, transport } = host(options, { log: (_, __, message, code) => code && lines.push(message) });
      await made.start(false);
      for (let i = 0; i < 100; i++) transport.handlers?.packet(parseAddress('10.0.0.2:7946'), packet);
      transport.handlers?.turn();
      // A node that is alone wakes up once a second, and looks at most twice a second.
      vi.advanceTimersByTime(1600);
      return lines;
    };
    const plain = alive('x', 2);
    const ignored = 'a node at 10.0.0.2 is ignored: ';
    const advice = 'All nodes of a cluster need the same `keys`.';
    expect(await heard({}, envelope.encode(plain, false))).toEqual([
      `${ignored}it encrypts, and this node has no \`keys\`. ${advice}`,
    ]);
    expect(await heard({ keys: [key] }, plain)).toEqual([
      `${ignored}it does not encrypt, and this node does. ${advice}`,
    ]);
    expect(await heard({ keys: [new Uint8Array(16)] }, envelope.encode(plain, false))).toEqual([
      `${ignored}its \`keys\` differ from those of this node. ${advice}`,
    ]);
  });

  it(
    'a warning is repeated only when changed, and ever less often, however many unknown senders send',
    LONG,
    async () => {
      useVirtualTime();
      const lines: string[] = [];
      const { made, transport } = host(
        { label: 'ours' },
        { log: (_, __, message, code) => code && lines.push(message) },
      );
      await made.start(false);
      for (let second = 0; second < 400; second++) {
        const from = parseAddress(`10.0.${second >> 8}.${second & 255}:7946`);
        transport.handlers?.packet(from, alive('x', 2));
        transport.handlers?.turn();
        vi.advanceTimersByTime(1000);
      }
      // At once, then after 10, 20, 40, 80 and 160 s.
      expect(lines).toHaveLength(6);
      expect(lines[0]).toMatch(/^a node at 10\.0\.0\.[01] is ignored: its `label` differs; this node has "ours"\.$/);
    },
  );

  it('a single warning says that the system dropped packets, and which setting to change', async () => {
    useVirtualTime();
    const lines: string[] = [];
    const { made, transport } = host({}, { log: (_, __, message, code) => code && lines.push(message) });
    await made.start(false);
    for (const dropped of [0, 7, 9]) {
      transport.stats.packetsOverflowed = dropped;
      vi.advanceTimersByTime(20_000);
    }
    expect(lines).toEqual([expect.stringContaining('net.core.rmem_max')]);
  });

  it('name conflicts that somebody spoofs are not reported, and cause a limited number of pings', LONG, async () => {
    const conflicts: GossipEvent[] = [];
    const lines: string[] = [];
    const { made, transport } = host(
      {},
      {
        events: (list, taken) => {
          taken();
          conflicts.push(...list.filter(({ type }) => type === 'conflict'));
        },
        log: (_, __, message) => lines.push(message),
      },
    );
    await made.start(false);
    for (let ip = 1; ip <= 2; ip++) {
      for (let i = 0; i < 1000; i++) {
        transport.handlers?.packet(SELF, alive(`m${i}`, ip));
        transport.handlers?.turn();
      }
    }
    const pinged = () => transport.sentTo.filter((to) => to.includes('.2:'));
    await vi.waitFor(() => expect(pinged()).toHaveLength(CONFLICT_CHECKS_MAX));
    expect(conflicts).toEqual([]);
    expect(lines).toEqual([]);
  });

  it('a limited number of name conflicts is reported, however many there are', () => {
    const complaints = new OperatorWarnings({ log() {} } as unknown as RuntimeSink, resolveOptions({}).settings, SELF);
    const conflict = (i: number) => ({ type: 'conflict', member: { name: `m${i}` }, other: SELF }) as GossipEvent;
    expect(
      Array.from({ length: 1000 }, (_, i) => conflict(i)).filter((one) => complaints.shouldReport(one)),
    ).toHaveLength(256);
  });

  it('start() rejects when the transport breaks before the seeds have answered', async () => {
    const errors: Error[] = [];
    const { made, transport } = host({ seeds: ['127.0.0.1:9'] }, { error: (error) => errors.push(error) });
    transport.onConnect = () => transport.handlers?.error(new Error('bad descriptor'));
    await expect(made.start(false)).rejects.toMatchObject({ code: 'ERR_TRANSPORT_FAILED' });
    expect(errors).toEqual([]);
  });

  it('stopping a node in the middle of its start makes start() reject and leaves nothing open', async () => {
    const { made, transport } = host({ seeds: ['127.0.0.1:9'] });
    const connecting = new Promise<void>((resolve) => {
      transport.onConnect = resolve;
    });
    transport.connectResult = () => new Promise(() => {});
    const starting = made.start(false);
    const outcome = starting.catch((error: unknown) => error);
    await connecting;
    await made.stop();
    await made.stop();
    expect(await outcome).toMatchObject({ code: 'ERR_CLUSTER_STOPPED' });
    expect(transport.closed).toBe(1);
  });

  it('a transport that is still binding when the node stops is closed', async () => {
    const { made, transport } = host();
    const outcome = made.start(false).catch((error: unknown) => error);
    await made.stop();
    expect(await outcome).toMatchObject({ code: 'ERR_CLUSTER_STOPPED' });
    expect(transport.closed).toBe(1);
  });
});
