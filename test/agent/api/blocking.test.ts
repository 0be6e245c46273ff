import { beforeEach, describe, expect, test } from 'vitest';
import { BlockingQueries } from '../../../src/agent/api/blocking.ts';
import { HttpCaller } from '../../../src/agent/http/caller.ts';
import type { HttpResponse } from '../../../src/agent/http/port.ts';
import { TestClock } from '../view/stubs.ts';

let clock: TestClock;
let queries: BlockingQueries;
let value: string;

const ask = (query: string, topic = 'a', caller = new HttpCaller()): Promise<HttpResponse> =>
  queries.answer({ query: new URLSearchParams(query), caller }, { subject: topic, read: () => `${topic} ${value}` });
const textOf = ({ body }: HttpResponse): string => String(body);
const indexOf = ({ headers }: HttpResponse): string => headers?.['x-consul-index'] as string;

/** Whether a promise has settled by now. */
async function isDone(promise: Promise<unknown>): Promise<boolean> {
  const pending = Symbol('pending');
  await new Promise(setImmediate);
  return (await Promise.race([promise, pending])) !== pending;
}

beforeEach(() => {
  clock = new TestClock();
  queries = new BlockingQueries(clock);
  value = 'one';
});

describe('blocking queries', () => {
  test('a client that sends the index back waits until something is different', async () => {
    const index = indexOf(await ask(''));
    const next = ask(`index=${index}`);
    queries.notice('a');
    await clock.pass(1000);
    expect(await isDone(next)).toBe(false);
    value = 'two';
    queries.notice('a');
    await clock.pass(100);
    expect(textOf(await next)).toBe('"a two"');
    expect(Number(indexOf(await next))).toBeGreaterThan(Number(index));
  });

  test('a change wakes a client at once, whatever else changes, and a burst is coalesced', async () => {
    let wakeUps = 0;
    void (async () => {
      for (let index = indexOf(await ask('')); ; wakeUps++) index = indexOf(await ask(`index=${index}`));
    })();
    void ask(`index=${indexOf(await ask('', 'b'))}`, 'b');
    queries.notice('b');
    await clock.pass(10);
    const change = async (ms: number) => {
      value += '!';
      queries.notice('a');
      await clock.pass(ms);
    };
    await change(0);
    expect(wakeUps).toBe(1);
    for (let i = 0; i < 100; i++) await change(10);
    await clock.pass(200);
    expect(wakeUps).toBeLessThanOrEqual(11);
    const before = wakeUps;
    await clock.pass(100);
    await change(0);
    expect(wakeUps).toBe(before + 1);
  });

  test('an expired answer is read again with the same index, and hides no change that is noticed later', async () => {
    const index = indexOf(await ask(''));
    const next = ask(`index=${index}`);
    value = 'two';
    queries.expire('a');
    const read = await ask('');
    await clock.pass(1000);
    expect([textOf(read), indexOf(read), await isDone(next)]).toEqual(['"a two"', index, false]);
    queries.notice('a');
    await clock.pass(100);
    expect(Number(indexOf(await next))).toBeGreaterThan(Number(index));
  });

  test('a change touches only the queries that depend on it', async () => {
    const touched = new Set<string>();
    const wanted = { 'kv/a': false, 'kv/a/1': false, 'kv/a/10': false, 'kv/': true, 'kv/a/': true, 'kv/b/': true };
    for (const [subject, isPrefix] of Object.entries(wanted)) {
      const get = (target, field) => touched.add(subject) && target[field];
      const query = new Proxy({ subject, isPrefix, read: () => value }, { get });
      const send = (text: string) =>
        queries.answer({ query: new URLSearchParams(text), caller: new HttpCaller() }, query);
      void send(`index=${indexOf(await send(''))}`);
    }
    touched.clear();
    queries.notice('kv/a/1');
    await clock.pass(200);
    expect([...touched].sort()).toEqual(['kv/', 'kv/a/', 'kv/a/1']);
  });

  test('an old index, and one of another agent, gets an answer at once', async () => {
    const index = indexOf(await ask(''));
    value = 'two';
    queries.notice('a');
    expect(textOf(await ask(`index=${index}`))).toBe('"a two"');
    expect(textOf(await ask('index=7'))).toBe('"a two"');
  });

  test('the wait ends after the time that the client names, with the same index', async () => {
    const index = indexOf(await ask(''));
    const next = ask(`index=${index}&wait=30s`);
    await clock.pass(29_999);
    expect(await isDone(next)).toBe(false);
    await clock.pass(1);
    expect(indexOf(await next)).toBe(index);
  });

  test('the index is never 0, and higher after a restart of the agent', async () => {
    const before = Number(indexOf(await ask('')));
    await clock.pass(1000);
    queries = new BlockingQueries(clock);
    expect(Number(indexOf(await ask('')))).toBeGreaterThan(before);
    expect(before).toBeGreaterThan(0);
  });

  test('ten thousand clients that wait for one thing cost one timer and one look at it', async () => {
    let looks = 0;
    const question = {
      subject: 'a',
      variant: 'counted',
      read: () => {
        looks++;
        return value;
      },
    };
    const wait = (known: string, caller = new HttpCaller()): Promise<HttpResponse> =>
      queries.answer({ query: new URLSearchParams(`index=${known}`), caller }, question);
    const known = indexOf(await wait(''));
    const timers = clock.timers;
    const many = Array.from({ length: 10_000 }, () => wait(known));
    expect(clock.timers).toBe(timers + 1);
    const gone = new HttpCaller();
    const one = wait(known, gone);
    gone.leave();
    expect(indexOf(await one)).toBe(known);
    value = 'two';
    queries.notice('a');
    await clock.pass(100);
    expect(new Set((await Promise.all(many)).map(textOf))).toEqual(new Set(['"two"']));
    expect(looks).toBe(2);
  });

  test('a client that waits for one service is not woken, and costs no look, when another one changes', async () => {
    let looks = 0;
    const read = (): number => ++looks;
    const question = { subject: 'service/web', read };
    const caller = new HttpCaller();
    const first = await queries.answer({ query: new URLSearchParams(), caller }, question);
    const next = queries.answer({ query: new URLSearchParams(`index=${indexOf(first)}`), caller }, question);
    for (const other of ['service/db', 'service/web2', 'node/web', 'kv/service/web']) queries.notice(other);
    await clock.pass(1000);
    expect([looks, await isDone(next)]).toEqual([1, false]);
    queries.notice('service/web');
    await clock.pass(100);
    expect(textOf(await next)).toBe('2');
  });

  test('a question about all that begins alike is looked at when any of it changes', async () => {
    const caller = new HttpCaller();
    let entries = 1;
    const question = { subject: 'kv/app/', isPrefix: true, read: () => entries };
    const first = await queries.answer({ query: new URLSearchParams(), caller }, question);
    const next = queries.answer({ query: new URLSearchParams(`index=${indexOf(first)}`), caller }, question);
    entries = 2;
    queries.notice('kv/app/limit');
    await clock.pass(100);
    expect(textOf(await next)).toBe('2');
  });

  test('a wait that is no time is refused', async () => {
    await expect(ask('wait=soon')).rejects.toMatchObject({ status: 400 });
  });
});
