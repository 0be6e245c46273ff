// @module-tag long
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { resolveOptions } from '../../src/cluster/input/resolve-options.ts';
import { toMember } from '../../src/cluster/members/member.ts';
import { RowCache } from '../../src/cluster/members/row-cache.ts';
import { type SharedArenas, SharedTableReader } from '../../src/cluster/members/shared-table.ts';
import { NodeRuntime } from '../../src/cluster/runtime/runtime.ts';
import { nextCopy, RowCopier } from '../../src/core/kernels/js/row-copier.ts';
import { HEADER } from '../../src/core/kernels/layout.ts';
import { textOf } from '../../src/core/util/bytes.ts';
import { parseAddress } from '../../src/core/util/parse-address.ts';
import { Prng } from '../../src/core/util/prng.ts';
import { EXT, START_BIT } from '../../src/core/wire/constants.ts';
import { encodeMessage } from '../core/wire/encode.ts';
import { FakeTransport } from '../helpers/fake-transport.ts';
import { VSN } from '../helpers/messages.ts';
import { text } from '../helpers/pair.ts';

const SELF = parseAddress('127.0.0.1:7946');
const META_BYTES = 500;

let stop: () => Promise<void> = async () => {};
afterEach(() => stop());

/**
 * A host whose member table is in shared memory. `join` tells it about members whose metadata contains their
 * names.
 */
async function sharedHost(backend: 'js' | 'auto') {
  const transport = new FakeTransport();
  transport.connectResult = () => new Promise(() => {});
  const tuning = { gossipIntervalMs: 0, probeIntervalMs: 0 };
  const { settings, hooks } = resolveOptions({
    name: 'a',
    keys: 'none',
    thread: 'inline',
    backend,
    rngSeed: 1,
    transport,
    tuning,
  });
  const runs = [];
  const events = (batch, taken) => {
    runs.push(...batch);
    taken();
  };
  const sink = { events, log: () => {}, error: () => {}, arenas: () => {} };
  const host = new NodeRuntime(settings, hooks, true, sink);
  stop = () => host.stop();
  await host.start(false);
  const hear = (alive): void => {
    transport.handlers?.packet(SELF, encodeMessage({ type: 'alive', ...alive }));
    transport.handlers?.turn();
  };
  const join = (from: number, to: number, incarnation = 1): void => {
    for (let i = from; i < to; i++) {
      const name = `member-${i}`;
      const addr = Uint8Array.of(10, 0, i >> 8, i & 255);
      const meta = text(name.padEnd(META_BYTES));
      hear({ incarnation, node: text(name), addr, port: 7946, meta, vsn: VSN });
    }
  };
  return { host, join, runs, hear };
}

for (const backend of ['js', 'auto'] as const) {
  describe(`a reader of shared members (${backend})`, () => {
    it('a reader works when its shared memory was outgrown before the first use', async () => {
      const { host, join } = await sharedHost(backend);
      const arenas = host.arenas();
      const first = new SharedTableReader(arenas);
      join(0, 20);
      const early = new SharedTableReader(arenas);
      expect(early.read()).toHaveLength(21);
      // The profiles move to larger memory. There is enough room for rows.
      join(20, 400);
      expect([first.isStale, early.isStale]).toEqual([true, true]);
      const members = first.read();
      expect(members.length).toBeGreaterThan(50);
      expect(members.length).toBeLessThan(401);
      for (const member of members) {
        if (member.name !== 'a') expect(textOf(member.meta)).toBe(member.name.padEnd(META_BYTES));
      }
      expect(early.read().map((row) => row.toInfo())).toEqual(members.map((row) => row.toInfo()));
      first.replace(host.arenas());
      expect(first.read()).toHaveLength(401);
    });

    it('a first reader waits for an engine that the system has stopped while it writes', async () => {
      const { host } = await sharedHost(backend);
      const arenas = host.arenas();
      const header = new Int32Array(arenas.table as SharedArrayBuffer);
      Atomics.add(header, HEADER.seq / 4, 1);
      // Ends the change when somebody waits for it.
      const engine = new Worker(
        `const { header, at } = require('node:worker_threads').workerData;
        while (Atomics.notify(header, at) === 0);
        Atomics.add(header, at, 1);`,
        { eval: true, workerData: { header, at: HEADER.seq / 4 } },
      );
      await once(engine, 'online');
      const names = new SharedTableReader(arenas).read().map(({ name }) => name);
      await engine.terminate();
      expect(names).toEqual(['a']);
    });
  });
}

it('a reader makes no copies in shared memory, which the garbage collector does not count', async () => {
  const { host, join } = await sharedHost('js');
  join(0, 10);
  const slice = vi.spyOn(SharedArrayBuffer.prototype, 'slice');
  expect(new SharedTableReader(host.arenas() as SharedArenas).read()).toHaveLength(11);
  expect(slice).not.toHaveBeenCalled();
});

it('a reader keeps its last list when the engine changes a large table during each copy', async () => {
  const { host, join } = await sharedHost('js');
  join(0, 400);
  const arenas = host.arenas() as SharedArenas;
  const reader = new SharedTableReader(arenas);
  const last = reader.read();
  join(400, 401);
  // The reader ends each copy with this call. Here the engine has made a change just before it.
  const add = Atomics.add;
  const ends = vi.spyOn(Atomics, 'add').mockImplementation(((header: Uint32Array, at: number) => {
    if (ends.mock.calls.length > 1000) throw new Error('The reader does not stop copying.');
    return add(header, at, 2) + 2;
  }) as unknown as typeof Atomics.add);
  try {
    expect(reader.read()).toBe(last);
  } finally {
    ends.mockRestore();
  }
  expect(reader.read()).toHaveLength(402);
});

it('events and reads of the table share one object per member, and a change replaces only that one', async () => {
  const { host, join, runs } = await sharedHost('js');
  const cache = new RowCache();
  const reader = new SharedTableReader(host.arenas(), cache);
  join(0, 10);
  const events = [];
  for (const run of runs) cache.take(run.words, events);
  expect(events.map(({ type, member }) => `${type} ${member.name}`).slice(0, 2)).toEqual(['join a', 'join member-0']);
  const before = reader.read();
  for (const { member } of events.slice(1)) expect(before).toContain(member);
  join(3, 4, 2);
  const changed = reader.find('member-3');
  expect([changed.incarnation, textOf(changed.meta).trim()]).toEqual([2, 'member-3']);
  expect(reader.read().filter((member) => !before.includes(member))).toEqual([changed]);
  // An old event that is delivered late does not take the place of the newer row.
  for (const run of runs.slice(0, 11)) cache.take(run.words, []);
  expect(reader.find('member-3')).toBe(changed);
  expect(reader.find('nobody')).toBeUndefined();
});

it.each(['js', 'auto'])('after all its events, a read compares only the own row (%s)', async (backend) => {
  const { host, join, runs } = await sharedHost(backend);
  join(0, 50);
  const cache = new RowCache();
  for (const run of runs) cache.take(run.words, []);
  const changed = vi.spyOn(RowCopier.prototype, 'changed');
  const reader = new SharedTableReader(host.arenas(), cache);
  expect(reader.read()).toHaveLength(51);
  expect(changed.mock.calls.flatMap(([slots]) => [...slots])).toEqual([0]);
});

it.each(['js', 'auto'])('a read is current, whichever events were late or merged away (%s)', async (backend) => {
  const { host, hear, runs } = await sharedHost(backend);
  const cache = new RowCache();
  const reader = new SharedTableReader(host.arenas(), cache);
  const random = new Prng(7);
  const infos = (from) => from.read().map((row) => row.toInfo());
  for (let step = 0; step < 6000; step++) {
    const [action, n] = [random.below(10), random.below(3 + (step >> 8))];
    const alive = { node: text(`m${n}`), addr: Uint8Array.of(10, 0, 0, n), port: 7946, vsn: VSN };
    if (action < 3) hear({ ...alive, incarnation: random.below(4) && step >> 3, meta: text(`${random.below(3)}`) });
    else if (action < 7 && runs.length > 0) cache.take(runs.shift().words, []);
    else if (action === 7) reader.find(`m${n}`);
    else if (action === 8 && n === 0) runs.shift();
    else expect(infos(reader)).toEqual(infos(new SharedTableReader(host.arenas())));
  }
});

it('a reader of an outgrown table gives no member the profile of another', async () => {
  const { host, hear, join } = await sharedHost('js');
  join(0, 2);
  const reader = new SharedTableReader(host.arenas());
  const idleReader = new SharedTableReader(host.arenas());
  const before = reader.find('member-0').toInfo();
  // Long names move the table, while the profiles have room.
  for (let i = 0; !reader.isStale; i++) {
    const node = text(String(i).padEnd(120, 'x'));
    hear({ node, incarnation: 1, addr: Uint8Array.of(10, 9, i >> 8, i), port: 1, meta: null, vsn: VSN });
  }
  hear({ node: text('member-0'), incarnation: 2, addr: before.address.ip, port: 7946, meta: null, vsn: VSN });
  join(2, 3);
  expect(reader.find('member-0').toInfo()).toEqual(before);
  expect(idleReader.find('member-0').toInfo()).toEqual(before);
  reader.read();
  reader.replace(host.arenas());
  expect(reader.read().find(({ name }) => name === 'member-0').incarnation).toBe(2);
});

it('finding a member after a change copies one row, however many there are', async () => {
  const { host, join } = await sharedHost('js');
  join(0, 400);
  const changed = vi.spyOn(RowCopier.prototype, 'changed');
  expect(new SharedTableReader(host.arenas()).find('member-399')?.address.port).toBe(7946);
  expect(changed.mock.calls.map(([slots]) => slots.length)).toEqual([1]);
});

it('rows that stay do not keep the batches that they came in', async () => {
  const { host, join } = await sharedHost('js');
  const cache = new RowCache();
  const reader = new SharedTableReader(host.arenas(), cache);
  // Each batch leaves one more member behind.
  for (let first = 0; first < 200; first++) {
    join(first, 200, first + 1);
    reader.replace(host.arenas());
    reader.read();
  }
  const rows = cache.rows.slice(1, 201);
  const heldBytes = [...new Set(rows.map(({ words }) => words))].reduce((sum, { byteLength }) => sum + byteLength, 0);
  const ownBytes = rows.reduce((sum, { at, words }) => sum + 4 * (nextCopy(words, at) - at), 0);
  expect(heldBytes).toBeLessThan(5 * ownBytes);
  expect(rows.map(({ name, incarnation }) => `${name} ${incarnation}`)).toEqual(
    rows.map((_, i) => `member-${i} ${i + 1}`),
  );
  expect(reader.find('member-7')).toBe(rows[7]);
});

it('a row gives the same Member as its plain value', async () => {
  const { host, hear } = await sharedHost('js');
  const usual = { incarnation: 2 ** 31 + 5, addr: Uint8Array.of(10, 0, 200, 7), port: 65_000, meta: null, vsn: VSN };
  const started = { ext: EXT.present | EXT.stalled, layers: START_BIT, startedMs: 1_700_000_000_123 };
  hear({ ...usual, node: text('plain') });
  hear({ ...usual, ...started, node: text('größer'), meta: text('web') });
  hear({ ...usual, ...started, node: text('six'), addr: parseAddress('[fd00::7]:1').ip });
  const reader = new SharedTableReader(host.arenas());
  expect(reader.read()).toHaveLength(4);
  for (const row of reader.read()) expect(toMember(row, 'a')).toStrictEqual(toMember(row.toInfo(), 'a'));
  expect(structuredClone(toMember(reader.find('größer'), 'a'))).toMatchObject({
    address: '10.0.200.7:65000',
    incarnation: 2 ** 31 + 5,
    stalled: true,
    startedAt: 1_700_000_000_123,
    tags: { role: 'web' },
  });
});
