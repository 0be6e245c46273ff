// The charts at the top of docs/performance.md, drawn from that page's tables. Run by `make diagrams`.
import { readFileSync, writeFileSync } from 'node:fs';
import { parse, View } from 'vega';
import { compile } from 'vega-lite';

interface Bar {
  readonly row: string;
  readonly series: string;
  readonly value: number;
}

const DOCS = new URL('../../docs/', import.meta.url);
const page = readFileSync(new URL('performance.md', DOCS), 'utf8');

/** The label of each row of a generated table, and the first number in each of its cells. */
function rowsOf(section: string): [string, ...number[]][] {
  const text = page.split(`<!-- ${section}:`)[1] ?? '';
  return Array.from(text.matchAll(/^\| (\d.*?) \| (.*) \|$/gm), ([, label = '', cells = '']) => [
    label,
    ...cells.split(' | ').map((cell) => Number.parseFloat(cell.replaceAll(',', ''))),
  ]);
}

async function draw(name: string, title: string, axis: string, values: Bar[]): Promise<void> {
  const { spec } = compile({
    background: 'white',
    padding: 16,
    width: 520,
    height: { step: 14 },
    title: { text: title, anchor: 'start' },
    data: { values: values.filter(({ value }) => Number.isFinite(value)) },
    encoding: {
      y: { field: 'row', title: null, sort: null },
      yOffset: { field: 'series', sort: null },
      x: { field: 'value', type: 'quantitative', title: axis },
      color: { field: 'series', title: null, sort: null, scale: { range: ['#0b5cad', '#b3431b'] } },
    },
    layer: [
      { mark: 'bar' },
      { mark: { type: 'text', align: 'left', dx: 4 }, encoding: { text: { field: 'value', format: '.2f' } } },
    ],
  });
  writeFileSync(
    new URL(`diagrams/${name}.svg`, DOCS),
    `${await new View(parse(spec), { renderer: 'none' }).toSVG()}\n`,
  );
}

await draw(
  'pubsub',
  'publish() beside the faster of Redis and NATS',
  'messages per second, as a ratio; above 1, hearsay is faster',
  rowsOf('pubsub').flatMap(([label, ours = 0, redis = 0, nats = 0]) => {
    const [series = '', row = ''] = label.split(', ');
    return row === 'steady' ? [] : { row, series, value: ours / Math.max(redis, nats) };
  }),
);
await draw(
  'silent-failure',
  'A silent failure; memberlist is overloaded at 1,000 members, and not run at 10,000',
  'seconds until the other members know, p99',
  rowsOf('detection')
    .filter(([row]) => row.startsWith('1 of'))
    .flatMap(([row, ours = 0, , theirs = 0]) => [
      { row, series: 'hearsay', value: ours / 1000 },
      { row, series: 'memberlist', value: theirs / 1000 },
    ]),
);
