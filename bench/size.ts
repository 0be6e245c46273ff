/** With BENCH_SMOKE=1 a benchmark runs at a tiny size. CI does that to show that it works. */
export function sized<T>(full: T, tiny: T): T {
  return process.env['BENCH_SMOKE'] === '1' ? tiny : full;
}
