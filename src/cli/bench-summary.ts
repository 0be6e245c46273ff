import { nanos } from '../lab/bench/format.ts';
import type { CaseResult } from '../lab/bench/harness.ts';
import { median, medianRoundOf } from '../lab/bench/quantile.ts';
import { KILLED_SHARE, type LoadRound } from '../lab/loadtest/compare.ts';
import { page, settingsSection } from '../lab/loadtest/page.ts';
import { escapeHtml } from '../lab/loadtest/plot.ts';
import { alignedRows } from './output/output.ts';
import { many } from './output/terminal.ts';
import type { Provenance } from './provenance.ts';

/** The time of TypeScript divided by that of the addon, over several cases or rounds. */
interface Speedup {
  readonly name: string;
  readonly median: number;
  readonly low: number;
  readonly high: number;
  /** What the ratios were taken from. */
  readonly basis: string;
}

/** A run whose backends differ ends with an error instead of a report. */
export const PROOF = 'Passed: both backends produced the same bytes in every case.';
const MEANING = 'Speedup is the time of TypeScript divided by that of the addon: at 1 they are equally fast.';

function speedupOf(name: string, ratios: number[], basis: string): Speedup[] {
  if (ratios.length === 0) return [];
  return [{ name, median: median(ratios), low: Math.min(...ratios), high: Math.max(...ratios), basis }];
}

/** One row for each suite of kernels, and one for each figure of the load test. */
export function summarize(results: readonly CaseResult[], rounds: readonly LoadRound[], nodes: number): Speedup[] {
  const kernels = [...new Set(results.map(({ suite }) => suite))].flatMap((name) => {
    const ratios = results.flatMap(({ suite, ratio }) => (suite === name && ratio ? ratio.median : []));
    return speedupOf(name, ratios, many(ratios.length, 'case'));
  });
  const load = (what: string, figure: 'idleCpuMs' | 'failureCpuMs' | 'detectionMs'): Speedup[] => {
    const of = (name: string): number[] => rounds.flatMap((one) => (one.backend === name ? one[figure] : []));
    const [native, js] = [of('native'), of('js')];
    const round = medianRoundOf(native, js);
    const ratios = native.map((value, i) => (js[i] as number) / value);
    return speedupOf(
      `${many(nodes, 'node')}, ${what}`,
      ratios,
      `${many(ratios.length, 'round')}: TypeScript ${nanos(round.js)} ms, addon ${nanos(round.native)} ms`,
    ).map((row) => ({ ...row, median: round.js / round.native }));
  };
  return [
    ...kernels,
    ...load('quiet: CPU per second', 'idleCpuMs'),
    ...load(`${100 * KILLED_SHARE} % fail: CPU`, 'failureCpuMs'),
    ...load(`${100 * KILLED_SHARE} % fail: detection, p99`, 'detectionMs'),
  ];
}

function cellsOf({ name, median, low, high, basis }: Speedup): string[] {
  return [name, `${median.toFixed(1)}x`, `${low.toFixed(1)} to ${high.toFixed(1)}`, basis];
}

export function summaryText(summary: readonly Speedup[]): string {
  return `${alignedRows([['', 'speedup', 'range', 'median of'], ...summary.map(cellsOf)])}\n${MEANING}\n`;
}

// The report of `hearsay bench` as a page without external parts.

interface BenchReport extends Provenance {
  readonly rounds: number;
  readonly roundMs: number;
  readonly nodes: number;
  readonly results: readonly CaseResult[];
  readonly load: readonly LoadRound[];
  readonly warnings: readonly string[];
}

/** A row is one line on a wide page. On a phone, its name and its basis stand above and below its bar. */
const STYLE = `
.rows { list-style: none; margin: 0; padding: 0; }
.rows li { display: grid; grid-template: "name bar ratio range" auto "basis bar ratio range" auto / 1fr 15rem 3.2rem 6.5rem; gap: 0 .8rem; align-items: center; padding: .35rem 0; border-bottom: 1px solid var(--line); font-variant-numeric: tabular-nums; }
.rows .name { grid-area: name; } .rows svg { grid-area: bar; height: 18px; } .rows strong { grid-area: ratio; text-align: right; }
.rows .range { grid-area: range; text-align: right; } .rows .basis { grid-area: basis; } .rows .note { font-size: 13px; }
@media (max-width: 640px) { .rows li { grid-template: "name name name" auto "bar ratio range" auto "basis basis basis" auto / 1fr 3.2rem 5.5rem; } }`;

export function benchPage(report: BenchReport): string {
  const { results, load, nodes, warnings } = report;
  const suites = [...new Set(results.map(({ suite }) => suite))].map((name) => ({
    name,
    rows: results.filter(({ suite }) => suite === name).flatMap(rowOfCase),
  }));
  const summary = summarize(results, load, nodes).map((row) => ({ ...row, basis: `median of ${row.basis}` }));
  const chart = chartFor([...summary, ...suites.flatMap(({ rows }) => rows)]);
  const kernels = `${report.rounds} rounds of ${report.roundMs} ms per case and backend`;
  const loadTest = `${many(nodes, 'node')}, encrypted, profile fast, ${many(load.length / 2, 'run')} per backend`;
  const body = `<h1>The addon beside TypeScript</h1>
<p class="note">${escapeHtml(report.where)}.</p>
${results.length > 0 ? `<p class="good">${PROOF}</p>` : ''}
${warnings.map((text) => `<p class="bad">Warning: ${escapeHtml(text)}.</p>`).join('')}
<p>${MEANING} Bars begin at 1, on a logarithmic scale, and thin lines show the range.</p>
${chart(summary)}
${suites.length > 0 ? '<h2>Each case</h2>\n<p class="note">Times are per operation, from the round with the median speedup.</p>' : ''}
${suites.map(({ name, rows }) => `<h3>${escapeHtml(name)}</h3>\n${chart(rows)}`).join('\n')}
${settingsSection(report, { kernels: results.length > 0 && kernels, 'load test': load.length > 0 && loadTest })}`;
  return page('hearsay bench', body, STYLE);
}

function rowOfCase({ name, ratio, medianRound: round }: CaseResult): Speedup[] {
  if (!ratio || !round) return [];
  return [{ name, ...ratio, basis: `TypeScript ${nanos(round.js)} ns, addon ${nanos(round.native)} ns` }];
}

/** Returns a function that draws some of these rows. All charts have the same scale. */
function chartFor(all: readonly Speedup[]): (rows: readonly Speedup[]) => string {
  const least = Math.min(0.5, ...all.map(({ low }) => low));
  const most = Math.max(2, ...all.map(({ high }) => high));
  const x = (ratio: number): string => ((180 * Math.log(ratio / least)) / Math.log(most / least)).toFixed(1);
  const line = (row: Speedup): string => {
    const [name, ratio, range, basis] = cellsOf(row).map(escapeHtml);
    const bar = `<path d="M${x(1)} 9H${x(row.median)}" stroke="var(--${row.median < 1 ? 'b' : 'a'})" stroke-width="12"/>`;
    const marks = `<path d="M${x(1)} 0V18M${x(row.low)} 9H${x(row.high)}" stroke="var(--ink)"/>`;
    const picture = `<svg viewBox="0 0 180 18" preserveAspectRatio="none" aria-hidden="true">${bar}${marks}</svg>`;
    return `<li><span class="name">${name}</span>${picture}<strong>${ratio}</strong><span class="range note">${range}</span><span class="basis note">${basis}</span></li>`;
  };
  return (rows) => `<ul class="rows">\n${rows.map(line).join('\n')}</ul>`;
}
