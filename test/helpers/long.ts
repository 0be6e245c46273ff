// `make test-long` runs the tests with the tag `long`, and `make test` runs all others.

/** The options of a test that takes more than about 250 ms of CPU time. A whole file uses a module tag instead. */
export const LONG = { tags: ['long'] };

/** Both LONG and SWEEP. */
export const LONG_SWEEP = { tags: ['long', 'sweep'] };
