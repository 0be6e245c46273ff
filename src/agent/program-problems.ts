import type { ProgramReport } from '../index.ts';
import type { ProgramProblem } from './view/messages.ts';

// The thresholds of examples/monitoring/alerts.yml.
const WAITING_MS_MAX = 60_000;
const FAILED_SHARE_MAX = 0.05;
const USED_MAX = 0.9;
const HEALTH_MAX = 2;

/** What the shipped alerts would find in the members' reports, the most urgent first. */
export function problemsIn(reports: ReadonlyMap<string, ProgramReport>): ProgramProblem[] {
  const ofMembers = (text: string, test: (report: ProgramReport) => boolean): ProgramProblem[] =>
    [...reports].flatMap(([name, report]) => (test(report) ? { kind: 'member', name, text: `${name} ${text}` } : []));
  const all = [...reports.values()];
  return [
    ...ofMembers('cannot save its state', ({ unsavedFiles = 0 }) => unsavedFiles > 0),
    ...ofJobs(all),
    ...ofMaps(all),
    ...ofMembers('pauses or loses packets', ({ health = 0 }) => health > HEALTH_MAX),
  ];
}

function ofJobs(reports: readonly ProgramReport[]): ProgramProblem[] {
  const byName = new Map<string, { waitedMs: number; failed: number; ended: number }>();
  for (const one of reports.flatMap(({ jobs = [] }) => jobs)) {
    const { waitedMs = 0, failed = 0, ended = 0 } = byName.get(one.name) ?? {};
    const { oldestWaitingMs, recentFailed = 0, recentFinished = 0 } = one;
    byName.set(one.name, {
      waitedMs: Math.max(waitedMs, oldestWaitingMs),
      failed: failed + recentFailed,
      ended: ended + recentFailed + recentFinished,
    });
  }
  return [...byName].flatMap(([name, { waitedMs, failed, ended }]) =>
    [
      failed > FAILED_SHARE_MAX * ended && `${name} fails ${Math.round((100 * failed) / ended)} % of its jobs`,
      waitedMs > WAITING_MS_MAX && `${name} has a job that has waited for ${Math.floor(waitedMs / 60_000)} min`,
    ].flatMap((text) => (text ? ({ kind: 'jobs', name, text } as const) : [])),
  );
}

function ofMaps(reports: readonly ProgramReport[]): ProgramProblem[] {
  const full = reports.flatMap(({ fullestMaps = [] }) => fullestMaps).filter(({ used }) => used > USED_MAX);
  const fullest = new Map(full.sort((a, b) => a.used - b.used).map(({ name, used }) => [name, used]));
  return [...fullest].map(([name, used]) => ({
    kind: 'map',
    name,
    text: `${name} is ${Math.floor(100 * used)} % full`,
  }));
}
