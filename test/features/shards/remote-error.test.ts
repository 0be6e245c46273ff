// What arrives of a thrown value, from a job, an actor and a shard.
import { inspect } from 'node:util';
import { runInNewContext } from 'node:vm';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { actors } from '../../../src/extensions/actors/index.ts';
import { jobs } from '../../../src/extensions/jobs/index.ts';
import { encodeThrown, remoteError } from '../../../src/features/shards/remote-error.ts';
import { Simulation } from '../../../src/lab/sim/index.ts';
import { collectWarnings } from './warnings.ts';

collectWarnings();

const RESULT_BYTES_MAX = 63 * 1024;
const sent = (thrown: unknown) => remoteError(JSON.parse(encodeThrown(thrown)), 'owner');
const errorWith = (fields: object): Error => Object.assign(new Error('failed'), fields);
const failure = (call: Promise<unknown>) => call.then(expect.unreachable, (error) => error);

const CALLS = {
  'a job': (owner, caller, fail) => {
    jobs(owner, 'x').work(fail);
    return failure(jobs(caller, 'x').submit(1));
  },
  'an actor': async (owner, caller, fail) => {
    actors(owner, 'x', { init: () => ({}), methods: { fail } });
    return (await failure(actors(caller, 'x').get('k').fail())).cause;
  },
  'a shard': async (owner, caller, fail) => {
    owner.shards('x', { gain: () => ({}), answer: fail });
    return (await failure(caller.shards('x').ask('k', ''))).cause;
  },
};

function start() {
  const sim = new Simulation({ seed: 1 });
  for (const name of ['owner', 'caller']) sim.addNode(name);
  sim.joinAll();
  return [sim.cluster('owner'), sim.cluster('caller')];
}

describe.each(Object.entries(CALLS))('from %s', (_, call) => {
  const thrownBy = (thrown: unknown) => call(...start(), () => Promise.reject(thrown));

  test("the reasons of a failed fetch arrive, and the error's own fields", async () => {
    const refused = errorWith({ code: 'ECONNREFUSED', port: 81 });
    const thrown = new TypeError('fetch failed', { cause: new AggregateError([refused, 'late'], 'no address') });
    const error = await thrownBy(Object.assign(thrown, { status: 502, details: { tries: [1, 2] } }));
    expect(error).toMatchObject({ name: 'TypeError', message: 'fetch failed', member: 'owner', status: 502 });
    expect([error.details, error.cause.name]).toEqual([{ tries: [1, 2] }, 'AggregateError']);
    expect(error.cause.errors).toMatchObject([
      { code: 'ECONNREFUSED', port: 81, stack: refused.stack.slice(0, 2000) },
      { message: 'late' },
    ]);
  });

  test('a plain object arrives as fields, and its scalars are the message', async () => {
    const error = await thrownBy({ status: 404, order: { id: 17 } });
    expect([error.message, error.status, error.order]).toEqual(['{"status":404}', 404, { id: 17 }]);
  });

  test('an error whose every text is as large as it can be still arrives', async () => {
    const text = '\u0001'.repeat(100_000);
    const huge = () => errorWith({ message: text, name: text, code: text, stack: text, text });
    const error = await thrownBy(Object.assign(huge(), { cause: huge(), errors: Array.from({ length: 99 }, huge) }));
    expect([error.message, error.code]).toEqual([text.slice(0, 1000), text.slice(0, 1000)]);
  });
});

test('a plain object that a handler of ask() throws has a text', async () => {
  const [owner, caller] = start();
  owner.answer(() => Promise.reject({ status: 404 }));
  expect([...(await caller.ask(['owner'], '')).errors.values()]).toEqual(['{"status":404}']);
});

test('credentials of clients and drivers do not travel', () => {
  class Client {
    login = 'hunter2';
  }
  const thrown = errorWith({
    config: { data: 'hunter2', transformRequest: [() => {}] },
    client: new Client(),
    response: { status: 500, request: new Client() },
    options: { headers: { Authorization: 'hunter2', 'X-Api-Key': 'hunter2', 'set-cookie': ['hunter2'] }, retries: 2 },
    input: 'postgres://app:hunter2@x@db/shop',
    password: 'hunter2',
    token: 17,
  });
  Object.defineProperty(thrown, 'hidden', { value: 'hunter2' });
  for (const one of [thrown, new Error('outer', { cause: thrown }), { ...thrown }])
    expect(encodeThrown(one)).not.toContain('hunter2');
  expect(sent(thrown)).toMatchObject({ options: { retries: 2 }, input: 'postgres://[redacted]@db/shop', token: 17 });
});

test.each([
  ['url', 'https://api/v1?q=1&api_key=hunter2&page=2', 'https://api/v1?q=1&api_key=[redacted]&page=2'],
  ['path', '/maps?key=hunter2', '/maps?key=[redacted]'],
  ['url', '//bucket/a?X-Amz-Signature=hunter2&sig=hunter2', '//bucket/a?X-Amz-Signature=[redacted]&sig=[redacted]'],
  ['input', 'Server=db;Pwd=hunter2;Encrypt=true', 'Server=db;Pwd=[redacted];Encrypt=true'],
  ['input', 'host=db password=hunter2 port=1', 'host=db password=[redacted] port=1'],
  ['url', '/login?next=/a?token=hunter2', '/login?next=/a?token=[redacted]'],
  ['pass', 'hunter2', '[redacted]'],
  ['key', 'shard key=7&design=a', 'shard key=7&design=a'],
])('the field %s with %s arrives as %s', (name, value, expected) => {
  expect(sent(errorWith({ [name]: value }))[name]).toBe(expected);
});

test('a program that logs or serializes the error does not pass its objects on', () => {
  const error = sent(errorWith({ status: 401, command: { name: 'auth', args: ['hunter2'] } }));
  expect(error.command.args).toEqual(['hunter2']);
  expect(JSON.parse(JSON.stringify(error))).toEqual({ name: 'Error', status: 401, member: 'owner' });
  expect(inspect(error) + encodeThrown(error)).not.toContain('hunter2');
});

test('a field that cannot be sent costs only itself', () => {
  const loop = {};
  loop.self = loop;
  const thrown = errorWith({ loop, large: 'x'.repeat(70_000), map: new Map(), big: 7n, at: new Date(0), last: null });
  for (const key of ['broken', 'code', 'errors'])
    Object.defineProperty(thrown, key, { enumerable: true, get: expect.unreachable });
  thrown.cause = new Error('inner', { cause: thrown });
  const error = sent(thrown);
  expect({ ...error }).toEqual({
    name: 'Error',
    big: '7',
    at: '1970-01-01T00:00:00.000Z',
    last: null,
    member: 'owner',
  });
  expect([error.loop, error.cause.message, error.cause.cause]).toEqual([undefined, 'inner', undefined]);
});

test('a cause or errors without an error arrive as data, and an error of another realm as an error', () => {
  const error = sent(errorWith({ cause: 'timeout', errors: [{ path: '/age' }] }));
  expect([error.cause, error.errors]).toEqual(['timeout', [{ path: '/age' }]]);
  expect(sent(new Error('', { cause: runInNewContext('new RangeError()') })).cause.name).toBe('RangeError');
});

test('no field replaces the member, the prototype or a method', () => {
  const fields = JSON.parse('{"__proto__":{"x":1},"member":{"id":1},"toString":1,"constructor":1,"message":7}');
  for (const error of [sent(fields), remoteError({ fields }, 'owner')]) {
    expect([Object.getPrototypeOf(error), error.x, error.constructor]).toEqual([Error.prototype, undefined, Error]);
    expect([{ ...error }, String(error)]).toEqual([{ member: 'owner' }, expect.stringMatching(/^Error/)]);
  }
});

test.each([
  [undefined, 'undefined'],
  [7n, '7'],
  [Symbol('s'), 'Symbol(s)'],
  [['a', 'b'], 'a,b'],
  [Object.assign(Object.create(null), { a: 1 }), '{"a":1}'],
])('%o has the message %s', (thrown, message) => expect(sent(thrown).message).toBe(message));

test('a proxy that refuses everything, and 100,000 causes, are sent and received within bounds', () => {
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  expect(sent(proxy).message).toBe('an error that has no text');
  let chain = { message: '' };
  for (let i = 0; i < 100_000; i++) chain = Object.assign(Object.create(Error.prototype), { cause: chain });
  const depthOf = (error): number => (error.cause ? 1 + depthOf(error.cause) : 0);
  expect([depthOf(sent(chain)), depthOf(remoteError(chain, 'owner'))]).toEqual([32, 32]);
});

test('any thrown value fits into a result, and any JSON gives an error', () => {
  const text = fc.tuple(fc.constantFrom('x', '€', '\u0001', '\ud800'), fc.nat(9000)).map(([one, n]) => one.repeat(n));
  const { error } = fc.letrec((tie) => ({
    error: fc
      .record({
        ...{ message: text, name: text, stack: text, a: text, b: fc.anything({ withBigInt: true, withMap: true }) },
        cause: fc.option(tie('error'), { maxDepth: 2 }),
        errors: fc.option(fc.array(tie('error'), { maxLength: 3 }), { maxDepth: 2 }),
      })
      .map(errorWith),
  }));
  const fits = (thrown: unknown): boolean => Buffer.byteLength(encodeThrown(thrown)) <= RESULT_BYTES_MAX;
  fc.assert(fc.property(fc.oneof(error, fc.anything()), fits), { seed: 1 });
  const parts = fc.dictionary(fc.constantFrom('message', 'fields', 'cause', 'errors', 'code'), fc.jsonValue());
  fc.assert(
    fc.property(parts, (json) => remoteError(json, 'owner') instanceof Error),
    { seed: 1 },
  );
});

test('the four keys of 0.8.0 keep their meaning in both directions', () => {
  const old = { message: 'failed', name: 'RangeError', code: 7, stack: 'at x' };
  expect(JSON.parse(encodeThrown(errorWith({ ...old, status: 1 })))).toEqual({ ...old, fields: { status: 1 } });
  expect(remoteError(old, 'owner')).toMatchObject({ ...old, member: 'owner' });
});
