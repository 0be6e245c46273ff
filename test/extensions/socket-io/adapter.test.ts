// The adapter without Socket.IO itself, which `make interop` adds: batches, failures and warnings.
import type { Cluster } from 'hearsay';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { encodeBatch, entryOf, parseBatch } from '../../../src/extensions/socket-io/batch.ts';
import { createAdapter } from '../../../src/extensions/socket-io/index.ts';
import { startNode, startNodes, TIMEOUT_MS } from '../../helpers/clusters.ts';
import { LONG } from '../../helpers/long.ts';

const POLL = { timeout: TIMEOUT_MS };
const emitOf = (...packet: unknown[]) => ({ type: 9, uid: 'u', nsp: '/', data: { packet } });
const batchOf = (sequence: number, ...messages: object[]) =>
  encodeBatch(
    's',
    sequence,
    messages.map((message) => entryOf(message as never)),
  );

describe('a batch of the Socket.IO adapter', () => {
  it('keeps binary values at their places, applies toJSON(), and is not affected by later changes', () => {
    const bytes = Uint8Array.of(1, 2, 3);
    const value = { view: bytes.subarray(1), list: [null, bytes.buffer], own: { toJSON: () => ({ bytes }) } };
    const entry = entryOf(emitOf('é', value) as never);
    bytes.fill(0);
    const whole = Buffer.of(1, 2, 3);
    expect(parseBatch(encodeBatch('s', 1, [entry]))?.messages).toEqual([
      emitOf('é', { view: Buffer.of(2, 3), list: [null, whole], own: { bytes: whole } }),
    ]);
    expect(value.list[1]).toBe(bytes.buffer);
  });

  it('writes the recipients of a run of events once, and gives each event its own', () => {
    const eventTo = (room: string, ...data: unknown[]) => ({
      type: 3,
      uid: 'u',
      nsp: '/',
      data: { packet: { type: 2, data }, opts: { rooms: [room], except: ['x'], flags: { volatile: true } } },
    });
    const messages = [
      eventTo('red', 1),
      eventTo('red', Buffer.of(2)),
      eventTo('blue', 3),
      emitOf(4),
      emitOf(5),
      eventTo('blue', 6),
    ];
    const batch = batchOf(1, ...messages);
    expect(parseBatch(batch)?.messages).toEqual(messages);
    expect(
      Buffer.from(batch)
        .toString()
        .match(/red|blue/g),
    ).toEqual(['red', 'blue', 'blue']);
  });

  it('is refused whole when it is truncated, has extra bytes, a malformed message or a foreign path', () => {
    const valid = batchOf(1, emitOf(Buffer.of(1)));
    const withPath = (path: string) =>
      encodeBatch('s', 1, [
        { head: '0', text: `${JSON.stringify(emitOf(null))},[${path},0]`, attachments: [], bytes: 0 },
      ]);
    expect(parseBatch(withPath('["data","packet","0"]'))).toBeDefined();
    const invalid = [
      ...Array.from(valid, (_, end) => valid.subarray(0, end)),
      Buffer.concat([valid, Buffer.of(0)]),
      batchOf(1, emitOf(), { type: 3, uid: 'u', nsp: '/', data: { packet: { data: [] } } }),
      batchOf(1, { type: 99, uid: 'u', nsp: '/' }),
      ...['["__proto__","__proto__"]', '["uid"]', '[]', '7'].map(withPath),
    ];
    expect(invalid.map(parseBatch).filter(Boolean)).toEqual([]);
  });
});

describe.each(['broadcast', 'publish'] as const)('the Socket.IO adapter via %s()', (via) => {
  const open: { close(): unknown }[] = [];
  afterEach(() => {
    for (const adapter of open.splice(0)) adapter.close();
  });

  /** An adapter for a stand-in of Socket.IO's namespace. */
  function serve(cluster: Cluster) {
    const events: unknown[] = [];
    const warnings: string[] = [];
    const logger = { warn: (_: object, message: string) => void warnings.push(message) };
    const namespace = {
      name: '/',
      server: { opts: {} },
      _onServerSideEmit: (packet: unknown[]) => events.push(...packet),
    };
    const adapter = createAdapter(cluster as never, { logger, via })(namespace);
    open.push(adapter);
    return { adapter, events, warnings };
  }

  it('finds the servers of known members without a call of init()', LONG, async () => {
    const servers = (await startNodes(['a', 'b'])).map(serve);
    await expect.poll(() => Promise.all(servers.map(({ adapter }) => adapter.serverCount())), POLL).toEqual([2, 2]);
  });

  it(
    'a server that has just started waits for the others, with the arguments as they were at the call',
    LONG,
    async () => {
      const [a, b] = await startNodes(['a', 'b']);
      // Discovery gives up after 2 s, which a busy machine can exceed.
      const ask = b.ask.bind(b) as (members: string[], data: string, options: object) => Promise<never>;
      const patient: typeof ask = (members, data, options) => ask(members, data, { ...options, timeoutMs: TIMEOUT_MS });
      vi.spyOn(b, 'ask').mockImplementationOnce(patient as never);
      const [one, two] = [serve(a), serve(b)];
      const list = [Buffer.of(1)];
      const responses = new Promise((resolve) =>
        two.adapter.serverSideEmit([list, (...all: unknown[]) => resolve(all)]),
      );
      list.pop()?.fill(0);
      expect(await two.adapter.serverCount()).toBe(2);
      await expect.poll(() => one.events[0], POLL).toEqual([Buffer.of(1)]);
      (one.events[1] as (reply: string) => void)('reply');
      expect(await responses).toEqual([null, ['reply']]);
    },
  );

  it('finds a server whose member joins later, and sends a burst in few broadcasts', LONG, async () => {
    const [a, b] = [await startNode('a'), await startNode('b')];
    const [one, two] = [serve(a), serve(b)];
    await b.join([a.self.address]);
    await expect.poll(() => Promise.all([one, two].map(({ adapter }) => adapter.serverCount())), POLL).toEqual([2, 2]);
    let batches = 0;
    b.subscribe('socket.io', () => batches++);
    const numbers = Array.from({ length: 2000 }, (_, i) => i);
    for (const number of numbers) one.adapter.serverSideEmit([number]);
    await expect.poll(() => two.events, POLL).toEqual(numbers);
    expect(batches).toBeLessThan(20);
  });

  it('sends the events that wait for their batch before its member leaves', LONG, async () => {
    const [a, b] = await startNodes(['a', 'b']);
    const [one, two] = [serve(a), serve(b)];
    await b.subscribed();
    await expect.poll(() => one.adapter.serverCount(), POLL).toBe(2);
    const sent = vi.spyOn(a, via);
    one.adapter.serverSideEmit([1]);
    await Promise.resolve();
    one.adapter.serverSideEmit([2]);
    const left = a.leave();
    expect(parseBatch(sent.mock.lastCall[via === 'publish' ? 1 : 0])?.messages.at(-1).data.packet).toEqual([2]);
    await left;
    await expect.poll(() => two.events, POLL).toEqual([1, 2]);
  });

  it('warns of an invalid batch, of missed batches, and of events that it cannot serialize or send', LONG, async () => {
    const [a, b] = await startNodes(['a', 'b']);
    const { adapter, events, warnings } = serve(b);
    for (const batch of ['junk', 'junk', batchOf(1, emitOf('first')), batchOf(4, emitOf('fourth'))])
      await a.broadcast(batch, { topic: 'socket.io', order: 'sender' });
    await expect.poll(() => events, POLL).toEqual(['first', 'fourth']);
    adapter.serverSideEmit([1n]);
    adapter.serverSideEmit([new Uint8Array(17 * 1024 * 1024)]);
    await expect
      .poll(() => warnings, POLL)
      .toEqual(
        [/invalid batch/, /2 batches of "a" did not arrive/, /cannot be serialized/, /was not sent/].map((text) =>
          expect.stringMatching(text),
        ),
      );
  });

  it(
    'refuses a missing cluster, an unknown option, and a second server on the same member and topic',
    LONG,
    async () => {
      const cluster = await startNode('a');
      expect(() => createAdapter(undefined as never)).toThrow(/cluster: expected a member/);
      expect(() => createAdapter(cluster as never, { key: 'x' } as never)).toThrow(/key/);
      expect(() => createAdapter(cluster as never, { via: 'x' } as never)).toThrow(/via: expected/);
      const { adapter } = serve(cluster);
      expect(() => serve(cluster)).toThrow(/another Socket.IO server/);
      await adapter.close();
      expect(await serve(cluster).adapter.serverCount()).toBe(1);
    },
  );
});
