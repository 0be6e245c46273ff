import fc from 'fast-check';
import { expect, test } from 'vitest';
import { JsonList } from '../../../src/agent/api/members.ts';

test('a list that is written in parts is the JSON of the whole list, whatever has changed', () => {
  const items = fc.array(fc.nat(400), { maxLength: 500 });
  fc.assert(
    fc.property(fc.array(items, { minLength: 2, maxLength: 5 }), (lists) => {
      const all = Array.from({ length: 401 }, (_, i) => ({ name: `ü${i}` }));
      const list = new JsonList<{ name: string }>(({ name }) => ({ Name: name }));
      for (const wanted of lists) {
        const members = wanted.map((i) => all[i] as { name: string });
        const text = JSON.stringify(members.map(({ name }) => ({ Name: name })));
        expect(Buffer.from(list.read(members)).toString()).toBe(text);
      }
    }),
  );
});

test('only the part with another item in it is written again', () => {
  let written = 0;
  const list = new JsonList((item: object) => {
    written++;
    return item;
  });
  const items = Array.from({ length: 10_000 }, (_, i) => ({ i }));
  const first = list.read(items);
  expect(list.read(items)).toBe(first);
  written = 0;
  list.read(items.with(5000, { i: -1 }));
  expect(written).toBeLessThan(200);
});
