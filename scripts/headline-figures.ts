// The README's figures, copied from the generated tables of docs/performance.md. markers.mjs runs this script
// after each write to that page, so one command updates both.
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { writeBetween } from './markers.mjs';

/** The README's table as lines of Markdown. Throws when `page` lacks a figure. */
export function headlineFigures(page: string): string[] {
  const find = (section: string, pattern: RegExp): string[] => {
    const text = page.split(`<!-- ${section}:start -->`)[1]?.split(`<!-- ${section}:end -->`)[0];
    const match = text?.match(pattern);
    if (!match) throw new Error(`expected ${pattern} in the section ${section} of docs/performance.md`);
    return match.slice(1);
  };
  /** The cells that follow a row's label. Of "median / worst" only the median is kept. */
  const cells = (section: string, label: string): string[] => {
    const escaped = label.replace(/[()]/g, '\\$&');
    const [row = ''] = find(section, new RegExp(`^\\| ${escaped} \\| (.*) \\|$`, 'm'));
    return row.split(' | ').map((cell) => cell.replace(/ \/ .*/, ''));
  };
  const ms = (cell = ''): string => cell.replace(/^[\d,.]+/, '$& ms').replace(/\(overloaded.*/, '(overloaded)');
  const silent = (killed: string): string[] => {
    const [hearsay, , memberlist] = cells('detection', killed);
    return [`silent failure of ${killed} load test nodes, p99`, ms(hearsay), ms(memberlist)];
  };
  const idle = (label: string): string => ms(cells('idle', label)[0]);
  const traffic = find('detection', /([\d,]+) bytes of UDP payload.* ([\d,]+) bytes/).map((bytes) => `${bytes} B`);
  const [calls = ''] = cells('calls', 'an actor in memory, encrypted');
  const rows = [
    ['crash of 1 of 5 processes, until all know', ms(cells('failures', 'a crash (`SIGKILL`)')[0]), 'as if silent'],
    ...['1 of 5', '1 of 1,000', '1 of 10,000', '100 of 10,000'].map(silent),
    ['idle CPU time per second, membership only', idle('hearsay'), idle('memberlist')],
    [
      'idle CPU time per second, with a registry, shards and a quorum',
      idle('with a registry, shards and a quorum'),
      'n/a',
    ],
    ['idle traffic per second, 1 of 100 load test nodes', ...traffic],
    ['memory for a list of 10,000 members', ...cells('program', 'memory for these members').slice(0, 2)],
    ['calls of an actor in another process, 64 in flight', calls.replace(/, .*/, ''), 'n/a'],
  ];
  return ['| on two cores | hearsay | memberlist |', '|---|--:|--:|', ...rows.map((row) => `| ${row.join(' | ')} |`)];
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const page = readFileSync(new URL('../docs/performance.md', import.meta.url), 'utf8');
  writeBetween('README.md', 'figures', headlineFigures(page));
}
