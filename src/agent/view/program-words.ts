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
}

export const NO_REPORT = 'no report: it is busy, or runs other software';

export function rateText(perSecond: number): string {
  return perSecond.toFixed(perSecond > 0 && perSecond < 10 ? 1 : 0);
}

/** Says that the figures lack some members; undefined when they do not. */
export function coverageOf({ living, members }: ProgramsSummary): string | undefined {
  return members.length < living ? `From the reports of ${members.length} of ${living} members.` : undefined;
}
