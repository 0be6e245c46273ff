import { methodLine, writeBetween } from '../../scripts/markers.mjs';

/** Puts tables into docs/performance.md, by the names of their markers. Empty ones were not measured. */
export function writeFigures(tables: Readonly<Record<string, string>>, command: string): void {
  for (const [name, table] of Object.entries(tables)) {
    const method = `${name === 'idle' || name === 'failures' ? '' : 'Medians of alternating rounds. '}${methodLine(command)}`;
    if (table !== '') writeBetween('docs/performance.md', name, [table, '', method]);
  }
}
