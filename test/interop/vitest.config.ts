import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';

// The interoperability suites need programs that `make interop` prepares, so they are not part of the
// ordinary run.
export default defineConfig({
  root: fileURLToPath(new URL('../..', import.meta.url)),
  test: {
    include: ['test/interop/**/*.test.ts'],
    // Failure detection depends on time. So only one suite runs at a time, and none disturbs another.
    fileParallelism: false,
    pool: 'forks',
    testTimeout: 45_000,
    // This only ends a hook that hangs. At a low priority on a busy machine, cleaning up can be 40 times slower.
    hookTimeout: 300_000,
    server: { deps: { external: [/\/dist\//] } },
  },
});
