// The README's figures, copied from the generated tables of the manual. markers.mjs runs this script after each write
// to those, so one command updates both.
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { FIGURE_PAGES, writeBetween } from './markers.mjs';

export function readFigures(): string {
  return FIGURE_PAGES.map((path) => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8')).join('');
}

/** The README's table as lines of Markdown. Throws when `page` lacks a figure. */
export function headlineFigures(page: string): string[] {
  const find = (section: string, pattern: RegExp): string[] => {
    const text = page.split(`<!-- ${section}:start -->`)[1]?.split(`<!-- ${section}:end -->`)[0];
    const match = text?.match(pattern);
    if (!match) throw new Error(`expected ${pattern} in the section ${section} of the manual`);
    return match.slice(1);
  };
  /** The cells that follow a row's label. Of "median / worst" only the median is kept. */
  const cells = (section: string, label: string): string[] => {
    const escaped = label.replace(/[()]/g, '\\$&');
    const [row = ''] = find(section, new RegExp(`^\\| ${escaped} \\| (.*) \\|$`, 'm'));
    return row.split(' | ').map((cell) => cell.replace(/ \/ .*/, ''));
  };
  const ms = (cell = ''): string => cell.replace(/^[\d,.]+/, '$& ms').replace(/\(overloaded.*/, '(overloaded)');
  const memberlist = (cell = ''): string => `memberlist: ${cell}`;
  const silent = (killed: string): string[] => {
    const [ours, , theirs] = cells('detection', killed);
    return [
      `time to detect ${killed} members failing, p99`,
      ms(ours),
      theirs === 'not run' ? '' : memberlist(ms(theirs)),
    ];
  };
  const idle = (label: string): string => ms(cells('idle', label)[0]);
  /** The rate of a cell such as "45,800/s, 40.8 µs". */
  const rate = (cell = ''): string => cell.replace(/, .*/, '');
  const pubsub = (label: string, load: string): string[] => {
    const [ours = '', redis = '', nats = ''] = cells('pubsub', `12 processes, ${load}`).map(rate);
    const isRedisFaster = Number(redis.replace(/[^\d.]/g, '')) > Number(nats.replace(/[^\d.]/g, ''));
    return [`pub/sub from one of 12 processes, ${label}`, ours, isRedisFaster ? `Redis: ${redis}` : `NATS: ${nats}`];
  };
  const calls = (label: string): string => rate(cells('calls', label)[0]);
  const forming = (members: string): string[] => {
    const [ours, theirs] = find('forming', new RegExp(`^\\| ${members} \\| [^|]* \\| (.*?) / (.*?) \\|`, 'm'));
    return [`time until ${members} members that start at once know each other`, `${ours} s`, memberlist(`${theirs} s`)];
  };
  const [founding] = cells('founding-sockets', 'from the first start until all list all: time / CPU');
  /** The lowest and the highest speedup of these kernels. */
  const speedups = (...kernels: string[]): string => {
    const all = kernels.flatMap((kernel) => cells('kernels', kernel).map(Number.parseFloat));
    return `${Math.min(...all)} to ${Math.max(...all)} times as fast`;
  };
  const rows = [
    [
      'time to detect 1 of 5 processes failing, median',
      ms(cells('failures', 'a silent failure (`SIGSTOP`)')[0]),
      memberlist(ms(cells('detection', '1 of 5')[2])),
    ],
    silent('1 of 1,000'),
    silent('1 of 10,000'),
    forming('1,000'),
    ['the same in three zones, until all list the service instance of each', `${founding} s`, ''],
    ['digests and deltas in C++', speedups('digest', 'delta'), 'the same in TypeScript'],
    ['idle CPU time per second, membership only', idle('hearsay'), memberlist(idle('memberlist'))],
    pubsub('100 B to all', '100 B'),
    pubsub('16 kB to all', '16,000 B'),
    [
      'calls of an actor in another process, 64 in flight',
      calls('an actor in memory, encrypted'),
      `HTTP with undici: ${calls('undici to `node:http`, keep-alive, not encrypted')}`,
    ],
  ];
  return [
    '| on two cores | hearsay | compared with |',
    '|---|--:|---|',
    ...rows.map((row) => `| ${row.join(' | ')} |`),
  ];
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  writeBetween('README.md', 'figures', headlineFigures(readFigures()));
