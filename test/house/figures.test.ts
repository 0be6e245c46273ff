import { expect, test } from 'vitest';
import { headlineFigures, readFigures } from '../../scripts/docs/headline-figures.ts';
import { methodLine, withoutKnownMachine } from '../../scripts/docs/markers.mjs';
import { readText } from '../helpers/files.ts';

const page = readFigures();

test("the README's figures are those of the manual", () => {
  const table = /<!-- figures:start -->(.*)<!-- figures:end -->/s.exec(readText('README.md'))?.[1];
  expect(table?.trim().split('\n')).toEqual(headlineFigures(page));
});

test('a new measurement changes the headline figure, and a missing row is an error', () => {
  const row = /^\| 1 of 1,000 \|.*/m;
  const measured = page.replace(row, '| 1 of 1,000 | 1,111 / 2,222 | 333 | 4,444 | 0 | 1 GiB |');
  expect(headlineFigures(measured)).toContain(
    '| time to detect 1 of 1,000 members failing, p99 | 1,111 ms | memberlist: 4,444 ms |',
  );
  expect(() => headlineFigures(page.replace(row, ''))).toThrow('1 of 1,000');
});

test.each([
  ['4,000/s, 5 µs | 700/s, 8 µs', 'Redis: 4,000/s'],
  ['900/s, 5 µs | 7,000/s, 8 µs', 'NATS: 7,000/s'],
])('the headline figure of pub/sub stands beside the faster broker (%s)', (brokers, faster) => {
  const row = `| 12 processes, 100 B | 11,000/s, 2.5 µs | ${brokers} |`;
  expect(headlineFigures(page.replace(/^\| 12 processes, 100 B \|.*/m, row))).toContain(
    `| pub/sub from one of 12 processes, 100 B to all | 11,000/s | ${faster} |`,
  );
});

test('a table names its machine only if the page names another', () => {
  const line = methodLine('make bench NAME=calls');
  const [machine] = line.split('. Load ');
  expect(withoutKnownMachine(`Measured on ${machine}.\n<!-- a:start -->`, line)).toMatch(
    /^Load .* `make bench NAME=calls`\.$/,
  );
  expect(withoutKnownMachine(`Measured on a phone.\n<!-- a:start -->${line}`, line)).toBe(line);
});
