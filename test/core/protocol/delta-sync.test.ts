// Delta push-pull in virtual time: what it costs, and that it loses nothing, whatever happens during an
// exchange.
import { describe, expect, test, vi } from 'vitest';
import { chooseBackend } from '../../../src/core/kernels/backend.ts';
import type { BackendName } from '../../../src/core/kernels/contract.ts';
import { JsDigest } from '../../../src/core/kernels/js/digest.ts';
import { hasNativeClass } from '../../../src/core/kernels/native.ts';
import type { EngineConfig } from '../../../src/core/protocol/base/config.ts';
import type { MemberInfo } from '../../../src/core/protocol/base/types.ts';
import type { GossipEngine } from '../../../src/core/protocol/engine.ts';
import { bytesOf } from '../../../src/core/util/bytes.ts';
import { Prng } from '../../../src/core/util/prng.ts';
import { MESSAGE, STATUS } from '../../../src/core/wire/constants.ts';
import { decodeSync as decodeWithin, SYNC_PART, type SyncMessage } from '../../../src/core/wire/sync-message.ts';
import { LONG, LONG_SWEEP } from '../../helpers/long.ts';
import { Group, single, type TestNode } from '../../helpers/pair.ts';
import { SWEEP, seedsTo, sweep } from '../../helpers/sweep.ts';
import { encodePushPull, nodeState } from '../wire/push-pull.ts';
import { EMPTY_PARTS, encodeSync } from '../wire/sync-messages.ts';

const BACKENDS: readonly BackendName[] = hasNativeClass('Digest') ? ['js', 'native'] : ['js'];
const FROM = { ip: Uint8Array.of(10, 9, 9, 9), port: 4000 };

const decodeSync = (bytes: Uint8Array): SyncMessage | number => decodeWithin(bytes, 1 << 17, 8192);

interface Ghost {
  readonly name: string;
  readonly incarnation: number;
  readonly state?: number;
  readonly meta?: string;
}

/** Members that exist only in tables. */
const ghosts = (count: number, first = 0): Ghost[] =>
  Array.from({ length: count }, (_, i) => ({ name: `node-${String(first + i).padStart(5, '0')}`, incarnation: 1 }));

/** A push/pull with these members. */
function telling(members: readonly Ghost[]): Uint8Array {
  const states = members.map(({ name, incarnation, state = STATUS.alive, meta = 'role=worker zone=a' }) => {
    const index = Number(name.slice(5));
    return nodeState(name, meta, { addr: Uint8Array.of(10, 1, index >> 8, index & 255), incarnation, state });
  });
  return encodePushPull(false, states);
}

/** A node with these settings does nothing by itself. Only the test starts something. */
const QUIET: Partial<EngineConfig> = {
  deltaSync: true,
  probeIntervalMs: 0,
  gossipIntervalMs: 0,
  gossipNodes: 0,
  pushPullIntervalMs: 0,
  membersMax: 1 << 17,
  compression: false,
};

function tell(group: Group, node: TestNode, members: readonly Ghost[]): void {
  for (let i = 0; i < members.length; i += 5000) {
    group.act(node, (engine, now) => engine.handleStream(now, FROM, telling(members.slice(i, i + 5000))));
    group.run(10_000);
  }
}

/** Two nodes that know each other. Each also knows the given ghosts. */
function two(
  backend: BackendName,
  a: readonly Ghost[],
  b: readonly Ghost[],
  config: Partial<EngineConfig> = {},
): { group: Group; a: TestNode; b: TestNode } {
  const group = new Group({ backend });
  const first = group.add('a', { ...QUIET, ...config });
  const second = group.add('b', { ...QUIET, ...config });
  group.joinAll();
  tell(group, first, a);
  tell(group, second, b);
  group.streamSizes.length = 0;
  return { group, a: first, b: second };
}

/** One exchange that `from` opens. Returns the sizes of its messages. */
function exchange(group: Group, from: TestNode, to: TestNode): number[] {
  group.streamSizes.length = 0;
  const done = group.act(from, (engine, now) => engine.exchange(now, to.name));
  group.until(() => from.done(done) !== undefined, 60_000);
  group.run(1000);
  expect(from.done(done)).toMatchObject({ ok: true });
  return [...group.streamSizes];
}

const view = (node: TestNode): string[] =>
  node.engine
    .members()
    .map(
      ({ name, status, incarnation, meta }: MemberInfo) =>
        `${name} ${status} ${incarnation} ${Buffer.from(meta).toString()}`,
    )
    .sort();

const sum = (sizes: readonly number[]): number => sizes.reduce((total, size) => total + size, 0);

// The short form has one backend. A test below compares the two.
describe.each(sweep(BACKENDS.slice(-1), BACKENDS))('delta push-pull, %s', SWEEP, (backend) => {
  test('tables of 10,000 members that differ in ten cost at most 4 KiB and 3 messages to align', LONG, () => {
    const all = ghosts(10_000);
    const { group, a, b } = two(
      backend,
      all.map((ghost, i) => (i % 1000 === 7 && i < 5000 ? { ...ghost, incarnation: 3, meta: 'changed' } : ghost)),
      all.map((ghost, i) => (i % 1000 === 9 && i >= 5000 ? { ...ghost, incarnation: 4 } : ghost)),
    );
    const sizes = exchange(group, a, b);
    expect(sizes.length).toBeLessThanOrEqual(3);
    expect(sum(sizes)).toBeLessThanOrEqual(4096);
    expect(view(a)).toEqual(view(b));
    expect(a.engine.member('node-05009')?.incarnation).toBe(4);
    expect(b.engine.member('node-00007')?.incarnation).toBe(3);
  });

  test('two equal tables cost two small messages to compare', () => {
    const { group, a, b } = two(backend, ghosts(2000), ghosts(2000));
    const sizes = exchange(group, a, b);
    expect(sizes).toHaveLength(2);
    expect(sum(sizes)).toBeLessThan(1600);
    expect(b.engine.stats.syncsEqual).toBe(1);
  });

  test.each([
    ['the initiator', 0, 3000],
    ['the acceptor', 3000, 0],
  ])(
    'when %s knows no members, a delta exchange costs less than a full one, and both sides end equal',
    LONG,
    (_, left, right) => {
      const { group, a, b } = two(backend, ghosts(left), ghosts(right));
      const sizes = exchange(group, a, b);
      const full = telling(ghosts(3000)).length;
      expect(sum(sizes)).toBeLessThan(full / 2);
      // The sides only estimate how much differs. If one key in ten differs, the estimate is so low that they
      // try a larger sketch before they send all rows.
      expect(sizes.length).toBeLessThanOrEqual(4);
      expect(a.engine.memberCount).toBe(3002);
      expect(view(a)).toEqual(view(b));
    },
  );

  test.each([1, 40, 150, 600, 2500])(
    'a delta exchange finds all %d differences between tables of 3,000 members',
    (different) => {
      const all = ghosts(3000);
      const { group, a, b } = two(
        backend,
        all.map((ghost, i) => (i < different && i % 2 === 0 ? { ...ghost, incarnation: 2 } : ghost)),
        all.map((ghost, i) => (i < different && i % 2 === 1 ? { ...ghost, incarnation: 2 } : ghost)),
      );
      const sizes = exchange(group, a, b);
      expect(sizes.length).toBeLessThanOrEqual(4);
      expect(view(a)).toEqual(view(b));
      expect(
        a.engine.members().filter(({ incarnation, name }) => incarnation === 2 && name.startsWith('node')).length,
      ).toBe(different);
    },
  );

  test('members that only one side knows reach the other side, also those that are gone', () => {
    const all = ghosts(300);
    const { group, a, b } = two(backend, [...all, ...ghosts(3, 500)], [...all, ...ghosts(4, 600)]);
    const gone = (name: string): Ghost => ({ name, incarnation: 5, state: STATUS.left });
    tell(group, a, [gone('node-00010')]);
    tell(group, b, [gone('node-00020')]);
    // One side knows it as dead, the other side knows a newer life.
    tell(group, a, [{ name: 'node-00030', incarnation: 5, state: STATUS.left }]);
    tell(group, b, [{ name: 'node-00030', incarnation: 9 }]);
    exchange(group, a, b);
    for (const node of [a, b]) {
      expect(node.engine.memberCount).toBe(309);
      expect(node.status('node-00010')).toBe(STATUS.left);
      expect(node.status('node-00020')).toBe(STATUS.left);
      expect(node.status('node-00030')).toBe(STATUS.alive);
      expect(node.engine.member('node-00030')?.incarnation).toBe(9);
    }
  });

  test('two nodes agree on the smaller of their hash keys, so that hashes can be kept', () => {
    const { group, a, b } = two(backend, ghosts(100), ghosts(101), { syncKey: undefined });
    exchange(group, a, b);
    exchange(group, b, a);
    const keys: string[] = [];
    for (const [from, to] of [
      [a, b],
      [b, a],
    ] as const) {
      group.onStream = (bytes) => {
        const message = decodeSync(bytes);
        if (typeof message === 'object') keys.push([...message.key].join());
      };
      exchange(group, from, to);
    }
    expect(keys.length).toBeGreaterThanOrEqual(4);
    expect(new Set(keys).size).toBe(1);
  });

  test('a change during an exchange is neither lost nor undone', LONG_SWEEP, () => {
    const prng = new Prng(4);
    for (let round = 0; round < sweep(10, 30); round++) {
      const all = ghosts(200);
      const { group, a, b } = two(
        backend,
        all.map((ghost) => ({ ...ghost, incarnation: 1 + prng.below(3) })),
        all.map((ghost) => ({ ...ghost, incarnation: 1 + prng.below(3) })),
      );
      group.latencyMs = 20;
      const before = new Map(
        all.map(({ name }) => [name, Math.max(...[a, b].map((node) => node.engine.member(name)?.incarnation ?? 0))]),
      );
      const done = group.act(a, (engine, now) => engine.exchange(now, 'b'));
      for (let i = 0; i < 12; i++) {
        group.run(prng.below(12));
        const name = `node-${String(prng.below(210)).padStart(5, '0')}`;
        const incarnation = 4 + prng.below(5);
        before.set(name, Math.max(before.get(name) ?? 0, incarnation));
        tellNow(group, prng.below(2) === 0 ? a : b, [{ name, incarnation }]);
      }
      group.until(() => a.done(done) !== undefined, 60_000);
      expect(a.done(done)?.ok).toBe(true);
      // An update that came too late for this exchange arrives with the next.
      exchange(group, b, a);
      expect(view(a)).toEqual(view(b));
      for (const [name, incarnation] of before) expect(a.engine.member(name)?.incarnation, name).toBe(incarnation);
    }
  });

  test('after a failed delta exchange, which is counted, the next one with that member is a full exchange', () => {
    const { group, a, b } = two(backend, ghosts(50), ghosts(60));
    const heal = group.rule(({ via }) => (via === 'stream' ? 'drop' : undefined));
    const done = group.act(a, (engine, now) => engine.exchange(now, 'b'));
    group.until(() => a.done(done) !== undefined, 60_000);
    expect(a.done(done)?.ok).toBe(false);
    expect(a.engine.stats.pushPullsFailed).toBe(1);
    heal();
    const started = a.engine.stats.syncsStarted;
    exchange(group, a, b);
    expect(a.engine.stats.syncsStarted).toBe(started);
    expect(view(a)).toEqual(view(b));
    exchange(group, a, b);
    expect(a.engine.stats.syncsStarted).toBe(started + 1);
  });

  test('a member that did not announce delta sync gets the full exchange', () => {
    const group = new Group({ backend });
    const a = group.add('a', QUIET);
    const b = group.add('b', { ...QUIET, deltaSync: false });
    const c = group.add('c', { ...QUIET, extensions: false });
    for (const node of [b, c]) group.act(node, (engine, now) => engine.join(now, [a.address]));
    group.run(1000);
    exchange(group, a, b);
    exchange(group, b, a);
    exchange(group, a, c);
    for (const node of [a, b, c]) expect(node.engine.stats.syncsStarted).toBe(0);
    // It also does not answer an unknown sender's delta exchange.
    expect(b.engine.handleStream(group.nowMs, FROM, opening()).bytes).toHaveLength(0);
    expect(b.engine.stats.rejected['unknownType']).toBe(1);
  });

  test('the user state travels with a delta exchange', () => {
    const heard: string[] = [];
    const hooks = (name: string): Partial<EngineConfig> => ({
      ...QUIET,
      localState: (join) => bytesOf(`${name} ${join}`),
      mergeRemoteState: (state, join) => {
        heard.push(`${name} heard ${Buffer.from(state).toString()} ${join}`);
      },
    });
    const group = new Group({ backend });
    const a = group.add('a', hooks('a'));
    const b = group.add('b', hooks('b'));
    group.joinAll();
    tell(group, a, ghosts(30));
    heard.length = 0;
    exchange(group, a, b);
    expect(heard).toEqual(['b heard a false false', 'a heard b false false']);
    expect(view(a)).toEqual(view(b));
  });

  test('a damaged sync message is refused whole or does no harm', LONG, () => {
    const all = ghosts(120);
    const { group, a, b } = two(backend, all, [...all.slice(20), ...ghosts(5, 300)]);
    const captured: Uint8Array[] = [];
    group.onStream = (bytes) => captured.push(bytes);
    exchange(group, a, b);
    group.onStream = undefined;
    expect(captured.length).toBeGreaterThan(1);
    const prng = new Prng(8);
    const before = view(b);
    for (let i = 0; i < 3000; i++) {
      const damaged = (captured[prng.below(captured.length)] as Uint8Array).slice();
      for (let k = prng.below(4); k >= 0; k--) damaged[5 + prng.below(damaged.length - 5)] = prng.below(256);
      const cut = prng.below(5) === 0 ? damaged.slice(0, 5 + prng.below(damaged.length - 5)) : damaged;
      group.act(b, (engine, now) => engine.handleStream(now, FROM, cut));
    }
    // The rows have a checksum of 32 bits, so no damaged row was accepted.
    expect(view(b)).toEqual(before);
  });
});

describe.each(BACKENDS)('limits of sync messages, %s', (backend) => {
  /** All rows of a table with this many members, as the third message of an exchange. */
  function allRows(members: number, incarnation = 1): SyncMessage {
    const known = ghosts(members).map((ghost) => ({ ...ghost, incarnation }));
    const { group, a, b } = two(backend, [], known);
    let found: SyncMessage | undefined;
    group.onStream = (bytes) => {
      const message = decodeSync(bytes);
      if (typeof message === 'object' && message.blocks.length > 0) found ??= message;
    };
    exchange(group, a, b);
    if (found === undefined) throw new Error('no message had rows');
    return { ...found, step: 3, parts: SYNC_PART.rows, wants: new Uint32Array(0) };
  }

  /** Merges a message. Returns how much `count` grew in each turn. */
  function turnsOf(group: Group, engine: GossipEngine, message: SyncMessage, count: () => number): number[] {
    let answer = engine.handleStream(group.nowMs, FROM, encodeSync(message), true);
    const steps: number[] = [];
    for (let before = count(); answer.rest; before = count()) {
      answer = answer.rest(++group.nowMs);
      steps.push(count() - before);
    }
    return steps;
  }

  test('rows that change known members are merged a few hundred a turn', LONG, () => {
    const group = new Group({ backend });
    const { engine } = group.add('c', QUIET);
    turnsOf(group, engine, allRows(3000), () => 0);
    const changed = () => engine.members().filter(({ incarnation }) => incarnation === 2).length;
    const steps = turnsOf(group, engine, allRows(3000, 2), changed);
    expect(changed()).toBe(3000);
    expect(Math.max(...steps)).toBeLessThan(400);
  });

  test('new members, which cost only their event, are merged 4,096 a turn', LONG, () => {
    const group = new Group({ backend });
    const { engine } = group.add('c', QUIET);
    const steps = turnsOf(group, engine, allRows(6000), () => engine.memberCount);
    expect(engine.memberCount).toBe(6003);
    expect(Math.max(...steps)).toBeLessThanOrEqual(4096);
  });

  test('when nobody listens to joins, a turn learns of a thousand members', LONG, () => {
    const message = encodeSync(allRows(3000));
    const group = new Group({ backend });
    const { engine } = group.add('c', { ...QUIET, memberEvents: [] });
    let turns = 1;
    for (let answer = engine.handleStream(group.nowMs, FROM, message, true); answer.rest; turns++)
      answer = answer.rest(++group.nowMs);
    expect(engine.memberCount).toBe(3003);
    expect(turns).toBeLessThan(8);
  });

  test('a sync message with more rows than the table may hold is refused whole', () => {
    const message = encodeSync(allRows(300));
    const { engine } = new Group({ backend }).add('c', { ...QUIET, membersMax: 200 });
    engine.handleStream(0, FROM, message);
    expect([engine.memberCount, engine.stats.rejected['oversized']]).toEqual([1, 1]);
  });

  test('a sync message that names a member twice is refused whole', () => {
    const { blocks, ...message } = allRows(300);
    const { engine } = new Group({ backend }).add('c', QUIET);
    engine.handleStream(0, FROM, encodeSync({ ...message, blocks: [...blocks, ...blocks] }));
    expect([engine.memberCount, engine.stats.rejected['malformed']]).toEqual([1, 1]);
  });

  test('a sync message that asks for more rows than a digest can look up is refused', () => {
    const message = { ...allRows(20), parts: SYNC_PART.wants, blocks: [], wants: new Uint32Array(8193) };
    const { engine } = new Group({ backend }).add('c', QUIET);
    engine.handleStream(0, FROM, encodeSync(message));
    expect(engine.stats.rejected['oversized']).toBe(1);
  });
});

describe('delta push-pull in a cluster', () => {
  test.each(seedsTo(sweep(1, 3)))(
    'all tables agree after loss, reordering and a partition (seed %d)',
    LONG_SWEEP,
    (seed) => {
      const group = new Group({ backend: BACKENDS[seed % BACKENDS.length] as BackendName, seed, loss: 0.2 });
      const nodes = group.addMany(24, { deltaSync: true, pushPullIntervalMs: 3000 });
      group.joinAll(120_000);
      // Packets overtake each other. One stream message in ten is lost together with its connection.
      const prng = new Prng(seed);
      group.rule(({ via }) => (via === 'packet' ? prng.below(40) : prng.below(10) === 0 ? 'drop' : prng.below(30)));
      const names = nodes.map(({ name }) => name);
      const heal = group.partition(names.slice(0, 10), names.slice(10));
      // This is so short that neither side forgets the other. Otherwise no side would have anybody to ask
      // (protocol §14.3).
      for (let i = 0; i < 20; i++) {
        group.run(250);
        const node = nodes[prng.below(nodes.length)] as TestNode;
        group.act(node, (engine, now) => engine.setMeta(now, bytesOf(`meta ${i}`)));
      }
      heal();
      group.run(2000);
      group.loss = 0;
      group.rules.length = 0;
      const agree = (): boolean =>
        group.isConverged() && new Set(nodes.map((node) => view(node).join('\n'))).size === 1;
      group.until(agree, 300_000);
      const total = nodes.reduce((all, { engine }) => all + engine.stats.syncsStarted, 0);
      expect(total).toBeGreaterThan(20);
    },
  );

  test('members with delta sync, without it, and plain memberlist members agree', LONG, () => {
    const group = new Group({ seed: 5 });
    const nodes = Array.from({ length: 12 }, (_, i) =>
      group.add(`n${i}`, { deltaSync: i % 3 !== 1, extensions: i % 3 !== 2, pushPullIntervalMs: 2000 }),
    );
    group.joinAll();
    for (const node of nodes) group.act(node, (engine, now) => engine.setMeta(now, bytesOf(node.name)));
    const agree = (): boolean => new Set(nodes.map((node) => view(node).join('\n'))).size === 1;
    group.until(agree, 120_000);
    group.run(10_000);
    expect(agree()).toBe(true);
    expect(nodes.some(({ engine }) => engine.stats.syncsStarted > 0)).toBe(true);
    expect(nodes.every(({ engine }) => engine.stats.rejected['unknownType'] === 0)).toBe(true);
  });
});

describe('sync messages', () => {
  test('a sync message is read as it was written, and refused when bytes are missing or added', () => {
    const bytes = opening();
    expect(decodeSync(bytes)).toMatchObject({ step: 1, items: 3, salt: 9 });
    for (let length = 1; length < bytes.length; length++)
      expect(typeof decodeSync(bytes.subarray(0, length))).toBe('number');
    expect(typeof decodeSync(Uint8Array.of(...bytes, 0))).toBe('number');
    expect(bytes[0]).toBe(MESSAGE.sync);
  });

  test('both backends write the same sync message', () => {
    const runs = BACKENDS.map((backend) => {
      const { group, a, b } = two(backend, ghosts(100), ghosts(90));
      const captured: string[] = [];
      group.onStream = (bytes) => captured.push(Buffer.from(bytes).toString('hex'));
      exchange(group, a, b);
      return captured;
    });
    for (const run of runs) expect(run).toEqual(runs[0]);
    expect(chooseBackend('js').name).toBe('js');
  });
});

test('names of a large table are hashed in one turn, and compared in a later one', LONG, () => {
  const { group, a: node } = single(QUIET, { backend: 'js' });
  tell(group, node, ghosts(17_000));
  const hash = vi.spyOn(JsDigest.prototype, 'hashTable');
  const { engine } = node;
  const turns: string[] = [];
  for (let answer = engine.handleStream(group.nowMs, FROM, opening(), true); answer.rest; ) {
    const calls = hash.mock.calls.length;
    answer = answer.rest(++group.nowMs);
    turns.push(`${hash.mock.calls.length - calls} ${engine.stats.syncsWhole}`);
  }
  expect(turns.slice(0, 6)).toEqual([...Array(5).fill('1 0'), '0 1']);
});

test(
  'a member with a large table opens an exchange in several turns, also when another one comes between',
  LONG,
  () => {
    const group = new Group({ backend: 'js' });
    const [a, b] = [group.add('a', QUIET), group.add('b', QUIET)];
    group.joinAll();
    for (const node of [a, b]) tell(group, node, ghosts(17_000));
    const hash = vi.spyOn(JsDigest.prototype, 'hashTable');
    group.act(a, (engine, now) => [engine.exchange(now, 'b'), engine.exchange(now, 'b')]);
    group.run(1000);
    // Both sides take the same steps for each exchange, and never hash the whole table anew.
    const steps = [2048, 4096, 8192, 16_384, 24_576].flatMap((rows) => Array(4).fill(rows));
    expect(hash.mock.calls.map(([, rows]) => rows).sort()).toEqual(steps.sort());
    expect(b.engine.stats.syncsEqual).toBe(2);
  },
);

function opening(): Uint8Array {
  const key = Uint32Array.of(1, 2, 3, 4);
  return encodeSync({ ...EMPTY_PARTS, version: 1, step: 1, parts: 0, key, salt: 9, items: 3, sumLow: 1, sumHigh: 2 });
}

/** Like tell(), without waiting. */
function tellNow(group: Group, node: TestNode, members: readonly Ghost[]): void {
  group.act(node, (engine, now) => engine.handleStream(now, FROM, telling(members)));
}
