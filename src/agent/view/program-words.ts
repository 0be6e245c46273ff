/** What programs do, as the CLI and the dashboard get it, and the texts that they share. */

/** A topic, summed over the members that answered. */
export interface TopicSummary {
  readonly topic: string;
  /** Messages per second, in the last 5 to 10 s. */
  readonly perSecond: number;
  readonly subscribers: number;
  readonly sent: number;
  readonly gaps: number;
}

/** The jobs of one name, summed over the members that answered. */
export interface JobSummary {
  readonly name: string;
  readonly waiting: number;
  readonly oldestWaitingMs: number;
  readonly running: number;
  readonly slots: number;
  readonly finished: number;
  readonly failed: number;
  readonly repeated: number;
}

export interface ProgramSummary {
  readonly name: string;
  readonly version: string;
  readonly backend: string;
  readonly warnings: readonly {
    readonly code: string;
    readonly count: number;
    readonly message: string;
    readonly agoMs: number;
  }[];
}

/** The answer of /v1/hearsay/programs/:name. */
export interface MemberProgram extends Omit<ProgramSummary, 'name'> {
  readonly jobs?: readonly JobSummary[];
}

/** The answer of /v1/hearsay/programs. */
export interface ProgramsSummary {
  /** The number of living members. */
  readonly living: number;
  /** The members that answered. */
  readonly members: readonly ProgramSummary[];
  /** The members that were asked, and gave no valid report. */
  readonly silent: readonly string[];
  /** All topics together, including those that `topics` lacks. */
  readonly allTopics: TopicSummary;
  /** The busiest topics. */
  readonly topics: readonly TopicSummary[];
  /** The longest wait first. Absent from an agent whose version does not report jobs. */
  readonly jobs?: readonly JobSummary[];
  /** The number of members whose reports have all their jobs. */
  readonly jobReports?: number;
}

export const NO_REPORT = 'no report: it is busy, or runs other software';

export function rateText(perSecond: number): string {
  return perSecond.toFixed(perSecond > 0 && perSecond < 10 ? 1 : 0);
}

/** Describes one member's part in each name of jobs, for example `['mail', 'jobs: 3 running in 4 slots']`. */
export function jobsOfMember(jobs: readonly JobSummary[]): [name: string, text: string][] {
  return jobs.map(({ name, running, slots, waiting, finished, failed }) => {
    const asWorker = slots > 0 ? [`${running} running in ${slots} ${slots === 1 ? 'slot' : 'slots'}`] : [];
    const isSender = slots === 0 || waiting + finished + failed > 0;
    const asSender = isSender ? [`${waiting} waiting, ${finished} finished, ${failed} failed`] : [];
    return [name, `jobs: ${[...asWorker, ...asSender].join('; ')}`];
  });
}

/** Says that the figures lack some members; undefined when they do not. */
export function coverageOf({ living, members }: ProgramsSummary): string | undefined {
  return members.length < living ? `From the reports of ${members.length} of ${living} members.` : undefined;
}

/** Says that jobs may be missing, because members are silent, too old, or have too many names; else undefined. */
export function jobCoverageOf({ living, jobReports = 0 }: ProgramsSummary): string | undefined {
  if (jobReports >= living) return undefined;
  return `Jobs and slots may be missing: ${jobReports} of ${living} members have reported all of theirs.`;
}
