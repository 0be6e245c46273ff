import { readdirSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { configDefaults, defineConfig } from 'vitest/config';
import { PURE_FOLDERS } from './scripts/checks/test-folders.ts';

const PURE = `test/{${PURE_FOLDERS.join(',')}}/**/*.test.ts`;
/** Real peers: `make interop`. */
const INTEROP = 'test/interop/**';
/** Tests in other folders that use no sockets, processes or global state, and so can run beside the simulations. */
const UNITS = [
  'test/agent/api/{blocking,json-list}.test.ts',
  'test/agent/dns/{budget,query,responder}.test.ts',
  'test/agent/input/{address-template,parse}.test.ts',
  'test/cluster/{event-batcher,event-outbox,api/calls/owners,shared-runs,suspicion-report}.test.ts',
  'test/agent/dashboard/{field,text}.test.ts',
  'test/house/{agent-docs,guarantees,links,tuning}.test.ts',
  'test/lab/papers/*.test.ts',
  'test/features/registry/{directory,upstream}.test.ts',
  'test/features/offers/*.test.ts',
  'test/core/transport/stream-slots.test.ts',
];

/** Tests that measure their process, call `gc()`, or depend on what it has done before. */
const SEPARATE = [
  'test/agent/http/node-server.test.ts',
  'test/cluster/{handover,launch,thread-time}.test.ts',
  'test/house/{recipes,recipe-faults,recipe-inputs}.test.ts',
  'test/core/native/memory.test.ts',
  'test/features/registry/fetch.test.ts',
  'test/core/transport/proc-drops.test.ts',
];

/** `make rig NAME=sweeps`: see test/helpers/sweep.ts. */
const isSweeping = process.env['HEARSAY_SWEEPS'] === '1';
/** `make rig NAME=coverage`. Vitest can attribute code only to the sources that it has loaded itself. */
const isCovering = process.argv.includes('--coverage');

const isLong = (source: string): boolean => /^\/\/ @module-tag long$/m.test(source);
/** For each filter of the Makefile: whether a file may have a test that it selects. */
const FILTERS: Readonly<Record<string, (source: string) => boolean>> = {
  sweep: (source) => source.includes('/sweep.ts'),
  long: (source) => isLong(source) || source.includes('/long.ts'),
  '!long': (source) => !isLong(source),
};

/** Vitest has to import a file to see its tags. Reading it is much cheaper. */
function filteredFiles(): string[] {
  const [, mayMatch] = Object.entries(FILTERS).find(([tag]) => process.argv.includes(`--tags-filter=${tag}`)) ?? [];
  if (!mayMatch) return [];
  return readdirSync(new URL('test', import.meta.url), { recursive: true, encoding: 'utf8' })
    .map((name) => `test/${name.replaceAll('\\', '/')}`)
    .filter((file) => file.endsWith('.test.ts'))
    .filter((file) => !mayMatch(readFileSync(new URL(file, import.meta.url), 'utf8')));
}

export default defineConfig({
  test: {
    // Many tests wait for sockets and processes, so there are more workers than processors. Sweeps only compute.
    maxWorkers: availableParallelism() + (isSweeping ? 0 : 2),
    exclude: [...configDefaults.exclude, INTEROP, ...filteredFiles(), ...(isSweeping ? ['examples/**'] : [])],
    sequence: { groupOrder: 1 },
    // Each worker is a process that runs one file after the other. Loading the engine takes seconds of CPU time.
    pool: 'forks',
    isolate: false,
    execArgv: [
      // Tests cause these warnings on purpose. Listeners still get them.
      '--disable-warning=HearsayWarning',
      // Node loads the sources itself. Vitest's loader makes the engine slower by half.
      '--import',
      new URL('scripts/typescript.mjs', import.meta.url).href,
    ],
    // Tests need no public certificates, and loading them triples the start of each process.
    env: { NODE_EXTRA_CA_CERTS: '' },
    experimental: { viteModuleRunner: isCovering, nodeLoader: false },
    coverage: { include: ['src/**/*.ts'], reporter: ['text-summary', 'html'], reportOnFailure: true },
    server: { deps: { external: [/\/dist\//] } },
    setupFiles: ['test/helpers/setup.ts'],
    // These only end tests that hang, so they are long enough for a machine that is busy with other things.
    testTimeout: isSweeping ? 3_600_000 : 120_000,
    hookTimeout: 120_000,
    teardownTimeout: 5_000,
    // A test that passes only at the second try is a bug.
    retry: 0,
    passWithNoTests: false,
    tags: [
      { name: 'long', description: 'Tests that `make test` leaves to `make test-long`.' },
      { name: 'sweep', description: 'Tests with a full form, which `make rig NAME=sweeps` runs.' },
    ],
    projects: [
      {
        extends: true,
        test: {
          name: 'pure',
          include: [PURE, ...UNITS],
          // These only compute, and each further worker would have to load and optimize the engine again.
          maxWorkers: availableParallelism(),
          sequence: { groupOrder: isSweeping ? 1 : 0 },
          // How long they really take says only how busy the machine is.
          testTimeout: 3_600_000,
        },
      },
      {
        extends: true,
        test: {
          name: 'separate',
          include: SEPARATE,
          isolate: true,
          execArgv: ['--expose-gc'],
        },
      },
      {
        extends: true,
        test: {
          name: 'system',
          include: ['test/**/*.test.ts', 'examples/**/vitest.test.mjs'],
          exclude: [PURE, ...UNITS, ...SEPARATE],
        },
      },
    ],
  },
});
