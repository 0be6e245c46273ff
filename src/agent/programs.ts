import type { Clock } from '../core/util/clock.ts';
import { hashOf } from '../core/util/rendezvous.ts';
import type { Cluster, ProgramReport, ShardActivity, TopicStats } from '../index.ts';
import { problemsIn } from './program-problems.ts';
import type { ProgramProblem } from './view/messages.ts';
import type { JobSummary, ProgramSummary, ProgramsSummary, TopicSummary } from './view/program-words.ts';

/** Maximum number of members that one survey asks. */
const ASKED_MAX = 256;
const TOPICS_MAX = 100;
/** All readers share a survey for this long, plus REUSE_PER_MEMBER_MS for each member that it has asked, ms. */
const REUSE_MS = 1000;
const REUSE_PER_MEMBER_MS = 25;
/** An older survey says nothing about the present, ms. */
const STALE_MS = 20_000;

/** Collects the reports of the members' programs. It has no timer, so it sends nothing while nobody looks. */
export class Programs {
  readonly #cluster: Cluster;
  readonly #clock: Clock;
  #survey: Promise<ProgramsSummary> | undefined;
  #dueMs = 0;
  #activity = { byName: new Map<string, ShardActivity[]>(), atMs: 0 };
  #problems: readonly ProgramProblem[] = [];

  constructor(cluster: Cluster, clock: Clock) {
    this.#cluster = cluster;
    this.#clock = clock;
  }

  read(): Promise<ProgramsSummary> {
    if (!this.#survey || this.#clock.now() >= this.#dueMs) this.#survey = this.#ask();
    return this.#survey;
  }

  /** The problems that the latest survey has found, if that is recent. */
  get problems(): readonly ProgramProblem[] {
    return this.#clock.now() - this.#activity.atMs < STALE_MS ? this.#problems : [];
  }

  /** Adds the calls and actors of the latest survey, if that is recent, to the status of a set of shards. */
  withActivity<T extends { readonly name: string }>(status: T): T & { activity?: Omit<ShardActivity, 'name'> } {
    const all = this.#clock.now() - this.#activity.atMs < STALE_MS && this.#activity.byName.get(status.name);
    if (!all) return status;
    return {
      ...status,
      activity: { calls: sum(all, 'calls'), errors: sum(all, 'errors'), actors: sum(all, 'actors') },
    };
  }

  async #ask(): Promise<ProgramsSummary> {
    const living = this.#cluster.members();
    // The hash picks members of every role, and the same ones each time, so that the figures do not jump.
    const asked = living
      .map(({ name, isSelf }) => ({ name, rank: isSelf ? -1 : hashOf(name) }))
      .sort((a, b) => a.rank - b.rank)
      .slice(0, ASKED_MAX)
      .map(({ name }) => name)
      .sort();
    this.#dueMs = Number.POSITIVE_INFINITY;
    // The call rejects when this member cannot ask, as without extensions. All members are then listed as silent.
    const reports = await this.#cluster.admin.programs(asked).catch(() => new Map<string, ProgramReport>());
    const atMs = this.#clock.now();
    this.#dueMs = atMs + REUSE_MS + REUSE_PER_MEMBER_MS * asked.length;
    const all = [...reports.values()];
    this.#problems = problemsIn(reports);
    this.#activity = {
      byName: grouped(
        all.flatMap(({ shards }) => shards),
        'name',
      ),
      atMs,
    };
    const byTopic = grouped(
      all.flatMap(({ topics }) => topics),
      'topic',
    );
    const total = topicOf('', byTopic.get('') ?? []);
    const topics = [...byTopic].flatMap(([topic, stats]) => (topic === '' ? [] : topicOf(topic, stats)));
    return {
      living: living.length,
      members: asked.flatMap((name) => programOf(name, reports.get(name)) ?? []),
      silent: asked.filter((name) => !reports.has(name)),
      // Each topic's rate may come from another receiver, so their sum can exceed what any one member has counted.
      allTopics: { ...total, perSecond: Math.max(total.perSecond, sum(topics, 'perSecond')) },
      topics: topics
        .sort((a, b) => b.perSecond - a.perSecond || b.gaps - a.gaps || (a.topic < b.topic ? -1 : 1))
        .slice(0, TOPICS_MAX),
      jobs: [
        ...grouped(
          all.flatMap(({ jobs = [] }) => jobs),
          'name',
        ),
      ]
        .map(([name, stats]) => jobsOf(name, stats))
        .sort((a, b) => b.oldestWaitingMs - a.oldestWaitingMs || (a.name < b.name ? -1 : 1)),
      jobReports: all.filter(({ jobs, jobNames }) => jobs && jobs.length === jobNames).length,
    };
  }
}

function programOf(name: string, report: ProgramReport | undefined): ProgramSummary | undefined {
  return report && { name, version: report.version, backend: report.backend, warnings: report.warnings };
}

function topicOf(topic: string, all: readonly TopicStats[]): TopicSummary {
  // A receiver also counts the messages of senders that were not asked, or that have no report.
  const perSecond = Math.max(sum(all, 'sentPerSecond'), ...all.map((stats) => stats.receivedPerSecond));
  return { topic, perSecond, subscribers: sum(all, 'subscribers'), sent: sum(all, 'sent'), gaps: sum(all, 'gaps') };
}

function jobsOf(name: string, all: readonly JobSummary[]): JobSummary {
  return {
    name,
    waiting: sum(all, 'waiting'),
    oldestWaitingMs: Math.max(...all.map(({ oldestWaitingMs }) => oldestWaitingMs)),
    running: sum(all, 'running'),
    slots: sum(all, 'slots'),
    finished: sum(all, 'finished'),
    failed: sum(all, 'failed'),
    repeated: sum(all, 'repeated'),
  };
}

function sum<K extends string>(all: readonly Readonly<Record<K, number>>[], key: K): number {
  return all.reduce((total, one) => total + one[key], 0);
}

function grouped<T, K extends keyof T>(all: readonly T[], key: K): Map<T[K], T[]> {
  const groups = new Map<T[K], T[]>();
  for (const one of all) {
    const group = groups.get(one[key]) ?? [];
    group.push(one);
    groups.set(one[key], group);
  }
  return groups;
}
