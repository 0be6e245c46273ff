// `make rig NAME=name`: the test rigs without a target of their own. docs/internals/testing.md describes them.
import { fileURLToPath } from 'node:url';
import { type NamedCommands, runNamed } from '../helpers/named-commands.ts';

const RUN = 'scripts/run';
const VITEST = 'scripts/checks/vitest.sh';

export const RIGS: NamedCommands = {
  smoke: ['short runs of some kinds of trial, of mixed releases and of the fuzzer', 'scripts/checks/smoke.sh'],
  sweeps: [
    'the tests that sweep over seeds, sizes and counts, in their full form',
    `HEARSAY_SWEEPS=1 ${VITEST} --tags-filter=sweep`,
  ],
  coverage: ['writes to coverage/ which lines of src/ the tests run (ARGS picks tests)', `${VITEST} --coverage`],
  'sim-bugs': ['plants bugs in the engine, and finds each by simulation', `${RUN} scripts/sim/plant-bugs.mjs`],
  fuzz: ['ten million seeded mutations of packets and streams', `${RUN} scripts/fuzz/main.mjs`],
  'fuzz-native': ['the C++ kernels under ASan and UBSan, a minute each', `${RUN} scripts/fuzz/native.mjs`],
  'fuzz-long': ['a hundred million inputs for both fuzzers; resumes', `${RUN} scripts/fuzz/long.ts`],
  sanitizers: ['the tests of the addon under ASan and UBSan (Linux with g++)', `${RUN} scripts/checks/sanitizers.ts`],
  attack: ['attacks a working cluster on loopback (ARGS=--help)', `${RUN} bench/attack/main.mjs`],
  'kv-soak': ['three agents with a full KV store, under restarts (10 minutes)', `${RUN} scripts/chaos/kv-soak.ts`],
  'test-released': [
    "this tree's tests on the last release, or on BASE=commit (ARGS=FILE)",
    `${RUN} scripts/release/run-tests.ts "$BASE"`,
  ],
  'test-arm': ["the kernels' tests on emulated arm64 (Debian on x64)", `${RUN} scripts/platforms/test-arm64.mjs`],
  platforms: [
    'the packed package under Wine and on emulated arm64 (Debian on x64; 10 minutes)',
    `${RUN} scripts/package/prebuilds.mjs win32-x64 linux-arm64-glibc linux-x64-glibc; ` +
      `CI=true ${RUN} scripts/interop/main.mjs platforms`,
  ],
  'record-release': [
    'records the stored files of a released commit in test/released (ARGS=COMMIT)',
    `${RUN} scripts/interop/main.mjs --prepare postgres; ${RUN} scripts/release/record.ts`,
  ],
};

if (process.argv[1] === fileURLToPath(import.meta.url)) runNamed('rig', RIGS);
