// `make rig NAME=fuzz-long`: runs both fuzzers in rounds, each with its own seed. The next run goes on after the last round that
// found nothing.
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { Command } from 'commander';
import { integer } from '../../src/cli/options.ts';

const INPUTS_PER_ROUND = 5_000_000;
const KERNELS = readdirSync('native/test').filter((file) => /^fuzz_.*\.cpp$/.test(file)).length;

const { count, state } = new Command('make rig NAME=fuzz-long')
  .option('--count <inputs>', 'over all targets', integer(1, 2 ** 40), 100_000_000)
  .option('--state <file>', 'where the finished rounds are noted', 'out/fuzz-long.json')
  .parse()
  .opts<{ count: number; state: string }>();

const rounds = Math.ceil(count / INPUTS_PER_ROUND);
const half = Math.ceil(count / rounds / 2);
const { finished = 0 } = existsSync(state) ? JSON.parse(readFileSync(state, 'utf8')) : {};
mkdirSync(dirname(state), { recursive: true });
for (let round = Math.floor(finished / (2 * half)) + 1; round <= rounds; round++) {
  for (const args of [
    ['scripts/fuzz/main.mjs', '--count', half],
    ['scripts/fuzz/native.mjs', '--count', Math.ceil(half / KERNELS)],
  ]) {
    const { status } = spawnSync(process.execPath, [...process.execArgv, ...args, '--seed', round].map(String), {
      stdio: 'inherit',
    });
    if (status !== 0) process.exit(status ?? 1);
  }
  writeFileSync(state, JSON.stringify({ finished: 2 * half * round }));
}
console.log(`fuzz-long: ${count.toLocaleString('en')} inputs, nothing found`);
