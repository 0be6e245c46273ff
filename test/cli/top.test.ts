import { stripVTControlCharacters } from 'node:util';
import { expect, test } from 'vitest';
import { drawTop, type TopMember } from '../../src/cli/operator/top.ts';
import { screenSize } from '../../src/cli/output/terminal.ts';

const draw = (count: number, columns: number, rows: number): string[] => {
  const member: TopMember = { state: 'alive', address: '127.0.0.1:7946' };
  const members = new Map(Array.from({ length: count }, (_, i) => [`m${i}`, member]));
  return stripVTControlCharacters(drawTop({ name: 'm0', members, events: [], now: 0 }, columns, rows)).split('\r\n');
};

test('a terminal whose size was never set counts as one of 80 columns and 24 rows', () => {
  expect(screenSize({ columns: 0, rows: 0 })).toEqual({ columns: 80, rows: 24 });
  expect(screenSize({})).toEqual({ columns: 80, rows: 24 });
  expect(screenSize({ columns: 120, rows: 50 })).toEqual({ columns: 120, rows: 50 });
});

test('top draws a terminal of any size, however small', () => {
  for (const columns of [1, 2, 3, 80]) {
    const lines = draw(5, columns, 3);
    expect(lines).toHaveLength(3);
    expect(lines.filter((line) => line.length > columns)).toEqual([]);
  }
});

test('top counts one member as one', () => {
  expect(draw(1, 80, 24)[0]).toContain('m0 sees 1 member ');
  expect(draw(2000, 80, 24)[0]).toContain('m0 sees 2,000 members ');
});
