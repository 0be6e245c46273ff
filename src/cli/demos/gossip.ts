import { monitorEventLoopDelay } from 'node:perf_hooks';
import { Command, Option } from 'commander';
import type { ProfileName } from '../../cluster/options.ts';
import { PROFILES } from '../../core/protocol/base/config.ts';
import { DEFAULT_PROFILE } from '../../core/protocol/base/tuning.ts';
import { loss } from '../../core/transport/faulty.ts';
import { errorMessage } from '../../core/util/error-message.ts';
import { Prng } from '../../core/util/prng.ts';
import { EXIT_FAILED, EXIT_INTERRUPTED, integer, interruptSignal, outputFile, ratio } from '../options.ts';
import { writeReport } from '../output/delivery.ts';
import { Terminal } from '../output/terminal.ts';
import { provenanceOf } from '../provenance.ts';
import { DidNotHappen, Fleet, Interrupted, pause } from './fleet.ts';
import {
  broadcast,
  crash,
  join,
  type Measured,
  recover,
  rumor,
  type Show,
  silentFailure,
  waitUntilQuiet,
} from './gossip-acts.ts';
import { printSummary } from './gossip-summary.ts';
import { Theory } from './theory.ts';

interface GossipOptions {
  readonly nodes: number;
  readonly profile: ProfileName;
  readonly loss: number;
  readonly seed: number;
  readonly udp: 'auto' | 'dgram' | 'batched';
  readonly json?: string;
  readonly quiet?: boolean;
}

/**
 * The push/pull interval, ms. It is shorter than the 30 s of memberlist's profiles, so that the few updates that gossip
 * misses still arrive during the demonstration. It grows with the cluster, because the total cost of push/pull is
 * quadratic in the number of members and would otherwise dominate.
 */
function pushPullIntervalMs(members: number): number {
  return Math.max(2500, 12 * members);
}

export function gossipCommand(): Command {
  return new Command('gossip')
    .description('run a whole cluster on this machine and measure it against the theory')
    .addHelpText(
      'after',
      `
What happens: all nodes start and find each other; one tells a rumor, which
spreads by gossip; one sends a broadcast over a tree; one falls silent, is found
out and comes back; one crashes. Real sockets, one loopback address per
node, all nodes in this process. Exit code 0: all of it happened; 1: something
did not; 2: wrong arguments. From some 300 nodes on, this one process and its
one core are the limit and not the protocol: acts may then time out.

Examples:
  hearsay gossip --nodes 50                      under 10 seconds
  hearsay gossip --profile lan                   as memberlist does it
  hearsay gossip --loss 10%                      every tenth packet is lost
  hearsay gossip --json result.json --quiet      for programs`,
    )
    .option('-n, --nodes <count>', 'members of the cluster', integer(3, 5000), 100)
    .addOption(
      new Option('-p, --profile <name>', 'timings: fast, or those of memberlist')
        .choices(Object.keys(PROFILES))
        .default(DEFAULT_PROFILE),
    )
    .option('-l, --loss <share>', 'packets to lose, as 0.05 or 5%', ratio(0.9), 0)
    .option('-s, --seed <number>', 'random seed', integer(0, 2 ** 32 - 1), 1)
    .addOption(new Option('--udp <kind>', 'UDP sockets').choices(['auto', 'dgram', 'batched']).default('auto'))
    .option('--json <file>', 'write what was measured and predicted to this file ("-": standard output)', outputFile)
    .option('-q, --quiet', 'print nothing but errors')
    .action(async (options: GossipOptions, command: Command) => {
      process.exitCode = await runGossip(options, command);
    });
}

/** Runs the demonstration. Returns the exit code. */
async function runGossip(options: GossipOptions, command: Command): Promise<number> {
  const terminal = new Terminal(options.quiet === true || options.json === '-');
  const signal = interruptSignal();
  const config = PROFILES[options.profile]({ name: 'n', address: { ip: new Uint8Array(4), port: 1 } });
  const fleet = new Fleet({
    size: options.nodes,
    rngSeed: options.seed,
    udp: options.udp,
    common: { profile: options.profile, tuning: { pushPullIntervalMs: pushPullIntervalMs(options.nodes) } },
  });
  if (options.loss > 0) fleet.network.add(loss(options.loss));
  const show: Show = {
    fleet,
    terminal,
    signal,
    config,
    theory: new Theory(options.nodes, config, options.loss),
    random: new Prng(options.seed),
  };
  const measured: Measured = {};
  let problem: string | undefined;
  let interrupted = false;
  const startedMs = performance.now();
  const delay = monitorEventLoopDelay({ resolution: 10 });
  delay.enable();
  try {
    await fleet.probeAddresses();
    await join(show, measured, options);
    await waitUntilQuiet(show);
    // Discard the event loop delays of the startup, which always needs much CPU time. Only delays during the measured
    // parts matter.
    delay.reset();
    await rumor(show, measured);
    await broadcast(show, measured);
    const victim = await silentFailure(show, measured);
    await recover(show, measured, victim);
    // Show the crash only if the profile has the ring (ringIntervalMs > 0), because a crash is observed through the
    // connections between ring neighbours. Wait first: the neighbours of the member that has just recovered take up to
    // one interval to connect to it.
    if (config.ringIntervalMs > 0) {
      await pause(fleet, 2 * config.ringIntervalMs, signal);
      await crash(show, measured);
    }
  } catch (error) {
    if (error instanceof Interrupted) interrupted = true;
    else problem = explain(error);
  }
  terminal.clearLive();
  if (interrupted) terminal.line('\n  interrupted');
  else {
    const record = await printSummary(show, measured, {
      ...options,
      wallMs: performance.now() - startedMs,
      longestPauseMs: delay.max / 1e6,
      problem,
    });
    if (options.json !== undefined)
      writeReport(options.json, `${JSON.stringify({ ...record, ...provenanceOf(command) }, roundMs, 2)}\n`);
  }
  await fleet.stop();
  if (problem !== undefined) process.stderr.write(`hearsay: ${problem}\n`);
  return interrupted ? EXIT_INTERRUPTED : problem === undefined ? 0 : EXIT_FAILED;
}

/** Rounds numbers for JSON, because the clock is accurate only to a tenth of a ms. */
function roundMs(_key: string, value: unknown): unknown {
  return typeof value === 'number' ? Math.round(value * 10) / 10 : value;
}

function explain(error: unknown): string {
  if (error instanceof DidNotHappen) return error.message;
  const message = errorMessage(error);
  if (/EMFILE|ENFILE/.test(message)) {
    return `${message}: too many open files; each node needs 2 sockets, raise the limit (ulimit -n) or use fewer --nodes`;
  }
  return message;
}
