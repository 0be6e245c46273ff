import type { CaseResult } from './harness.ts';

/** A time with at least three digits, so that the quotient of two is right. */
export function nanos(value: number): string {
  return value.toLocaleString('en-US', value < 100 ? { maximumSignificantDigits: 3 } : { maximumFractionDigits: 0 });
}

/** Formats the speed ratio. If its confidence interval contains 1, the text says "no difference" instead. */
export function showRatio({ ratio }: CaseResult): string {
  if (!ratio) return '';
  if (ratio.low < 1 && ratio.high > 1) return `no difference (${ratio.low.toFixed(2)} to ${ratio.high.toFixed(2)})`;
  return `${ratio.median.toFixed(1)} (${ratio.low.toFixed(1)} to ${ratio.high.toFixed(1)})`;
}
