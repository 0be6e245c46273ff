// A test that sweeps over seeds, sizes or counts has a short form for `make test` and a full form for
// `make rig NAME=sweeps`. Both make the same assertions.

/** The options of each test that depends on `sweep()`. `make rig NAME=sweeps` runs only tests with this tag. */
export const SWEEP = { tags: ['sweep'] };

export function sweep<T>(short: T, full: T): T {
  return process.env['HEARSAY_SWEEPS'] === '1' ? full : short;
}

/** The seeds from 1 to `count`. */
export function seedsTo(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i + 1);
}
