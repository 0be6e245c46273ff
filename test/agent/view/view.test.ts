import { gunzipSync } from 'node:zlib';
import fc from 'fast-check';
import { beforeEach, describe, expect, test } from 'vitest';
import type { Change, MemberColumns, Snapshot } from '../../../src/agent/view/messages.ts';
import { View } from '../../../src/agent/view/view.ts';
import type { MemberStatus } from '../../../src/index.ts';
import { LONG } from '../../helpers/long.ts';
import { contextOf, StubCluster, TestClock } from './stubs.ts';

let clock: TestClock;
let cluster: StubCluster;
let view: View;
/** What was published, and when. */
let published: { readonly at: number; readonly change: Change }[];

const snapshotOf = (one: View): Snapshot => JSON.parse(one.snapshot().json);
const watch = (): { texts: string[] } => {
  const texts: string[] = [];
  view.opened({ send: (text) => texts.push(text) > 0, close: () => undefined });
  return { texts };
};

beforeEach(async () => {
  clock = new TestClock();
  cluster = new StubCluster();
  published = [];
  view = new View(contextOf(cluster), clock);
  view.publishOn({
    kind: 'node',
    publish: (_, text) => published.push({ at: clock.now(), change: JSON.parse(text) }),
  });
  await clock.pass(1000);
});

describe('the view', () => {
  test('the first change after a quiet time goes out at once, later ones together after 250 ms', async () => {
    watch();
    // The viewer hears at once whether everybody agrees.
    await clock.pass(1000);
    published = [];
    const start = clock.now();
    cluster.set('a', 'alive');
    await clock.pass(10);
    cluster.set('b', 'alive');
    await clock.pass(10);
    cluster.set('c', 'alive');
    await clock.pass(980);
    expect(published.map(({ at, change }) => [at - start, change.added?.name])).toEqual([
      [0, ['a']],
      [250, ['b', 'c']],
    ]);
  });

  test('a heartbeat does not hold up the change that follows it', async () => {
    watch();
    await clock.pass(2010);
    const start = clock.now();
    expect(published.at(-1)?.at).toBeGreaterThan(start - 250);
    cluster.set('a', 'alive');
    await clock.pass(1);
    expect(published.at(-1)).toMatchObject({ at: start, change: { added: { name: ['a'] } } });
  });

  test('a viewer hears something every two seconds, also when nothing happens', async () => {
    watch();
    await clock.pass(9000);
    expect(published).toHaveLength(5);
    expect(Object.keys(published[4]?.change ?? {})).toEqual(['run', 'number', 'at']);
  });

  test('nothing is published and the engine is not asked while nobody looks', async () => {
    cluster.set('a', 'alive');
    await clock.pass(60_000);
    expect([published, cluster.asked]).toEqual([[], 0]);
    expect(snapshotOf(view).members.name).toEqual(['self', 'a']);
  });

  test('a snapshot is made once for all, and again only when something has changed', async () => {
    watch();
    await clock.pass(3000);
    const first = view.snapshot();
    await clock.pass(5000);
    expect(view.snapshot()).toBe(first);
    expect(gunzipSync(await first.gzip).toString()).toBe(first.json);
    cluster.set('a', 'alive');
    await clock.pass(300);
    const second = view.snapshot();
    expect(second.etag).not.toBe(first.etag);
    cluster.set('b', 'alive');
    await clock.pass(300);
    expect(view.snapshot()).toBe(second);
    await clock.pass(1000);
    expect(view.snapshot()).not.toBe(second);
  });

  test('a viewer that gets an older snapshot gets the changes since then too', async () => {
    watch();
    const { number } = snapshotOf(view);
    cluster.set('a', 'alive');
    await clock.pass(300);
    const { texts } = watch();
    expect(snapshotOf(view).number).toBe(number);
    expect(texts.map((text) => JSON.parse(text).number)).toEqual([number + 1]);
  });

  test('an event names its member by id, and a message is shown when it is text', async () => {
    watch();
    const message = { from: 'a', address: '', via: 'packet' } as const;
    cluster.set('a', 'alive');
    cluster.tell({ type: 'message', message: { ...message, data: Buffer.from('hëllo') } });
    cluster.tell({ type: 'message', message: { ...message, from: 'stranger', data: Uint8Array.of(0, 1, 2) } });
    await clock.pass(300);
    const events = published.flatMap(({ change }) => change.events ?? []);
    expect(events.map(({ kind, id, text }) => [kind, id, text])).toEqual([
      ['joined', 1, undefined],
      ['message', 1, 'hëllo'],
      ['message', -1, '3 bytes'],
    ]);
    expect(snapshotOf(view).events.slice(-3)).toEqual(events);
  });

  test('zones that cannot be reached are in the summary until they are back', async () => {
    watch();
    await clock.pass(1000);
    const lostZones = (): unknown => published.findLast(({ change }) => change.summary)?.change.summary?.lostZones;
    for (const zone of ['rome', 'oslo']) cluster.tell({ type: 'zoneUnreachable', zone });
    await clock.pass(300);
    expect(lostZones()).toEqual(['oslo', 'rome']);
    for (const zone of ['rome', 'oslo']) cluster.tell({ type: 'zoneReachable', zone });
    await clock.pass(300);
    expect(lostZones()).toBeUndefined();
  });

  test('an estimated round trip is told when it has changed by a tenth', async () => {
    cluster.set('a', 'alive');
    cluster.trips = { a: 1.5 };
    watch();
    const trips = (): unknown[] => published.flatMap(({ change }) => change.trips ?? []);
    await clock.pass(15_000);
    expect(trips()).toEqual([[1, 150]]);
    cluster.trips = { a: 1.6 };
    await clock.pass(15_000);
    expect(trips()).toHaveLength(1);
    cluster.trips = { a: 3 };
    await clock.pass(15_000);
    expect(trips()).toEqual([
      [1, 150],
      [1, 300],
    ]);
  });

  test('members are asked at once and then every ten seconds whether they agree, while somebody looks', async () => {
    cluster.set('a', 'alive');
    cluster.agreement = { asked: 3, answered: 3, same: 1, differ: 1, behind: ['a'], newsMs: 1500 };
    await clock.pass(30_000);
    expect([cluster.asked, snapshotOf(view).summary.agreement]).toEqual([0, undefined]);
    watch();
    expect(cluster.asked).toBe(1);
    await clock.pass(29_000);
    expect(cluster.asked).toBe(3);
    expect(published.findLast(({ change }) => change.summary)?.change.summary?.agreement).toMatchObject({
      answered: 3,
      agree: 2,
      behind: [1],
    });
    expect(snapshotOf(view).agent.newsMs).toBe(1500);
  });

  test('a suspicion is told when it begins, when another member confirms it, and when it ends', async () => {
    const told = (): unknown[] =>
      published.flatMap(({ change }) => change.suspicions ?? []).map((one) => [one.id, one.outcome, one.steps.length]);
    const step = { afterMs: 0, kind: 'unanswered', by: 'self', leftMs: 5000 } as const;
    const suspicion = { name: 'a', startedAt: 1, longestMs: 5000, shortestMs: 1000, outcome: 'waiting' } as const;
    cluster.set('a', 'alive');
    watch();
    await clock.pass(1000);
    cluster.suspicions = [{ ...suspicion, steps: [step] }];
    cluster.set('a', 'suspect');
    await clock.pass(500);
    expect(told()).toEqual([[1, 'waiting', 1]]);
    expect(snapshotOf(view).suspicions).toHaveLength(1);
    cluster.suspicions = [{ ...suspicion, steps: [step, { ...step, kind: 'confirmed', by: 'b' }] }];
    await clock.pass(500);
    cluster.suspicions = [{ ...suspicion, outcome: 'failed', steps: [step, step, step] }];
    await clock.pass(5000);
    expect(told()).toEqual([
      [1, 'waiting', 1],
      [1, 'waiting', 2],
      [1, 'failed', 3],
    ]);
  });

  test('when most members are gone for good, the ids begin anew and viewers are told another run', async () => {
    for (let i = 0; i < 1500; i++) cluster.set(`pod-${i}`, 'alive');
    await clock.pass(5000);
    watch();
    const before = snapshotOf(view);
    for (let i = 0; i < 1500; i++) cluster.forget(`pod-${i}`);
    cluster.set('last', 'alive');
    await clock.pass(5000);
    const after = snapshotOf(view);
    expect(after.members.name).toEqual(['self', 'last']);
    expect(after.run).not.toBe(before.run);
    expect(published.at(-1)?.change.run).toBe(after.run);
  });

  test('joins and ends are counted by the minute', async () => {
    cluster.set('a', 'alive');
    cluster.set('a', 'dead');
    await clock.pass(120_000);
    cluster.set('b', 'alive');
    cluster.set('b', 'left');
    await clock.pass(1);
    const { lastHour } = snapshotOf(view);
    expect(lastHour).toHaveLength(60);
    expect([lastHour.at(-3), lastHour.at(-1)]).toEqual([
      { joined: 1, failed: 1, left: 0 },
      { joined: 1, failed: 0, left: 1 },
    ]);
  });

  test('whoever applies all changes to a snapshot has what the next snapshot says', LONG, async () => {
    const names = fc.constantFrom('a', 'b', 'c', 'd');
    const status = fc.constantFrom<MemberStatus>('alive', 'suspect', 'dead', 'left');
    const tags = fc.record({ zone: fc.constantFrom('x', 'y', 'z'), role: fc.constantFrom('web', 'db') });
    const step = fc.oneof(
      fc.record({ kind: fc.constant('set' as const), name: names, status, tags, stalled: fc.boolean() }),
      fc.record({ kind: fc.constant('forget' as const), name: names }),
      fc.record({ kind: fc.constant('pass' as const), ms: fc.constantFrom(10, 300, 3000) }),
    );
    watch();
    await fc.assert(
      fc.asyncProperty(fc.array(step, { maxLength: 30 }), async (steps) => {
        await clock.pass(3000);
        // As the dashboard does: first it listens, then it asks for the snapshot.
        published = [];
        const { texts } = watch();
        const picture = snapshotOf(view);
        for (const one of steps) {
          if (one.kind === 'set') cluster.set(one.name, one.status, one.tags, { stalled: one.stalled });
          else if (one.kind === 'forget') cluster.forget(one.name);
          else await clock.pass(one.ms);
        }
        await clock.pass(3000);
        const changes = [...texts.map((text) => JSON.parse(text) as Change), ...published.map(({ change }) => change)];
        for (const change of changes) if (change.number > picture.number) apply(picture, change);
        const { members, dictionaries, summary, events } = snapshotOf(view);
        expect(picture).toMatchObject({ members, dictionaries, summary, events });
      }),
      { numRuns: 50 },
    );
  });
});

type Writable<T> = { -readonly [K in keyof T]: T[K] extends object ? Writable<T[K]> : T[K] };

/** What a viewer does with a change, as simply as it can be said. */
function apply(snapshot: Snapshot, change: Change): void {
  const picture = snapshot as Writable<Snapshot>;
  expect(change.number).toBe(picture.number + 1);
  picture.number = change.number;
  const { members, dictionaries } = picture as { members: Record<keyof MemberColumns, unknown>; dictionaries: object };
  for (const [name, words] of Object.entries(change.dictionaries ?? {}))
    (dictionaries as Record<string, unknown[]>)[name]?.push(...words);
  for (const [name, values] of Object.entries(change.added ?? {}) as [keyof MemberColumns, string[] | string][]) {
    members[name] = name === 'state' ? `${members[name]}${values}` : [...(members[name] as string[]), ...values];
  }
  for (const [id, state, since] of change.states ?? []) {
    const letters = [...(members.state as string)];
    letters[id] = state;
    members.state = letters.join('');
    (members.since as number[])[id] = since;
  }
  for (const { id, ...fields } of change.updates ?? [])
    for (const [name, value] of Object.entries(fields)) (members[name as 'zone'] as unknown[])[id] = value;
  for (const [id, trip] of change.trips ?? []) (members.trip as number[])[id] = trip;
  if (change.summary) picture.summary = change.summary as Writable<Snapshot>['summary'];
  picture.events = [...picture.events, ...((change.events ?? []) as Writable<Snapshot>['events'])].slice(-512);
}
