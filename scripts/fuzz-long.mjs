// `make fuzz-long`: a hundred million hostile inputs over all fuzz targets, C++ and TypeScript. This takes
// half an hour of one processor. Needs a build and a C++ compiler.
//
//   node scripts/fuzz-long.mjs [--count 100000000] [--state out/fuzz-long.json]
//
// It runs in rounds of five million inputs, each with its own seed, and notes each finished part of a round
// in the state file. The next run goes on there, also after changes of the sources: the table names all
// commits. A finding ends the run with exit code 1. It is not noted, so the next run repeats it.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { commit, methodLine } from './markers.mjs';

const root = fileURLToPath(new URL('..', import.meta.url));
const KERNELS = readdirSync(`${root}native/test`).filter((file) => /^fuzz_.*\.cpp$/.test(file)).length;

/** What a round consists of. Most inputs go where they cost least. */
const PARTS = {
  scripts: {
    what: 'packets, streams, whole engines, maps, DNS and broadcasts; the codec in C++ and TypeScript side by side',
    inputs: 1_250_000,
    // Without a time limit, in effect: the machine may be busy.
    command: (inputs, seed) => ['scripts/fuzz.mjs', '--count', inputs, '--seconds', 1_000_000, '--seed', seed],
  },
  sanitized: {
    what: `the ${KERNELS} C++ kernels with AddressSanitizer and UndefinedBehaviorSanitizer`,
    inputs: 250_000,
    command: (inputs, seed) => native('plain', inputs, seed),
    /** The command must say this. Without the libraries for it, it would run without sanitizers. */
    says: '-fsanitize=address',
  },
  fast: {
    what: `the ${KERNELS} C++ kernels without sanitizers`,
    inputs: 3_500_000,
    command: (inputs, seed) => native('fast', inputs, seed),
  },
};

const { values } = parseArgs({
  options: {
    count: { type: 'string', default: '100000000' },
    state: { type: 'string', default: `${root}out/fuzz-long.json` },
  },
});
const perRound = Object.values(PARTS).reduce((sum, { inputs }) => sum + inputs, 0);
const rounds = Math.ceil(Number(values.count) / perRound);
if (!(rounds > 0)) throw new Error(`--count: expected a number above 0, got ${values.count}`);

/** `rounds` is the number of finished rounds, by part. */
const state = existsSync(values.state)
  ? JSON.parse(readFileSync(values.state, 'utf8'))
  : { rounds: Object.fromEntries(Object.keys(PARTS).map((name) => [name, 0])), commits: [] };
process.exitCode = run() ? 0 : 1;
const table = describe();
console.log(`\n${table.join('\n')}`);

function native(engine, inputs, seed) {
  return ['scripts/fuzz-native.mjs', '--engine', engine, '--count', Math.ceil(inputs / KERNELS), '--seed', seed];
}

/** Returns false when something was found. */
function run() {
  for (let round = 0; round < rounds; round++) {
    for (const [name, { command, inputs, says = '' }] of Object.entries(PARTS)) {
      if (state.rounds[name] > round) continue;
      const args = command(inputs, round + 1).map(String);
      const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' });
      if (status !== 0 || !stdout.includes(says)) {
        console.error(`${stdout}${stderr}\nfuzz-long: \`node ${args.join(' ')}\` ended with ${status}`);
        return false;
      }
      state.rounds[name] = round + 1;
      state.commits = [...new Set([...state.commits, commit()])];
      save();
      console.log(`round ${round + 1} of ${rounds}: ${name}, nothing found`);
    }
  }
  return true;
}

function save() {
  mkdirSync(dirname(values.state), { recursive: true });
  writeFileSync(`${values.state}.new`, JSON.stringify(state));
  renameSync(`${values.state}.new`, values.state);
}

function describe() {
  const done = Object.entries(PARTS).map(([name, { what, inputs }]) => [what, state.rounds[name] * inputs]);
  const all = done.reduce((sum, [, inputs]) => sum + inputs, 0);
  return [
    '| inputs for | without a finding |',
    '|---|---:|',
    ...[...done, ['all together', all]].map(([what, inputs]) => `| ${what} | ${inputs.toLocaleString('en')} |`),
    '',
    `With the sources of ${state.commits.join(', ')}. ${methodLine('make fuzz-long')}`,
  ];
}
