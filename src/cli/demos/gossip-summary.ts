import { pad, padLeft, seconds } from '../output/terminal.ts';
import type { Measured, Show } from './gossip-acts.ts';

const LABEL_COLUMNS = 48;
/** A measured value agrees with the theory when they differ at most by this factor. */
const AGREES_RATIO = 2;
/** Two times that differ by less than this always count as agreeing, ms. It equals two gossip intervals. */
const AGREES_MS = 400;
const count = new Intl.NumberFormat('en-US');

interface Row {
  readonly key: string;
  readonly text: string;
  readonly measured: number | undefined;
  readonly predicted: number;
  readonly unit: 'ms' | 'members';
}

export interface SummaryContext {
  readonly nodes: number;
  readonly profile: string;
  readonly loss: number;
  readonly seed: number;
  readonly wallMs: number;
  /** The longest pause of this process, during which none of its nodes could run, ms. */
  readonly longestPauseMs: number;
  readonly problem: string | undefined;
}

/** Prints the demo's final table, which compares measured with predicted values. Returns the record for --json. */
export async function printSummary(show: Show, measured: Measured, context: SummaryContext): Promise<object> {
  const { terminal, fleet } = show;
  const { bold, dim, green, red, yellow } = terminal.color;
  const rows = summaryRows(show, measured);
  terminal.heading('Measured against predicted');
  terminal.line();
  terminal.line(dim(`  ${pad('', LABEL_COLUMNS)}${padLeft('measured', 12)}${padLeft('predicted', 12)}`));
  for (const row of rows) {
    const mark = row.measured === undefined ? red('✗') : agrees(row) ? green('✓') : yellow('~');
    const value = row.measured === undefined ? red('not seen') : bold(valueText(row.measured, row.unit));
    terminal.line(
      `  ${pad(row.text, LABEL_COLUMNS)}${padLeft(value, 12)}${padLeft(valueText(row.predicted, row.unit), 12)}  ${mark}`,
    );
  }
  const packets = await fleet.sum((stats) => stats.transport.packetsSent);
  const bytes = await fleet.sum((stats) => stats.transport.bytesSent);
  const dropped = await fleet.sum((stats) => stats.transport.packetsDropped);
  const cpu = process.cpuUsage();
  const cpuMs = (cpu.user + cpu.system) / 1000;
  const rss = process.memoryUsage.rss();
  terminal.line();
  terminal.line(
    dim(
      `  ${count.format(packets)} packets, ${mebi(bytes)} sent; lost on purpose ${count.format(fleet.network.dropped)}, dropped by the system ${count.format(dropped)}`,
    ),
  );
  terminal.line(
    dim(
      `  ✓ happened within ${AGREES_RATIO}x or ${AGREES_MS / 1000} s of the prediction, ~ happened, but not as predicted`,
    ),
  );
  terminal.line(dim(`  ${seconds(context.wallMs)} in all, ${seconds(cpuMs)} of CPU, ${mebi(rss)} of memory`));
  if (context.longestPauseMs > show.config.gossipIntervalMs) {
    const text = `all nodes were paused for up to ${seconds(context.longestPauseMs)}: the machine is busy, times are longer`;
    terminal.line(terminal.color.yellow(`  ${text}`));
  }
  terminal.line();
  const conclusion = context.problem === undefined ? green('all of it happened') : red(context.problem);
  terminal.line(`  ${conclusion}`);
  return {
    command: 'gossip',
    nodes: context.nodes,
    profile: context.profile,
    lossPercent: context.loss * 100,
    rngSeed: context.seed,
    ok: context.problem === undefined,
    problem: context.problem ?? null,
    results: Object.fromEntries(
      rows.map((row) => [row.key, { unit: row.unit, measured: row.measured ?? null, predicted: row.predicted }]),
    ),
    rumorTimesMs: measured.rumorTimesMs ?? [],
    totals: {
      wallMs: context.wallMs,
      longestPauseMs: context.longestPauseMs,
      cpuMs,
      rssBytes: rss,
      packetsSent: packets,
      bytesSent: bytes,
      packetsDropped: dropped,
      packetsLostOnPurpose: fleet.network.dropped,
    },
    node: process.version,
  };
}

/** True when a value is within AGREES_RATIO of its prediction, or within AGREES_MS. */
function agrees({ measured, predicted, unit }: Row): boolean {
  if (measured === undefined) return false;
  if (unit === 'ms' && Math.abs(measured - predicted) <= AGREES_MS) return true;
  return measured <= predicted * AGREES_RATIO && measured >= predicted / AGREES_RATIO;
}

function summaryRows({ config, fleet, theory }: Show, measured: Measured): Row[] {
  const { firstSuspicionMs, firstDeadMs, allKnowMs } = measured;
  const between = (from: number | undefined, to: number | undefined): number | undefined =>
    from === undefined || to === undefined ? undefined : to - from;
  const crash: Row = {
    key: 'crashMs',
    text: 'crash: until all know',
    measured: measured.crashMs,
    predicted: config.ringTimeoutMs / 2 + theory.membershipMs(),
    unit: 'ms',
  };
  return [
    {
      key: 'joinMs',
      text: 'joining: from the last start until all know all',
      measured: measured.joinMs,
      predicted: theory.joinMs(fleet.nameOf(0).length),
      unit: 'ms',
    },
    {
      key: 'rumorHalfMs',
      text: 'rumor: until half of the members know',
      measured: measured.rumorHalfMs,
      predicted: theory.halfMs(),
      unit: 'ms',
    },
    {
      key: 'rumorAllMs',
      text: 'rumor: until the last member knows',
      measured: measured.rumorAllMs,
      predicted: theory.allMs(),
      unit: 'ms',
    },
    {
      key: 'rumorReached',
      text: 'rumor: members reached',
      measured: measured.rumorReached,
      predicted: theory.n - theory.missed(),
      unit: 'members',
    },
    {
      key: 'broadcastReached',
      text: 'broadcast: members reached',
      measured: measured.broadcastReached,
      predicted: theory.n,
      unit: 'members',
    },
    {
      key: 'firstSuspicionMs',
      text: 'silence: until the first suspicion',
      measured: firstSuspicionMs,
      predicted: theory.firstSuspicionMs(),
      unit: 'ms',
    },
    {
      key: 'suspicionMs',
      text: 'silence: from suspicion to first declaration',
      measured: between(firstSuspicionMs, firstDeadMs),
      predicted: theory.suspicionMs(),
      unit: 'ms',
    },
    {
      key: 'verdictSpreadMs',
      text: 'silence: from there until all know',
      measured: between(firstDeadMs, allKnowMs),
      predicted: theory.membershipMs(),
      unit: 'ms',
    },
    {
      key: 'recoveryMs',
      text: 'recovery: until alive everywhere',
      measured: measured.recoveryMs,
      predicted: theory.membershipMs(),
      unit: 'ms',
    },
    ...(config.ringIntervalMs > 0 ? [crash] : []),
    {
      key: 'wronglyDead',
      text: 'live members that were declared dead',
      measured: measured.wronglyDead,
      predicted: 0,
      unit: 'members',
    },
  ];
}

function valueText(value: number, unit: Row['unit']): string {
  if (unit === 'ms') return seconds(value);
  return Number.isInteger(value) ? count.format(value) : value.toFixed(1);
}

function mebi(bytes: number): string {
  return `${(bytes / 2 ** 20).toFixed(bytes < 10 * 2 ** 20 ? 1 : 0)} MiB`;
}
