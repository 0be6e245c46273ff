// Writes a long table in two parts: what users compare into docs/performance.md, and the details into
// docs/internals/figures.md, between the markers `NAME-details`. Both keep the heading and the note on the method.
import { writeBetween } from '../scripts/docs/markers.mjs';

/** `isDetail` gets the first cell of each row. */
export function writeByRows(name: string, table: readonly string[], isDetail: (title: string) => boolean): void {
  const lines = table.join('\n').split('\n');
  const part = (details: boolean): string[] =>
    lines.filter((line, i) => i < 2 || !line.startsWith('|') || isDetail(cellsOf(line)[0]?.trim() ?? '') === details);
  write(name, part(false), part(true));
}

/** `main` and `details` are indexes of columns. The first column, which has the titles, is in both parts. */
export function writeByColumns(
  name: string,
  lines: readonly string[],
  main: readonly number[],
  details: readonly number[],
): void {
  const part = (columns: readonly number[]): string[] =>
    lines.map((line) => (line.startsWith('|') ? `|${[0, ...columns].map((i) => cellsOf(line)[i]).join('|')}|` : line));
  write(name, part(main), part(details));
}

function cellsOf(row: string): string[] {
  return row.split('|').slice(1, -1);
}

function write(name: string, main: string[], details: string[]): void {
  writeBetween('docs/internals/figures.md', `${name}-details`, details);
  writeBetween('docs/performance.md', name, main);
}
