import { expect, test } from 'vitest';
import { headlineFigures } from '../../scripts/headline-figures.ts';
import { readText } from '../helpers/files.ts';

const page = readText('docs/performance.md');

test("the README's figures are those of docs/performance.md", () => {
  const table = /<!-- figures:start -->(.*)<!-- figures:end -->/s.exec(readText('README.md'))?.[1];
  expect(table?.trim().split('\n')).toEqual(headlineFigures(page));
});

test('a new measurement changes the headline figure, and a missing row is an error', () => {
  const row = /^\| 1 of 1,000 \|.*/m;
  const measured = page.replace(row, '| 1 of 1,000 | 1,111 / 2,222 | 333 | 4,444 | 0 | 1 GiB |');
  expect(headlineFigures(measured)).toContain(
    '| silent failure of 1 of 1,000 load test nodes, p99 | 1,111 ms | memberlist: 4,444 ms |',
  );
  expect(() => headlineFigures(page.replace(row, ''))).toThrow('1 of 1,000');
});

test('the headline figures of pub/sub are the rate and the round trip, beside those of Redis', () => {
  const row = '| 3 processes, 100 B | 11,000/s, 2.5 µs; 13,260 µs | 4,000/s, 5 µs; 600 µs | 7/s, 8 µs; 9 µs |';
  expect(headlineFigures(page.replace(/^\| 3 processes, 100 B \|.*/m, row))).toEqual(
    expect.arrayContaining([
      '| pub/sub among 3 processes, messages of 100 B in bursts | 11,000/s | Redis: 4,000/s |',
      '| pub/sub among 3 processes, round trip of a single message | 13.3 ms | Redis: 0.6 ms |',
    ]),
  );
});
