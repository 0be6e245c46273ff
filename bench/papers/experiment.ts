/** Full: for the figures of docs/internals/papers.md. Small: for the test suite, about a second each. */
export type Scale = 'full' | 'small';

/** One published number and ours. */
export interface Row {
  readonly what: string;
  readonly published: string;
  readonly measured: string;
  readonly tolerance: string;
  readonly isPass: boolean;
  /** What is different here, and why this explains a missed number. */
  readonly note?: string;
}

export interface Report {
  readonly rows: readonly Row[];
  /** Data for the diagrams. It is written to docs/data/<name>.json. */
  readonly data: unknown;
  /** Further Markdown text below the table. */
  readonly lines?: readonly string[];
}

/** A paper, or one of its experiments: independent jobs, and a function that combines their results. */
export interface Experiment<Job, Result> {
  readonly name: string;
  readonly title: string;
  /** Authors, year, and the place in the paper. */
  readonly source: string;
  /** What was run: how much of the paper's setting, and with which kind of model. */
  readonly method: string;
  jobs(scale: Scale): readonly Job[];
  /** Runs in its own thread, so input and output must be JSON. The same job always has the same result. */
  work(job: Job): Result;
  report(results: readonly Result[], scale: Scale): Report;
}

/** An experiment whose types of jobs and results are unknown. */
export type AnyExperiment = Experiment<never, unknown>;

/** Runs all jobs in this thread, one after the other. */
export function runHere<Job, Result>(experiment: Experiment<Job, Result>, scale: Scale): Report {
  return experiment.report(
    experiment.jobs(scale).map((job) => experiment.work(job)),
    scale,
  );
}

interface About {
  readonly unit?: string;
  readonly note?: string;
}

/** Passes when the two numbers differ by at most `share` of the published one. */
export function near(what: string, measured: number, published: number, share: number, about: About = {}): Row {
  return row(
    what,
    published,
    measured,
    `±${percent(share)}`,
    Math.abs(measured - published) <= share * Math.abs(published),
    about,
  );
}

/** Passes when the two numbers differ by at most `by`, in their unit. */
export function around(what: string, measured: number, published: number, by: number, about: About = {}): Row {
  return row(what, published, measured, `±${show(by)}`, Math.abs(measured - published) <= by, about);
}

/** Passes when the measured number is at most `limit`. */
export function atMost(what: string, measured: number, published: number, limit: number, about: About = {}): Row {
  return row(what, published, measured, `≤ ${show(limit)}`, measured <= limit, about);
}

function row(
  what: string,
  published: number,
  measured: number,
  tolerance: string,
  isPass: boolean,
  { unit = '', note }: About,
): Row {
  const suffix = unit === '' ? '' : ` ${unit}`;
  return {
    what,
    published: show(published) + suffix,
    measured: show(measured) + suffix,
    tolerance,
    isPass,
    ...(note === undefined ? {} : { note }),
  };
}

/** A number with four significant digits. */
export function show(value: number): string {
  if (value === Number.POSITIVE_INFINITY) return 'never';
  if (value === 0 || !Number.isFinite(value)) return String(value);
  const size = Math.abs(value);
  if (size < 1e-3) return value.toExponential(1);
  if (size >= 1e4) return Math.round(value).toLocaleString('en-US');
  return String(Number(value.toPrecision(size < 1 ? 3 : 4)));
}

export function percent(share: number): string {
  return `${show(100 * share)} %`;
}

export function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}
