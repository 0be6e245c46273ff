import { availableParallelism } from 'node:os';
import { configDefaults, defineConfig } from 'vitest/config';
import { PURE_FOLDERS } from './scripts/test-folders.ts';

const PURE = `test/{${PURE_FOLDERS.join(',')}}/**/*.test.ts`;
/** Real peers: `make interop`. */
const INTEROP = 'test/interop/**';

export default defineConfig({
  test: {
    // Many tests wait for sockets and processes, so there is one worker more than there are processors.
    maxWorkers: availableParallelism() + 1,
    // Processes: the addon, worker threads and sockets of one file cannot reach another file.
    pool: 'forks',
    // Node loads the sources itself. Vitest's loader makes the engine slower by half.
    execArgv: ['--expose-gc', '--import', new URL('scripts/typescript.mjs', import.meta.url).href],
    experimental: { viteModuleRunner: false, nodeLoader: false },
    setupFiles: ['test/helpers/setup.ts'],
    // These only end tests that hang, so they are long enough for a machine that is busy with other things.
    testTimeout: 120_000,
    hookTimeout: 120_000,
    teardownTimeout: 5_000,
    // A test that passes only at the second try is a bug.
    retry: 0,
    passWithNoTests: false,
    tags: [{ name: 'slow', description: 'Files that take more than a second. `make quick` leaves them out.' }],
    projects: [
      {
        extends: true,
        // How long these really take says only how busy the machine is.
        test: { name: 'pure', include: [PURE], isolate: false, testTimeout: 3_600_000 },
      },
      {
        extends: true,
        test: {
          name: 'system',
          include: ['test/**/*.test.ts', 'examples/**/vitest.test.mjs'],
          exclude: [...configDefaults.exclude, INTEROP, PURE],
        },
      },
    ],
  },
});
