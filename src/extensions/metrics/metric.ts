import { LATENCY_BOUNDS_MS, type Latency } from '../../core/util/latency.ts';

/**
 * Either a single value, or a label's name with one value for each label value. For example: `['status', { alive: 3,
 * dead: 1 }]`.
 */
type Values = number | readonly [label: string, values: Readonly<Record<string, number>>];

/** One metric, as Prometheus sees it: a name with one value for each set of labels. */
export interface Metric {
  readonly name: string;
  readonly type: 'counter' | 'gauge' | 'histogram' | 'summary';
  readonly help: string;
  readonly samples: readonly Sample[];
}

export interface Sample {
  /** A suffix for the metric's name, which distinguishes the series of a histogram or summary. */
  readonly suffix?: '_bucket' | '_sum' | '_count';
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** Content type of what metricsToText() gives. */
export const TEXT_TYPE = 'text/plain; version=0.0.4; charset=utf-8';

/** Writes metrics in Prometheus' text format, version 0.0.4. */
export function metricsToText(metrics: readonly Metric[]): string {
  return metrics
    .map(({ name, type, help, samples }) => {
      const lines = samples.map(({ suffix = '', labels, value }) => `${name}${suffix}${labelText(labels)} ${value}\n`);
      return `# HELP ${name} ${help.replaceAll('\\', '\\\\').replaceAll('\n', '\\n')}\n# TYPE ${name} ${type}\n${lines.join('')}`;
    })
    .join('');
}

function labelText(labels: Sample['labels']): string {
  const pairs = Object.entries(labels).map(([name, value]) => `${name}="${escaped(value)}"`);
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`;
}

function escaped(value: string): string {
  return value.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n');
}

export function gauge(name: string, help: string, values: Values): Metric {
  return { name, type: 'gauge', help, samples: samplesOf(values) };
}

/** Only ever grows. Its name ends with `_total`. */
export function counter(name: string, help: string, values: Values): Metric {
  return { name, type: 'counter', help, samples: samplesOf(values) };
}

/** Builds a histogram. `counts` has one more entry than `bounds`, for the values above the last bound. */
export function histogram(
  name: string,
  help: string,
  bounds: readonly number[],
  counts: readonly number[],
  sum: number,
): Metric {
  let count = 0;
  const buckets = counts.map((own, i): Sample => {
    count += own;
    return { suffix: '_bucket', labels: { le: String(bounds[i] ?? '+Inf') }, value: count };
  });
  return {
    name,
    type: 'histogram',
    help,
    samples: [...buckets, { suffix: '_sum', labels: {}, value: sum }, { suffix: '_count', labels: {}, value: count }],
  };
}

/** One histogram in seconds for each value of `label`. */
export function latencies(name: string, help: string, label: string, byValue: Iterable<[string, Latency]>): Metric {
  const bounds = LATENCY_BOUNDS_MS.map((ms) => ms / 1000);
  const samples = [...byValue].flatMap(([value, { counts, sumMs }]) =>
    histogram(name, help, bounds, counts, sumMs / 1000).samples.map((sample) => ({
      ...sample,
      labels: { [label]: value, ...sample.labels },
    })),
  );
  return { name, type: 'histogram', help, samples };
}

function samplesOf(values: Values): readonly Sample[] {
  if (typeof values === 'number') return [{ labels: {}, value: values }];
  const [label, byValue] = values;
  return Object.entries(byValue).map(([text, value]) => ({ labels: { [label]: text }, value }));
}

/** A counter's series must exist before its first event, or increase() misses that event. */
export function zerosFor(labels: readonly string[]): Record<string, number> {
  return Object.fromEntries(labels.map((label) => [label, 0]));
}
