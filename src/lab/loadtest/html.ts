import { page, settingsSection } from './page.ts';
import { escapeHtml, NARROW_WIDTH, plot, WIDTH } from './plot.ts';
import { type LoadTestReport, PASSED, type Quantiles } from './report.ts';

/** What the command knows about a run, beside its report. */
export interface RunHead {
  readonly commandLine: string;
  readonly version: string;
  readonly backend: string;
  readonly where: string;
  readonly tuning: object;
  readonly keys: boolean;
  readonly zones: number;
  readonly settleMs: number;
  readonly rehearsal: boolean;
  readonly maxP99: number | undefined;
  readonly problem: string | undefined;
}

/** A wide plot that shrinks to a phone has unreadable labels, so the page has each plot in two widths. */
const STYLE = `
svg text { fill: var(--faint); font-size: 12px; } .axis { stroke: var(--line); } .a { stroke: var(--a); fill: none; stroke-width: 2; } .b { stroke: var(--b); fill: none; stroke-width: 2; stroke-dasharray: 5 4; }
.narrow { display: none; } @media (max-width: 640px) { .narrow { display: block; } .wide { display: none; }
.times tr { display: grid; grid-template-columns: repeat(5, 1fr); } .times tr > :first-child { grid-column: 1 / -1; border: 0; } }`;

/** A report as a single HTML file without external parts: tables, and plots as SVG. */
export function htmlReport(report: LoadTestReport, head: RunHead): string {
  const { nodes, scenario, profile, shards: threads, packets } = report;
  const { where, backend, keys, zones, problem } = head;
  const isSimulated = packets === 'simulated';
  const how = isSimulated ? 'simulated' : `${threads} thread${threads === 1 ? '' : 's'}, ${packets} UDP`;
  const title = `${count(nodes)} nodes${zones > 1 ? ` in ${zones} zones` : ''}, ${scenario}, profile ${profile}, ${keys ? 'encrypted, ' : ''}${backend === 'native' ? 'native' : 'TypeScript'} backend`;
  const body = `<h1>${escapeHtml(title)}</h1>
<p class="note">${how}, seed ${report.seed}, ${seconds(report.measuredMs)} measured. ${escapeHtml(where)}</p>
${problem === undefined ? `<p class="good">${PASSED}</p>` : `<p class="bad">Failed: ${escapeHtml(problem)}.</p>`}
${report.overload.length > 0 ? `<p class="bad">The machine could not keep up, so these figures are of the machine and not of the protocol: ${escapeHtml(report.overload.join('; '))}.</p>` : ''}
${latencies(report)}
${deliveries(report)}
<h2>What every node saw</h2>
${inBothWidths(tracePlot, report)}
${phases(report)}
${ending(report)}
<h2>Cost</h2>
<table><tr><td></td><th>mean</th><th>p99</th><th>most</th></tr>
<tr><td>packets sent per node and second</td>${spread(report.perNode.packets)}</tr>
<tr><td>bytes sent per node and second</td>${spread(report.perNode.bytes)}</tr></table>
${isSimulated ? '' : machine(report)}
${settings(report, head)}
${differenceList(report)}`;
  return page(`hearsay loadtest: ${title}`, body, STYLE);
}

/** The settings that the heading does not name, or names only when they are on. */
function settings({ start, durationMs, measuredMs }: LoadTestReport, head: RunHead): string {
  const tuning = Object.entries(head.tuning).map(([name, value]) => `${name}=${value}`);
  return settingsSection(head, {
    encryption: head.keys ? 'on' : 'off',
    zones: head.zones > 0 ? `${head.zones}` : 'none',
    tuning: tuning.join(', ') || 'none',
    start,
    rehearsal: head.rehearsal ? 'allowed' : 'off',
    'time to settle': seconds(head.settleMs),
    'requested duration': `${seconds(durationMs)}${measuredMs < durationMs ? `; the scenario was over after ${seconds(measuredMs)}` : ''}`,
    'limit of p99': head.maxP99 !== undefined && `${count(head.maxP99)} ms`,
  });
}

/** Says which part of the plot was measured. */
function phases({ trace, measuredFromMs, measuredMs }: LoadTestReport): string {
  const beforeMs = measuredFromMs - (trace[0]?.[0] ?? measuredFromMs);
  if (beforeMs <= 0) return '';
  return `<p class="note">In the first ${seconds(beforeMs)} of the plot, the nodes meet and settle. The ${seconds(measuredMs)} after that were measured.</p>`;
}

function inBothWidths(draw: (report: LoadTestReport, width: number) => string, report: LoadTestReport): string {
  return `<div class="wide">${draw(report, WIDTH)}</div>\n<div class="narrow">${draw(report, NARROW_WIDTH)}</div>`;
}

function differenceList({ differences }: LoadTestReport): string {
  if (!differences) return '';
  const items = differences.map((line) => `<li>${escapeHtml(line)}</li>`);
  return `<h2>How these nodes differ from a Cluster</h2>\n<ul>${items.join('')}</ul>`;
}

/** Renders the table of the final state: how many members the nodes see, and how many live nodes were declared dead. */
function ending(report: LoadTestReport): string {
  const { joinMs, refutedMs, partition, start, seen, live, accused, suspicions, refutations } = report;
  const after = (what: string, ms: number | undefined): string =>
    `<tr><td>${what} after</td><td>${ms === undefined ? 'not in time' : seconds(ms)}</td></tr>\n`;
  const joined = start === 'join' ? after('all saw all', joinMs) : '';
  const refuted = refutedMs === undefined ? '' : after('all had the refutations', refutedMs);
  const split = partition
    ? after('all detected the split', partition.detectMs) + after('all saw all again', partition.healMs)
    : '';
  const inTheEnd = seen.min === seen.max ? count(seen.min) : `${count(seen.min)} to ${count(seen.max)}`;
  return `<table>${joined}${refuted}${split}<tr><td>live nodes in the end; each sees alive</td><td>${count(live)}; ${inTheEnd}</td></tr>
<tr><td>live nodes declared dead</td><td>${count(accused)}</td></tr>
<tr><td>suspicions of live nodes, refutations heard</td><td>${count(suspicions)} / ${count(refutations)}</td></tr></table>`;
}

/** Renders the table of the load on the machine: CPU, memory, event-loop delay, late timers and dropped packets. */
function machine({ cpu, cpuKernel, rssBytes, loopDelay, lateness, kernelDrops }: LoadTestReport): string {
  return `<table><tr><td>CPU, of one core (the kernel's part)</td><td>${(100 * cpu).toFixed(0)} % (${(100 * cpuKernel).toFixed(0)} %)</td></tr>
<tr><td>memory</td><td>${(rssBytes / 2 ** 30).toFixed(2)} GiB</td></tr>
<tr><td>delay of the event loops: p50, p99, longest</td><td>${[loopDelay.p50, loopDelay.p99, loopDelay.max].map((ms) => ms.toFixed(1)).join(' / ')} ms</td></tr>
<tr><td>timers late: mean, most</td><td>${lateness.mean.toFixed(1)} / ${lateness.max.toFixed(0)} ms</td></tr>
<tr><td>packets that the system dropped</td><td>${count(kernelDrops)}</td></tr></table>`;
}

function latencies(report: LoadTestReport): string {
  const { first, every, killed, verdicts, verdictsExpected } = report;
  if (!every || !first) return '';
  return `<h2>From the kill to the dead declaration, ms</h2>
${quantileTable(`${count(killed)} killed`, {
  'first dead declaration of each': first,
  [`every live node about each (${count(verdicts)} of ${count(verdictsExpected)})`]: every,
})}
${inBothWidths(declarationPlot, report)}`;
}

function deliveries({ broadcasts }: LoadTestReport): string {
  if (!broadcasts) return '';
  const { sent, delivered, expected, arrivals, known } = broadcasts;
  return `<h2>From the sending of a broadcast, ms</h2>
${quantileTable(`${count(sent)} sent`, {
  [`every other node has it (${count(delivered)} of ${count(expected)})`]: arrivals,
  'the sender knows it': known,
})}`;
}

function quantileTable(head: string, times: Readonly<Record<string, Quantiles | undefined>>): string {
  const cells = ({ p50, p90, p99, p999, max }: Quantiles): string =>
    [p50, p90, p99, p999, max].map((ms) => `<td>${count(ms)}</td>`).join('');
  const rows = Object.entries(times).flatMap(([what, one]) => (one ? `<tr><td>${what}</td>${cells(one)}</tr>` : []));
  return `<table class="times"><tr><th>${head}</th><th>p50</th><th>p90</th><th>p99</th><th>p99.9</th><th>longest</th></tr>
${rows.join('\n')}</table>`;
}

export function declarationPlot({ curve, verdictsExpected }: LoadTestReport, width: number): string {
  const points = curve.map(([ms, verdicts]) => [ms, (100 * verdicts) / Math.max(1, verdictsExpected)] as const);
  return plot([{ style: 'a', points }], 'ms since the kill', '% of all dead declarations', 0, 100, width);
}

export function tracePlot({ trace, nodes }: LoadTestReport, width: number): string {
  const fromMs = trace[0]?.[0] ?? 0;
  const least = trace.map(([ms, min]) => [(ms - fromMs) / 1000, Number.isFinite(min) ? min : 0] as const);
  const most = trace.map(([ms, , , max]) => [(ms - fromMs) / 1000, max] as const);
  const lowest = Math.min(nodes, ...least.map(([, min]) => min));
  // When few nodes fail, the y axis starts above 0. On an axis from 0, one failure in a hundred would be invisible.
  const bottom = lowest > nodes / 2 ? Math.max(0, lowest - Math.ceil((nodes - lowest + 1) / 2)) : 0;
  const lines = [
    { style: 'a', label: 'most at any node', points: most },
    { style: 'b', label: 'fewest at any node', points: least },
  ] as const;
  return plot(lines, 'seconds', 'members seen alive', bottom, nodes, width);
}

function spread({ mean, p99, max }: LoadTestReport['perNode']['packets']): string {
  return [mean, p99, max].map((value) => `<td>${value < 100 ? value.toFixed(1) : count(value)}</td>`).join('');
}

function count(value: number): string {
  return Math.round(value).toLocaleString('en-US');
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
