import { VERSION } from '../../../core/util/version.ts';
import type { ClusterStats } from '../../bridge/stats.ts';
import { isRecord } from '../../input/checks.ts';
import { TOPICS_LISTED_MAX, type TopicStats } from '../topics/topic-counters.ts';
import { WARNING_CHARACTERS_MAX, type WarningStats } from './warning-log.ts';

/** Each of a report's three lists is cut to this much JSON, so that the report fits into one answer. */
const LIST_BYTES_MAX = 20_000;
const LIST_LENGTH_MAX = 1 + TOPICS_LISTED_MAX;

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
}

export function programReportOf({ backend, warnings = [], topics = [], shards = [] }: ClusterStats): ProgramReport {
  const activities = shards
    .map(({ name, recentCalls: calls = 0, recentErrors: errors = 0, actors = 0 }) => ({ name, calls, errors, actors }))
    .sort((a, b) => b.errors - a.errors || b.calls - a.calls);
  return { version: VERSION, backend, warnings: cut(warnings), topics: cut(topics), shards: cut(activities) };
}

function cut<T>(list: readonly T[]): T[] {
  let bytes = 0;
  return list.slice(0, LIST_LENGTH_MAX).filter((entry) => {
    bytes += Buffer.byteLength(JSON.stringify(entry)) + 1;
    return bytes <= LIST_BYTES_MAX;
  });
}

/** Validates another member's answer. */
export function isProgramReport(value: unknown): value is ProgramReport {
  const counters = ['subscribers', 'sent', 'received', 'gaps', 'sentPerSecond', 'receivedPerSecond'];
  return (
    hasFields(value, ['version', 'backend'], []) &&
    isList(value['warnings'], ['code', 'message'], ['count', 'agoMs']) &&
    isList(value['topics'], ['topic'], counters) &&
    isList(value['shards'], ['name'], ['calls', 'errors', 'actors'])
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
