// What ten times as many members, instances and keys cost a program.
import { execFileSync } from 'node:child_process';
import { median } from '../statistics.ts';
import { buildProgram, lookupUs, round, show } from './measure.ts';

interface Content {
  readonly name: string;
  /** The smaller size. */
  readonly count: number;
  /** What is measured, and the growth that the job itself has. */
  readonly rows: readonly (readonly [what: string, growth: string])[];
  /** One cost for each row, µs. */
  measure(count: number): Promise<number[]>;
}

function grown(kind: string): Content['measure'] {
  const program = buildProgram('growing');
  const options = { encoding: 'utf8', timeout: 300_000, stdio: 'pipe' } as const;
  return async (count) => JSON.parse(execFileSync(process.execPath, [program, kind, String(count)], options));
}

function contents(): Content[] {
  const member = [process.execPath, buildProgram('member')];
  return [
    {
      name: 'members',
      count: 1000,
      rows: [
        ['join, CPU', 'n'],
        ['an update, CPU', '1'],
        ['`member(name)` after a change', '1'],
      ],
      measure: async (count) => {
        const { joinCpuMs, updateUs } = await round(member, count);
        return [1000 * joinCpuMs, updateUs, await lookupUs(member, count)];
      },
    },
    {
      name: 'instances',
      count: 1000,
      rows: [
        ['a new member lists all, CPU', 'n'],
        ['`instances()` after a change', 'n'],
        ['`pick()`', 'log n'],
      ],
      measure: grown('instances'),
    },
    {
      name: 'keys',
      count: 10_000,
      rows: [
        ['a new member gets all, CPU', 'n'],
        ['an exchange repairs one, CPU', 'log n'],
        ['`set()`', 'log n'],
      ],
      measure: grown('keys'),
    },
  ];
}

/** Returns the medians as Markdown. */
export async function measureGrowth(rounds: number): Promise<string> {
  const lines = ['| n | | cost at n | factor at 10 n | the job grows as |', '|---|---|---:|---:|---|'];
  const time = (us: number): string => (us < 1000 ? show(us, 'µs') : show(us / 1000, 'ms'));
  for (const { name, count, rows, measure } of contents()) {
    const [few, many]: [number[][], number[][]] = [[], []];
    for (let i = 0; i < rounds; i++) {
      few.push(await measure(count));
      many.push(await measure(10 * count));
    }
    rows.forEach(([what, growth], i) => {
      const [a, b] = [few, many].map((all) => median(all.map((costs) => costs[i] as number))) as [number, number];
      const size = i === 0 ? `${count.toLocaleString('en')} ${name}` : '';
      lines.push(`| ${size} | ${what} | ${time(a)} | ${show(b / a, 'x')} | ${growth} |`);
    });
  }
  return lines.join('\n');
}
