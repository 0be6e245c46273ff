// Streams that others open, one by one. The test plays the other side of the connection.
import { afterEach, describe, expect, it, vi } from 'vitest';
import { systemClock } from '../../../src/cluster/bridge/system-clock.ts';
import { PoolJobs } from '../../../src/cluster/runtime/pool-jobs.ts';
import { AcceptedStream } from '../../../src/core/driver/accepted-stream.ts';
import { NodeStreams } from '../../../src/core/driver/node-streams.ts';
import type { EngineConfig } from '../../../src/core/protocol/base/config.ts';
import type { StreamConnection } from '../../../src/core/transport/stream-connection.ts';
import type { Address } from '../../../src/core/util/address.ts';
import { MESSAGE } from '../../../src/core/wire/constants.ts';
import { parsePushPull } from '../../../src/core/wire/stream-body.ts';
import { LONG } from '../../helpers/long.ts';
import { type Group, single, type TestNode } from '../../helpers/pair.ts';
import { encodePushPull, nodeState } from '../wire/push-pull.ts';
import { EMPTY_PARTS, encodeSync } from '../wire/sync-messages.ts';

const NO_BYTES = new Uint8Array(0);

/** The other side of a stream that was opened to us. */
class Caller implements StreamConnection {
  readonly remote: Address;
  readonly received: Uint8Array[] = [];
  /** False: it reads nothing, so our writes never finish. */
  isReading = true;
  isEnded = false;
  isDestroyed = false;
  #onData: (chunk: Uint8Array) => void = () => {};
  #onEnd: (error: Error | undefined) => void = () => {};
  readonly #ended: Promise<void>;
  #end: () => void = () => {};

  constructor(host = 1) {
    this.remote = { ip: Uint8Array.of(10, 0, 0, host), port: 40_000 };
    this.#ended = new Promise((resolve) => {
      this.#end = resolve;
    });
  }
  onData(handler: (chunk: Uint8Array) => void): void {
    this.#onData = handler;
  }
  onEnd(handler: (error: Error | undefined) => void): void {
    this.#onEnd = handler;
  }
  write(bytes: Uint8Array, sent?: () => void): void {
    this.received.push(bytes);
    if (this.isReading) sent?.();
  }
  end(): void {
    this.isEnded = true;
    this.#end();
  }
  destroy(): void {
    this.isDestroyed = true;
    this.#end();
  }

  say(bytes: Uint8Array): void {
    this.#onData(bytes);
  }
  hangUp(): void {
    this.#onEnd(undefined);
  }
  /** Resolves when our side has ended the stream or closed it early. */
  untilEnded(): Promise<void> {
    return this.#ended;
  }
}

const closers: (() => Promise<void>)[] = [];
afterEach(async () => {
  vi.useRealTimers();
  for (const close of closers.splice(0)) await close();
});

/** A node that knows this many members, and its streams. */
function node(
  members: number,
  config: Partial<EngineConfig> = {},
): { group: Group; made: TestNode; streams: NodeStreams } {
  const { group, a: made } = single({ probeIntervalMs: 0, gossipIntervalMs: 0, pushPullIntervalMs: 0, ...config });
  tell(group, made, members);
  const jobs = new PoolJobs();
  jobs.start('js', '');
  closers.push(() => jobs.close());
  const world = { ...systemClock(false), jobs, connect: () => {} };
  const streams = new NodeStreams(made.engine, world, (step) => group.act(made, (_, nowMs) => step(nowMs)));
  return { group, made, streams };
}

function tell(group: Group, { engine }: TestNode, members: number, prefix = 'm'): void {
  const before = engine.memberCount;
  const entries = Array.from({ length: members }, (_, i) => nodeState(`${prefix}${i}`));
  engine.handleStream(
    group.nowMs,
    { ip: Uint8Array.of(10, 9, 9, 9), port: 1 },
    encodePushPull(false, entries, NO_BYTES),
  );
  while (engine.memberCount < before + members) {
    group.nowMs++;
    engine.handleTimeout(group.nowMs);
  }
}

/** The number of members in an answer. */
function nodesIn(made: TestNode, answer: Uint8Array | undefined): number {
  const result = made.engine.streamReader(false).push(answer ?? new Uint8Array(0));
  if (result === 'more' || result.kind !== 'message') throw new Error('this is no answer');
  const head = parsePushPull(result.message);
  return typeof head === 'number' ? -1 : head.nodes;
}

const REQUEST = encodePushPull(false, [], NO_BYTES);

describe('requests for our whole state', () => {
  it('requests for our whole state that come together get one answer, written and packed once', LONG, async () => {
    const { made, streams } = node(3000);
    const callers = Array.from({ length: 100 }, (_, i) => new Caller(i));
    for (const caller of callers) {
      new AcceptedStream(caller, streams);
      caller.say(REQUEST);
    }
    await Promise.all(callers.map((caller) => caller.untilEnded()));
    const answers = new Set(callers.flatMap(({ received }) => received));
    expect(answers.size).toBe(1);
    expect(nodesIn(made, [...answers][0])).toBe(3001);
  });
});

describe('a stream that somebody opened', () => {
  const TIMEOUT_MS = 10_000;
  const OPENING = {
    ...EMPTY_PARTS,
    step: 1,
    parts: 0,
    key: new Uint32Array(4),
    salt: 1,
    items: 0,
    sumLow: 0,
    sumHigh: 0,
  };

  /** The test moves the timers of streams. The event loop runs as usual. */
  function useVirtualTime(): void {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  }

  it('a stream that says nothing, or only a byte now and then, ends at its deadline', () => {
    const { made, streams } = node(1);
    useVirtualTime();
    const [silent, dripping] = [new Caller(), new Caller()];
    new AcceptedStream(silent, streams);
    new AcceptedStream(dripping, streams);
    for (let ms = 0; ms < TIMEOUT_MS; ms += 1000) {
      dripping.say(REQUEST.subarray(ms / 1000, ms / 1000 + 1));
      expect([silent.isDestroyed, dripping.isDestroyed]).toEqual([false, false]);
      vi.advanceTimersByTime(1000);
    }
    expect([silent.isDestroyed, dripping.isDestroyed]).toEqual([true, true]);
    expect(made.engine.config.tcpTimeoutMs).toBe(TIMEOUT_MS);
  });

  it('a stream whose answer is not read ends at its deadline, also after the other side has closed', async () => {
    const { streams } = node(1);
    useVirtualTime();
    const caller = new Caller();
    caller.isReading = false;
    new AcceptedStream(caller, streams);
    caller.say(REQUEST);
    caller.hangUp();
    await caller.untilEnded();
    expect(caller.received).toHaveLength(1);
    expect(streams.budget.bytes).toBe(caller.received[0]?.length);
    vi.advanceTimersByTime(TIMEOUT_MS - 1);
    expect(caller.isDestroyed).toBe(false);
    vi.advanceTimersByTime(1);
    expect([caller.isDestroyed, streams.budget.bytes]).toEqual([true, 0]);
  });

  it('a stream may bring four messages at most', async () => {
    const { streams } = node(3);
    const caller = new Caller();
    new AcceptedStream(caller, streams);
    caller.say(encodeSync(OPENING));
    await vi.waitUntil(() => caller.received.length === 1);
    expect(caller.isEnded).toBe(false);
    caller.say(encodeSync(OPENING));
    await caller.untilEnded();
    caller.say(encodeSync(OPENING));
    expect([caller.received.length, caller.isEnded]).toEqual([2, true]);
  });

  it('an answer on a stream is at most three times as long as its question, unless it is our state', async () => {
    const { made, streams } = node(1);
    const [short, longer] = [new Caller(), new Caller()];
    for (const caller of [short, longer]) new AcceptedStream(caller, streams);
    // An encrypted frame at a node without keys.
    short.say(Uint8Array.of(MESSAGE.encrypt));
    longer.say(new Uint8Array(100).fill(MESSAGE.encrypt));
    await Promise.all([short, longer].map((caller) => caller.untilEnded()));
    expect([short, longer].map(({ received }) => received.length)).toEqual([0, 1]);
    expect(made.engine.stats.answersRefused).toBe(1);
  });

  it('a few bytes get all rows only when they come from the host of a member', async () => {
    const { made, streams } = node(50);
    const [member, unknownSender] = [new Caller(1), new Caller(77)];
    for (const caller of [member, unknownSender]) {
      new AcceptedStream(caller, streams);
      caller.say(encodeSync(OPENING));
    }
    await unknownSender.untilEnded();
    await vi.waitUntil(() => member.received.length === 1);
    expect([unknownSender.received.length, made.engine.stats.answersRefused]).toEqual([0, 1]);
  });

  it('the memory of an answer is free again when the system has taken it', async () => {
    const { streams } = node(1);
    const caller = new Caller();
    new AcceptedStream(caller, streams);
    caller.say(REQUEST);
    await caller.untilEnded();
    expect([caller.received.length, streams.budget.bytes]).toEqual([1, 0]);
  });
});
