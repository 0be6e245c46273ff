import { pageOf } from '../../scripts/docs/figure-pages.ts';
import { methodLine, writeBetween } from '../../scripts/docs/markers.mjs';

/** Puts tables into the docs, by the names of their markers. Empty ones were not measured. */
export function writeFigures(tables: Readonly<Record<string, string>>, command: string): void {
  for (const [name, table] of Object.entries(tables)) {
    const method = `${name === 'idle' || name === 'failures' ? '' : 'Medians of alternating rounds. '}${methodLine(command)}`;
    if (table !== '') writeBetween(pageOf(name), name, [table, '', method]);
  }
}
