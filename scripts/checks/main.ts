// Runs one tier of table.ts. It goes on after a failure. Logs and results are in out/checks/TIER.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { Argument, Command } from 'commander';
import { execute, type Result } from './execute.ts';
import { fingerprintOf, hasCurrentTable } from './inputs.ts';
import { type Check, schedule } from './schedule.ts';
import { TIERS } from './table.ts';

/** A check that runs alone first waits for this load average, for a limited time. */
const QUIET = { load: 2.3, waitMs: 180_000, pollMs: 5000 };
/** Names for all checks of some kinds. */
const PARTS: Readonly<Record<string, readonly Check['load'][]>> = {
  simulations: ['computes'],
  suites: ['busy', 'timed', 'waits'],
  benchmarks: ['alone'],
};

const program = new Command('checks')
  .addArgument(new Argument('<tier>').choices(Object.keys(TIERS)))
  .argument('[names...]', `only these checks, or all ${Object.keys(PARTS).join(', ')}`)
  .option('--list', 'print the checks that would run')
  .option('--again', 'also run those whose result still holds')
  .exitOverride(({ exitCode }) => process.exit(exitCode && 2))
  .parse();
const [tier, ...names] = program.args as [keyof typeof TIERS, ...string[]];
const { list, again } = program.opts<{ list?: true; again?: true }>();
const folder = `out/checks/${tier}`;
const logOf = ({ name }: Check): string => `${folder}/${name}.log`;
const recordOf = ({ name }: Check): string => `${folder}/${name}.json`;
const results = new Map<Check, Result>();
const interrupt = new AbortController();

function selected(all: readonly Check[]): Check[] {
  const matches = (check: Check, name: string): boolean =>
    check.name === name || PARTS[name]?.includes(check.load) === true;
  const unknown = names.find((name) => !all.some((check) => matches(check, name)));
  if (unknown !== undefined)
    program.error(`${tier}: expected some of ${all.map(({ name }) => name).join(', ')}, got ${unknown}`);
  return all.filter((check) => names.length === 0 || names.some((name) => matches(check, name)));
}

function stillHolds(check: Check): boolean {
  const last = existsSync(recordOf(check)) ? JSON.parse(readFileSync(recordOf(check), 'utf8')) : undefined;
  if (!check.inputs || (last && last.outcome !== 'passed')) return false;
  return check.table ? hasCurrentTable(check) : last?.fingerprint === fingerprintOf(check);
}

function lineOf({ name }: Check, { outcome, wallSeconds, cpuSeconds }: Result): string {
  const [wall, cpu] = [wallSeconds, cpuSeconds].map((seconds) => seconds.toFixed(0).padStart(5));
  return `${outcome.padEnd(9)} ${wall} s ${cpu} CPU s  ${name}`;
}

async function untilQuiet(): Promise<void> {
  const isBusy = (): boolean => (loadavg()[0] as number) >= QUIET.load && !interrupt.signal.aborted;
  for (let ms = 0; ms < QUIET.waitMs && isBusy(); ms += QUIET.pollMs) await sleep(QUIET.pollMs);
}

async function run(check: Check): Promise<void> {
  if (check.load === 'alone') await untilQuiet();
  if (interrupt.signal.aborted) return;
  const fingerprint = fingerprintOf(check);
  const result = await execute(check, logOf(check), interrupt.signal);
  results.set(check, result);
  writeFileSync(recordOf(check), JSON.stringify({ ...result, fingerprint }));
  // CI keeps only what is printed.
  if (tier === 'ci' && result.outcome === 'passed') process.stdout.write(readFileSync(logOf(check)));
  console.log(lineOf(check, result));
}

/** Failures come last, because a log is often cut at the front. Returns the exit code. */
function summarize(skipped: number): number {
  const failed = [...results].filter(([, { outcome }]) => outcome !== 'passed');
  if (tier === 'ci') for (const entry of results) console.log(lineOf(...entry));
  for (const [check] of failed) console.log(`\n$ ${check.command}\n${readFileSync(logOf(check), 'utf8')}`);
  for (const [check, { outcome }] of failed) console.log(`${outcome}: ${check.name}, see ${logOf(check)}`);
  console.log(`${tier} took ${process.uptime().toFixed(0)} s`);
  console.log(`${tier}: ${results.size - failed.length} passed, ${failed.length} failed, ${skipped} skipped`);
  return failed.length > 0 ? 1 : 0;
}

// The variables of the calling make must not reach the checks.
for (const name of ['ARGS', 'MAKEFLAGS', 'MAKELEVEL']) delete process.env[name];
const checks = selected(TIERS[tier]());
const due = checks.filter((check) => again || !stillHolds(check));
for (const { name } of checks.filter((check) => !due.includes(check))) console.log(`still holds: ${name}`);
if (list) for (const { name, load, command } of due) console.log(`${name.padEnd(24)} ${load.padEnd(9)} ${command}`);
else {
  mkdirSync(folder, { recursive: true });
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interrupt.abort());
  await schedule(due, run);
  process.exitCode = interrupt.signal.aborted ? 130 : summarize(checks.length - due.length);
}
