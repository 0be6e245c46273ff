import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';

// For Vitest on Bun and Deno (runtimes.test.ts). Both load TypeScript themselves.
export default defineConfig({
  root: fileURLToPath(new URL('../../..', import.meta.url)),
  test: {
    include: [
      'test/features/registry/fetch.test.ts',
      'test/core/calls/links.test.ts',
      'test/cluster/api/{calls/requests,calls/shards,topics/leaf-topics}.test.ts',
    ],
    // That test runs a program of the manual on Node.
    testNamePattern: /^(?!.*the deployment recipe)/,
    pool: 'forks',
    fileParallelism: false,
    isolate: false,
    setupFiles: ['test/helpers/setup.ts'],
    testTimeout: 120_000,
    tags: [{ name: 'long' }, { name: 'sweep' }],
  },
});
