// Values that JSON cannot hold, slow loops over events, and changes of a member's own tags.
import { Cluster } from 'hearsay';
import { expect, it, onTestFinished } from 'vitest';
import { jsonText } from '../../../src/core/util/json-text.ts';
import { startNode, untilMembers } from '../../helpers/clusters.ts';
import { runMember } from './member.ts';

class Point {
  x = 1;
  move = () => this.x++;
}
class Tagged {
  x = 1;
  get [Symbol.toStringTag]() {
    return 'Tagged';
  }
}
const nested = (levels: number): unknown => (levels === 0 ? 1 : [nested(levels - 1)]);

it.each([
  [{ roles: new Set(['admin']) }, 'value.roles: expected a JSON value, got Set'],
  [new Map([[1, 2]]), 'value: expected a JSON value, got Map'],
  [{ list: [{ n: Number.NaN }] }, 'value.list[0].n: expected a JSON value, got NaN'],
  [Object.assign(new Point(), { x: 1 / 0 }), 'value.x: expected a JSON value, got Infinity'],
  [{ error: Object.assign(new Error('why'), { code: 1 }) }, 'value.error: expected a JSON value, got Error'],
  [{ row: Promise.resolve(1) }, 'value.row: expected a JSON value, got Promise'],
  [[Uint8Array.of(1)], 'value[0]: expected a JSON value, got Uint8Array'],
  [{ meta: new Set([1]) }, 'value.meta: expected a JSON value, got Set'],
  [{ user: { toJSON: () => ({ s: new Set([1]) }) } }, 'value.user.s: expected a JSON value, got Set'],
  [[{ toJSON: (key: string) => (key === '0' ? Number.NaN : 1) }], 'value[0]: expected a JSON value, got NaN'],
  [{ at: new Date('never') }, 'value.at: expected a JSON value, got Invalid Date'],
  [undefined, 'value: expected a JSON value, got undefined'],
])('JSON would lose %o, so it is refused', (value, problem) => {
  const message = `${problem}. Convert it first to an array, a plain object, a string or null`;
  expect(() => jsonText(value)).toThrow(expect.objectContaining({ code: 'ERR_ARGUMENT_INVALID', message }));
});

it('what JSON.stringify() keeps is accepted', () => {
  const withToJson = Object.assign(new Set([1]), { toJSON: () => [1] });
  const boxed = [Object(1), Object('a'), Object(true)];
  const values = [
    { a: undefined },
    new Date(0),
    withToJson,
    {
      a: 1,
      toJSON(): object {
        return this;
      },
    },
    [{ toJSON: () => undefined }],
    new Point(),
    new Tagged(),
    Buffer.of(1),
    nested(200),
    boxed,
  ];
  expect(values.map((value) => jsonText(value))).toEqual(values.map((value) => JSON.stringify(value)));
});

it('members and leaves refuse a Set wherever they take JSON, and take it as an array', async () => {
  const a = await startNode('a', { profile: 'fast' });
  const map = a.map('m');
  const leaf = await Cluster.start({ role: 'leaf', seeds: [a.self.address] });
  onTestFinished(() => leaf.stop());
  const calls = [
    (value) => map.setJson('k', value),
    (value) => map.own.setJson('k', value),
    (value) => a.publishJson('t', value),
    (meta) => a.registry().register({ name: 'web', port: 80, meta }),
    (value) => leaf.map('m').setJson('k', value),
    (value) => leaf.publishJson('t', value),
    (meta) => leaf.registry().register({ name: 'web', port: 81, meta }),
  ];
  const roles = new Set(['admin']);
  for (const call of calls) {
    await expect(async () => call({ roles })).rejects.toThrow('.roles: expected a JSON value, got Set');
    await call({ roles: [...roles] });
  }
  expect(map.getJson('k')).toEqual({ roles: ['admin'] });
});

it('members can be stored and published, also as copies', async () => {
  const a = await startNode('a', { tags: { role: 'web' } });
  const map = a.map('m');
  for (const value of [a.self, a.members(), { ...a.self, load: 1 }]) {
    map.setJson('k', value);
    expect(map.getJson('k')).toEqual(JSON.parse(JSON.stringify(value)));
    await a.publishJson('t', value);
  }
});

/** Reads a loop that is busy until all 3,000 entries have arrived, and prints how many it gets and has dropped. */
const slowLoop = (iterator: string, arrived: string) => `
  const map = cluster.map('m');
  const loop = ${iterator};
  let count = 0;
  const textOf = ({ key, data }) => key ?? (data && Buffer.from(data).toString());
  // The keys of a map can arrive in any order.
  const last = await new Promise((resolve) => {
    ${arrived}, (entry) => ++count === 3000 && resolve(textOf(entry)));
    log('ready');
  });
  let got = 0;
  for await (const entry of loop) {
    const text = textOf(entry.message ?? entry);
    if (text) got++;
    if (text === last) break;
  }
  log('got', got, 'dropped', loop.dropped > 0);
  await cluster.stop();`;

it.each([
  ['{}', /got 3000 dropped false/],
  ['{ capacity: 1024 }', /got 10\d\d dropped true/],
])('slow loops over subscribe(%s) and events(): %s', async (options, line) => {
  const a = await startNode('a', { profile: 'fast' });
  const seeds = [a.self.address];
  const programs = [
    runMember({ name: 'b', seeds }, slowLoop(`map.subscribe(${options})`, `map.on('change'`)),
    runMember({ name: 'c', seeds }, slowLoop(`cluster.events(${options})`, `cluster.on('message'`)),
  ];
  await Promise.all(programs.map((program) => program.until('ready')));
  await untilMembers(a, (members) => members.length === 3);
  const numbers = Array.from({ length: 3000 }, (_, i) => String(i));
  await Promise.all(numbers.map((text) => a.send('c', text, { reliable: true })));
  await programs[1].until('got');
  for (const key of numbers) a.map('m').set(key, 'v');
  await programs[0].until('got');
  for (const { output } of programs) expect(output).toMatch(line);
});

it.each(['worker', 'inline'])('two changes of tags in one turn both stay, with the thread %s', async (thread) => {
  const a = await startNode('a', { profile: 'fast' });
  const b = runMember(
    { name: 'b', seeds: [a.self.address], thread, tags: { role: 'web' } },
    `cluster.setTags({ ...cluster.self.tags, state: 'draining' });
    cluster.setTags({ ...cluster.members().find(({ isSelf }) => isSelf).tags, load: '3' });
    log(JSON.stringify(cluster.self.tags));`,
  );
  await untilMembers(a, () => a.member('b')?.tags.load === '3');
  const tags = { role: 'web', state: 'draining', load: '3' };
  expect(a.member('b')?.tags).toEqual(tags);
  await b.until('\n');
  expect(JSON.parse(b.output)).toEqual(tags);
});

it('self.meta shows a change at once, but not one that is refused', async () => {
  const a = await startNode('a');
  const calls = [a.setMeta('new'), a.setMeta('x'.repeat(513)).catch(({ code }) => code)];
  expect(Buffer.from(a.self.meta).toString()).toBe('new');
  expect((await Promise.all(calls))[1]).toBe('ERR_META_TOO_LARGE');
  expect(Buffer.from(a.self.meta).toString()).toBe('new');
});
