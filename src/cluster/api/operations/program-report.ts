import { VERSION } from '../../../core/util/version.ts';
import type { ClusterStats } from '../../bridge/stats.ts';
import { isRecord } from '../../input/checks.ts';
import type { JobStats } from '../calls/job-workers.ts';
import { TOPICS_LISTED_MAX, type TopicStats } from '../topics/topic-counters.ts';
import { WARNING_CHARACTERS_MAX, type WarningStats } from './warning-log.ts';

/** A report must fit into one answer. So three of its lists are cut to this much JSON, and the jobs get the rest. */
const LIST_BYTES_MAX = 20_000;
const REPORT_BYTES_MAX = 3 * LIST_BYTES_MAX;
const LIST_LENGTH_MAX = 1 + TOPICS_LISTED_MAX;
const FULLEST_MAPS = 3;

/** What one member does with the shards, singleton or actors of one name. */
export interface ShardActivity {
  /** The name that was given to shards(), singleton() or actors(). */
  readonly name: string;
  /** The calls that this member has finished in the last 30 to 60 s. */
  readonly calls: number;
  /** Those of `calls` that failed. A call that an actor refused or its caller aborted has not failed. */
  readonly errors: number;
  /** The actors in this member's memory. */
  readonly actors: number;
}

/** What a member's program runs on, and what it does. Each list has at most 51 entries. */
export interface ProgramReport {
  /** The version of hearsay. */
  readonly version: string;
  /** 'native', or 'js' without the addon. */
  readonly backend: string;
  /** Its warnings, the latest first. */
  readonly warnings: readonly WarningStats[];
  /** All its topics together, then the busiest. */
  readonly topics: readonly TopicStats[];
  /** Its shards, singletons and actors, those with the most errors first. */
  readonly shards: readonly ShardActivity[];
  /** Its jobs, the busiest names first. Absent if its version does not report them. */
  readonly jobs?: readonly JobStats[];
  /** The number of its job names, including those that `jobs` has no room for. */
  readonly jobNames?: number;
  /** Its health score, from 0 (healthy) to 7. Absent if its version does not report it. */
  readonly health?: number;
  /** Its three fullest maps, each with the highest share of a limit that it uses, from 0 to 1. */
  readonly fullestMaps?: readonly { readonly name: string; readonly used: number }[];
  /** At an agent, the number of files that it cannot save. */
  readonly unsavedFiles?: number;
}

export function programReportOf(
  { backend, warnings = [], topics = [], shards = [], jobs = [], health, maps = [] }: ClusterStats,
  unsavedFiles?: number,
): ProgramReport {
  const activities = shards
    .map(({ name, recentCalls: calls = 0, recentErrors: errors = 0, actors = 0 }) => ({ name, calls, errors, actors }))
    .sort((a, b) => b.errors - a.errors || b.calls - a.calls);
  const fullestMaps = maps
    .map(({ name, used }) => ({ name, used: Math.max(...Object.values(used)) }))
    .sort((a, b) => b.used - a.used)
    .slice(0, FULLEST_MAPS);
  const state = { health, fullestMaps, ...(unsavedFiles !== undefined && { unsavedFiles }) };
  const lists = { warnings: cut(warnings), topics: cut(topics), shards: cut(activities) };
  const report = { version: VERSION, backend, ...state, ...lists };
  const busiest = jobs.toSorted((a, b) => b.waiting - a.waiting || b.running - a.running || b.finished - a.finished);
  const bytesLeft = REPORT_BYTES_MAX - Buffer.byteLength(JSON.stringify(report));
  return { ...report, jobs: cut(busiest, bytesLeft), jobNames: jobs.length };
}

function cut<T>(list: readonly T[], bytesMax = LIST_BYTES_MAX): T[] {
  let bytes = 0;
  return list.slice(0, LIST_LENGTH_MAX).filter((entry) => {
    bytes += Buffer.byteLength(JSON.stringify(entry)) + 1;
    return bytes <= bytesMax;
  });
}

/** Validates another member's answer. */
export function isProgramReport(value: unknown): value is ProgramReport {
  const counters = ['subscribers', 'sent', 'received', 'gaps', 'sentPerSecond', 'receivedPerSecond'];
  const ofJobs = ['waiting', 'oldestWaitingMs', 'running', 'slots', 'finished', 'failed', 'repeated'];
  return (
    hasFields(value, ['version', 'backend'], []) &&
    isList(value['warnings'], ['code', 'message'], ['count', 'agoMs']) &&
    isList(value['topics'], ['topic'], counters) &&
    isList(value['shards'], ['name'], ['calls', 'errors', 'actors']) &&
    isList(value['fullestMaps'] ?? [], ['name'], ['used']) &&
    (value['jobs'] === undefined || isList(value['jobs'], ['name'], ofJobs))
  );
}

function isList(list: unknown, texts: string[], numbers: string[]): boolean {
  return Array.isArray(list) && list.length <= LIST_LENGTH_MAX && list.every((one) => hasFields(one, texts, numbers));
}

function hasFields(value: unknown, texts: string[], numbers: string[]): value is Record<string, unknown> {
  const isText = (field: unknown): boolean => typeof field === 'string' && field.length <= WARNING_CHARACTERS_MAX;
  const isAmount = (field: unknown): boolean => typeof field === 'number' && field >= 0 && field < 2 ** 53;
  return isRecord(value) && texts.every((key) => isText(value[key])) && numbers.every((key) => isAmount(value[key]));
}
