/** The tables that only maintainers need. */
const INTERNAL = ['changes', 'growth', 'maps-in-use', 'maps', 'isolation', 'alarms', 'founding', 'kernels'];

/** The page that has the table with this marker. */
export function pageOf(table: string): string {
  return INTERNAL.includes(table) ? 'docs/internals/figures.md' : 'docs/performance.md';
}
