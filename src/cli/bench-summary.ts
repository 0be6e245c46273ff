import type { CaseResult } from '../lab/bench/harness.ts';
import { median } from '../lab/bench/quantile.ts';
import { KILLED_SHARE, type LoadRound } from '../lab/loadtest/compare.ts';
import { alignedRows } from './output/table.ts';
import { many } from './output/terminal.ts';

/** The time of TypeScript divided by that of the addon, over several cases or rounds. */
export interface Speedup {
  readonly name: string;
  readonly median: number;
  readonly low: number;
  readonly high: number;
  /** What the ratios were taken from. */
  readonly basis: string;
}

export const MEANING = 'Speedup is the time of TypeScript divided by that of the addon: at 1 they are equally fast.';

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
    const ms = (values: number[]): string => `${Math.round(median(values)).toLocaleString('en-US')} ms`;
    const ratios = native.map((value, i) => (js[i] as number) / value);
    return speedupOf(
      `${many(nodes, 'node')}, ${what}`,
      ratios,
      `${many(ratios.length, 'round')}: TypeScript ${ms(js)}, addon ${ms(native)}`,
    );
  };
  return [
    ...kernels,
    ...load('quiet: CPU per second', 'idleCpuMs'),
    ...load(`${100 * KILLED_SHARE} % fail: CPU`, 'failureCpuMs'),
    ...load(`${100 * KILLED_SHARE} % fail: detection, p99`, 'detectionMs'),
  ];
}

export function cellsOf({ name, median, low, high, basis }: Speedup): string[] {
  return [name, `${median.toFixed(1)}x`, `${low.toFixed(1)} to ${high.toFixed(1)}`, basis];
}

export function summaryText(summary: readonly Speedup[]): string {
  return `${alignedRows([['', 'speedup', 'range', 'median of'], ...summary.map(cellsOf)])}\n${MEANING}\n`;
}
