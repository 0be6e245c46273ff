import { describe, expect, it } from 'vitest';
import { EventOutbox } from '../../src/cluster/runtime/event-outbox.ts';
import { MergedEvents } from '../../src/cluster/runtime/merge-events.ts';
import type { GossipEvent, MemberInfo } from '../../src/core/protocol/base/types.ts';
import { BUFFER_ENTRY_BYTES, EventBuffer } from '../../src/core/util/event-buffer.ts';
import { parseAddress } from '../../src/core/util/parse-address.ts';
import { STATUS } from '../../src/core/wire/constants.ts';

const ADDRESS = parseAddress('127.0.0.1:7946');

const message = (bytes: number): GossipEvent => ({
  type: 'message',
  from: 'a',
  address: ADDRESS,
  payload: new Uint8Array(bytes),
  via: 'packet',
});

function about(type: 'join' | 'update' | 'alive' | 'suspect' | 'dead' | 'leave' | 'stall' | 'resume', name: string) {
  const member: MemberInfo = {
    name,
    address: ADDRESS,
    meta: new Uint8Array(0),
    incarnation: 1,
    status: STATUS.alive,
    stalled: false,
    extended: false,
    replicates: false,
    vsn: [1, 5, 2, 0, 0, 0],
    statusSinceMs: 0,
    startedMs: 0,
  };
  return { type, member } as const;
}

const told = (events: readonly GossipEvent[]): string[] =>
  events.map((event) =>
    'member' in event
      ? `${event.type} ${event.member.name}`
      : event.type === 'zone'
        ? `${event.zone} ${event.isLost ? 'lost' : 'back'}`
        : event.type,
  );

/** An outbox whose program takes a batch only when the test allows it. */
function blocked(limits: Partial<ConstructorParameters<typeof EventOutbox>[1]> = {}) {
  const batches: { events: readonly GossipEvent[]; taken: () => void }[] = [];
  const outbox = new EventOutbox((events, taken) => batches.push({ events, taken }), {
    messages: 1000,
    messageBytes: 10_000_000,
    memberEvents: 1000,
    ...limits,
  });
  const takeAll = (): GossipEvent[] => {
    const all: GossipEvent[] = [];
    for (let batch = batches.shift(); batch; batch = batches.shift()) {
      all.push(...batch.events);
      batch.taken();
    }
    return all;
  };
  return { outbox, batches, takeAll };
}

describe('events for a program that is slow to take them', () => {
  it('events go to the program in order, in small batches, two at a time', () => {
    const { outbox, batches, takeAll } = blocked();
    outbox.push(Array.from({ length: 900 }, (_, i) => about('join', String(i))));
    expect(batches.map(({ events }) => events.length)).toEqual([256, 256]);
    expect(told(takeAll())).toEqual(Array.from({ length: 900 }, (_, i) => `join ${i}`));
    expect(outbox.stats.waiting).toBe(0);
  });

  it('a batch of events never holds many megabytes', () => {
    const { outbox, batches } = blocked();
    outbox.push(Array.from({ length: 9 }, () => message(600_000)));
    expect(batches.map(({ events }) => events.length)).toEqual([2, 2]);
  });

  it('above a number of waiting events new messages are dropped and counted, and member events are kept', () => {
    const { outbox, takeAll } = blocked({ messages: 10 });
    for (let i = 0; i < 50; i++) outbox.push([message(i), about('join', String(i))]);
    expect(outbox.stats).toMatchObject({ waiting: 60, messagesDropped: 40 });
    const all = takeAll();
    expect(all.flatMap((event) => (event.type === 'message' ? [event.payload.length] : []))).toEqual([
      0, 1, 2, 3, 4, 5, 6, 7, 8, 9,
    ]);
    expect(all.filter(({ type }) => type === 'join')).toHaveLength(50);
    outbox.push([message(1)]);
    expect(takeAll()).toHaveLength(1);
    expect(outbox.stats).toEqual({ waiting: 0, waitingBytes: 0, messagesDropped: 40, memberEventsMerged: 0 });
  });

  it('above a number of waiting bytes messages are dropped, including those on their way', () => {
    const { outbox, takeAll } = blocked({ messageBytes: 5_000_000 });
    for (let i = 0; i < 20; i++) outbox.push([message(1_000_000)]);
    expect(outbox.stats).toMatchObject({ waiting: 5, waitingBytes: 5_000_000, messagesDropped: 15 });
    expect(takeAll()).toHaveLength(5);
    expect(outbox.stats.waitingBytes).toBe(0);
  });

  it('waiting events about one member are merged, so a flapping member does not fill the memory', () => {
    const { outbox, takeAll } = blocked({ memberEvents: 100 });
    for (let i = 0; i < 10_000; i++) outbox.push([about('suspect', 'x'), about('alive', 'x')]);
    expect(outbox.stats.waiting).toBeLessThan(200);
    expect(outbox.stats.memberEventsMerged).toBeGreaterThan(19_000);
    expect(told(takeAll()).at(-1)).toBe('alive x');
    expect(outbox.stats.waiting).toBe(0);
  });

  it('no event has to wait until all others are merged', () => {
    const { outbox, takeAll } = blocked({ memberEvents: 100 });
    // How often names are read: a measure of work that does not depend on the machine.
    let reads = 0;
    const join = (i: number) => {
      const event = about('join', String(i));
      const read = (): string => {
        reads++;
        return String(i);
      };
      const member = Object.defineProperty({ ...event.member }, 'name', { get: read });
      return { ...event, member };
    };
    let most = 0;
    for (let i = 0; i < 5000; i++) {
      reads = 0;
      outbox.push([join(i)]);
      most = Math.max(most, reads);
    }
    expect(most).toBeLessThan(10);
    expect(told(takeAll())).toEqual(Array.from({ length: 5000 }, (_, i) => `join ${i}`));
  });

  it('events that come while merged ones are taken stay in order', () => {
    const { outbox, batches, takeAll } = blocked({ memberEvents: 1 });
    for (let i = 0; i < 1000; i++) outbox.push([about('join', String(i))]);
    const [first] = batches.splice(0, 1);
    first?.taken();
    outbox.push([about('update', '999'), message(1), about('dead', '998')]);
    const all = told([...(first?.events ?? []), ...takeAll()]);
    expect(all.slice(-3)).toEqual(['join 997', 'join 999', 'message']);
    expect(all).toHaveLength(1000);
    expect(outbox.stats.waiting).toBe(0);
  });

  it('waiting events about members that come and go do not fill the memory', () => {
    const { outbox } = blocked({ memberEvents: 100 });
    for (let i = 0; i < 5000; i++) outbox.push([about('join', String(i)), about('dead', String(i))]);
    expect(outbox.stats.waiting).toBeLessThan(400);
  });
});

describe('merged events about members', () => {
  const merged = (...events: GossipEvent[]): string[] => {
    const waiting = new MergedEvents();
    const count = events.reduce((sum, event) => sum + waiting.add(event), 0);
    const all: GossipEvent[] = [];
    while (!waiting.isEmpty) all.push(...waiting.take());
    expect(all).toHaveLength(count);
    return told(all);
  };

  it('merged events show what a member is now', () => {
    expect(merged(about('join', 'x'), about('update', 'x'), about('suspect', 'x'))).toEqual(['join x', 'suspect x']);
    expect(merged(about('suspect', 'x'), about('alive', 'x'), about('suspect', 'x'))).toEqual(['suspect x']);
    expect(merged(about('update', 'x'), about('update', 'x'), about('alive', 'x'))).toEqual(['update x', 'alive x']);
    expect(merged(about('stall', 'x'), about('resume', 'x'), about('stall', 'x'))).toEqual(['stall x']);
  });

  it('merged events show the end of a known member, also when it came back', () => {
    expect(merged(about('suspect', 'x'), about('dead', 'x'))).toEqual(['dead x']);
    expect(merged(about('stall', 'x'), about('dead', 'x'), about('join', 'x'))).toEqual(['dead x', 'join x']);
    expect(merged(about('leave', 'x'), about('join', 'x'), about('dead', 'x'))).toEqual(['dead x']);
  });

  it('merged events leave out a member that came and went', () => {
    expect(merged(about('join', 'x'), about('suspect', 'x'), about('dead', 'x'), about('join', 'y'))).toEqual([
      'join y',
    ]);
  });

  it('merging keeps the latest state of each zone, and the order of the last change of each member', () => {
    const zone = (name, isLost) => ({ type: 'zone', zone: name, isLost });
    expect(
      merged(
        about('join', 'x'),
        zone('a', true),
        zone('b', true),
        about('join', 'y'),
        about('update', 'x'),
        zone('a', false),
      ),
    ).toEqual(['b lost', 'join y', 'join x', 'a back']);
  });
});

describe('a buffer of events', () => {
  it('is bounded also when its entries have no data', () => {
    const buffer = new EventBuffer<number>(Number.MAX_SAFE_INTEGER, () => {});
    for (let i = 0; i < 2 ** 18 + 5; i++) buffer.push(i);
    expect(buffer.dropped).toBe(5);
  });

  it('a full event buffer drops the oldest events and keeps the newest, however large it is', async () => {
    const buffer = new EventBuffer<number>(
      100,
      () => {},
      (size) => 1000 * size - BUFFER_ENTRY_BYTES,
      10_000,
    );
    for (const bytes of [4, 3, 3, 2]) buffer.push(bytes);
    expect(buffer.dropped).toBe(1);
    expect((await buffer.next()).value).toBe(3);
    buffer.push(5);
    expect(buffer.dropped).toBe(1);
    buffer.push(50);
    expect(buffer.dropped).toBe(4);
    expect((await buffer.next()).value).toBe(50);
    buffer.push(10);
    expect(buffer.dropped).toBe(4);
  });
});

describe('room that a broadcast has reserved', () => {
  it('is not taken by other messages, and is free again when it is cancelled', () => {
    const { outbox, takeAll } = blocked({ messages: 2 });
    const [kept, cancelled] = [message(1), message(2)] as (GossipEvent & { payload: Uint8Array })[];
    if (!kept || !cancelled) throw new Error('no messages');
    expect([kept, cancelled, kept].map(({ payload }) => outbox.reserve(payload))).toEqual([true, true, false]);
    outbox.cancel(cancelled.payload);
    outbox.push([message(3), message(4), kept]);
    expect(takeAll().map((event) => 'payload' in event && event.payload.length)).toEqual([3, 1]);
    expect(outbox.stats).toMatchObject({ waiting: 0, waitingBytes: 0, messagesDropped: 1 });
  });
});
