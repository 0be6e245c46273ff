/** The quantile by nearest rank; NaN when there are no values. */
export function quantile(values: readonly number[], share: number): number {
  const sorted = Float64Array.from(values).sort();
  return sorted[Math.min(sorted.length - 1, Math.max(0, Math.ceil(share * sorted.length) - 1))] ?? Number.NaN;
}

/** Of an even number of values, the mean of the middle two. */
export function median(values: readonly number[]): number {
  const sorted = Float64Array.from(values).sort();
  const at = (index: number): number => sorted[index] ?? Number.NaN;
  return (at((sorted.length - 1) >> 1) + at(sorted.length >> 1)) / 2;
}

/**
 * The times of the round whose ratio is the median, by nearest rank. Reports show these beside that ratio, because the
 * two backends' own medians may come from rounds with different loads, and then have another quotient.
 */
export function medianRoundOf(native: readonly number[], js: readonly number[]): { native: number; js: number } {
  const ratios = native.map((value, i) => (js[i] as number) / value);
  const round = ratios.indexOf(quantile(ratios, 0.5));
  return { native: native[round] ?? Number.NaN, js: js[round] ?? Number.NaN };
}
