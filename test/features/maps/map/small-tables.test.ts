import { expect, it } from 'vitest';
import { RecordTable } from '../../../../src/features/maps/store/record-table.ts';

const entry = (i, bytes = 1) => {
  const [key, value] = [Buffer.from(`k${i}`), new Uint8Array(bytes).fill(i)];
  return { key, writer: 'w', sequence: i + 1, timeMs: i, counter: 0, kind: 0, value };
};

it('a table with one record takes less than 10 kB of buffers', () => {
  const before = process.memoryUsage().arrayBuffers;
  const tables = Array.from({ length: 100 }, () => new RecordTable(new Uint32Array(4)));
  for (const table of tables) table.put(entry(0));
  expect((process.memoryUsage().arrayBuffers - before) / tables.length).toBeLessThan(10_000);
  expect(new RecordTable(new Uint32Array(4)).size).toBe(0);
});

it('a table keeps its records while its first pages grow', () => {
  const table = new RecordTable(new Uint32Array(4));
  const entries = Array.from({ length: 1100 }, (_, i) => entry(i, i === 1 ? 5000 : 3));
  for (const one of entries) table.put(one);
  const read = ({ key }) => table.read(table.find(key));
  expect(entries.map(read).map(({ timeMs, value }) => [timeMs, value.length, value.at(-1)])).toEqual(
    entries.map(({ timeMs, value }) => [timeMs, value.length, value.at(-1)]),
  );
});
