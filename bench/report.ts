import { availableParallelism, cpus, loadavg } from 'node:os';
import { commit } from '../scripts/docs/markers.mjs';
import { nanos, showRatio } from '../src/lab/bench/format.ts';
import type { CaseResult, Timing } from '../src/lab/bench/harness.ts';

/** Where and when a table was measured. Without this a number means nothing. */
export interface Environment {
  readonly cpu: string;
  readonly cores: number;
  /**
   * Load average of the last minute at the start. If it is above `cores`, other programs used the machine
   * too.
   */
  readonly load: number;
  readonly platform: string;
  readonly node: string;
  readonly commit: string;
  readonly date: string;
  readonly command: string;
}

export function environment(command: string): Environment {
  return {
    cpu: cpus()[0]?.model ?? 'unknown',
    cores: availableParallelism(),
    load: Number((loadavg()[0] as number).toFixed(1)),
    platform: `${process.platform}-${process.arch}`,
    node: process.version,
    commit: commit(),
    date: new Date().toISOString().slice(0, 10),
    command,
  };
}

/** The results as Markdown, one table per suite. */
export function report(results: readonly CaseResult[]): string {
  const lines: string[] = [];
  for (const suite of new Set(results.map((result) => result.suite))) {
    lines.push(`| ${suite}, ns: median / p99 | native | TypeScript | TypeScript / native |`, '|---|---:|---:|---:|');
    lines.push(...results.filter((result) => result.suite === suite).map(row), '');
  }
  return lines.join('\n');
}

/** One row per suite, with its cases of the lowest and the highest ratio. */
export function summary(results: readonly CaseResult[]): string {
  const ratioOf = ({ ratio }: CaseResult): number => ratio?.median ?? Number.NaN;
  const cell = (result: CaseResult): string =>
    `${showRatio(result)}: ${result.name}, ${nanos(result.timings.native?.medianNs ?? Number.NaN)} ns`;
  const rows = [...new Set(results.map(({ suite }) => suite))].map((suite) => {
    const sorted = results.filter((result) => result.suite === suite).sort((a, b) => ratioOf(a) - ratioOf(b));
    return `| ${suite} | ${cell(sorted[0] as CaseResult)} | ${cell(sorted.at(-1) as CaseResult)} |`;
  });
  return ['| kernel | lowest speedup, its case and native time | highest |', '|---|---|---|', ...rows].join('\n');
}

/** The method in two lines. `peers` are the versions of the other programs. */
export function setting(where: Environment, peers: readonly string[]): string[] {
  const peer = peers.map((version) => `, ${version}`).join('');
  return [
    `${where.cpu}, ${where.cores} cores (load ${where.load} at the start), ${where.platform}, Node ${where.node}${peer}, commit ${where.commit}, ${where.date}.`,
    `Command: \`${where.command}\`. Medians of interleaved rounds, every contender on the same bytes; the results are compared before they are timed.`,
  ];
}

function row(result: CaseResult): string {
  const { native, js } = result.timings;
  return `| ${result.name} | ${show(native)} | ${show(js)} | ${showRatio(result)} |`;
}

function show(timing: Timing | undefined): string {
  return timing ? `${nanos(timing.medianNs)} / ${nanos(timing.p99Ns)}` : 'not built';
}
