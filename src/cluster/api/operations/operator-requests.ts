import type { Registration } from '../../../features/registry/registration.ts';
import type { ClusterStats } from '../../bridge/stats.ts';
import type { SuspicionReport } from '../../bridge/suspicion-report.ts';
import { isRecord } from '../../input/checks.ts';
import { programReportOf } from './program-report.ts';

/** What ClusterAdmin asks the application thread of another member. Request and answer are JSON. */
export type OperatorRequest =
  | { readonly what: 'maps' | 'drainShards' | 'program' }
  | { readonly what: 'failedInstances'; readonly pruned: readonly string[] }
  | { readonly what: 'silentHosts'; readonly olderThanMs: number }
  | { readonly what: 'pruneHosts'; readonly names: readonly string[] }
  | { readonly what: 'suspicion'; readonly name: string }
  | { readonly what: 'drain'; readonly service: string | undefined; readonly undo: boolean };

/** The parts of a node that are needed to answer an operator's request. */
export interface OperatorPort {
  stats(): Promise<ClusterStats>;
  mapNames(): readonly string[];
  /** The living members that have opened a map, as every host of a singleton has. */
  possibleHosts(): readonly string[];
  /** The instances that this node has registered. */
  instances(): readonly Registration[];
}

export interface OperatorShards {
  /**
   * Starts draining this node's shards, and returns how many will move. If this node is the only host of a set of
   * shards, the drain is refused and the result is the name of that set.
   */
  startDrain(): number | string;
  silentHosts(): readonly (readonly [name: string, ms: number])[];
  prune(names: readonly string[]): void;
}

/** Returns the failures that an agent lists. It gets the names of the members that the asking agent has pruned. */
export type FailureReporter = (pruned: readonly unknown[]) => unknown;

/** Maximum number of names in one answer, so that the answer stays within its size limit. */
const NAMES_MAX = 200;

/**
 * Answers an operator's request, which is untrusted network input. Returns undefined when this version of hearsay does
 * not know the request.
 */
export async function answerOperator(
  port: OperatorPort,
  shards: OperatorShards,
  admin: {
    suspicions(): Promise<readonly SuspicionReport[]>;
    readonly failedInstances: FailureReporter | undefined;
    readonly unsavedFiles: (() => number) | undefined;
  },
  request: unknown,
): Promise<unknown> {
  const fields: Record<string, unknown> = isRecord(request) ? request : {};
  const { what, name, service, undo, pruned, olderThanMs, names } = fields;
  if (what === 'maps') return port.mapNames().slice(0, NAMES_MAX);
  if (what === 'program') return programReportOf(await port.stats(), admin.unsavedFiles?.());
  if (what === 'suspicion') return (await admin.suspicions()).find((one) => one.name === name) ?? null;
  if (what === 'failedInstances') return admin.failedInstances?.(Array.isArray(pruned) ? pruned : []);
  if (what === 'drainShards') return shards.startDrain();
  if (what === 'silentHosts' && typeof olderThanMs === 'number') {
    const silent = shards.silentHosts().flatMap(([host, ms]) => (ms >= olderThanMs ? host : []));
    return [...new Set(silent)].slice(0, NAMES_MAX);
  }
  if (what === 'pruneHosts' && Array.isArray(names)) return shards.prune(names);
  if (what !== 'drain') return undefined;
  const chosen = port.instances().filter((one) => service === undefined || one.name === service);
  for (const registration of chosen) registration.hold(undo !== true);
  return chosen.length;
}

const OUTCOMES: readonly unknown[] = ['waiting', 'answered', 'failed', 'left'];
const STEPS: readonly unknown[] = ['unanswered', 'suspected', 'confirmed', 'answered', 'failed', 'left'];

/** Validates that another member's answer has the shape of a SuspicionReport. */
export function isSuspicionReport(value: unknown): value is SuspicionReport {
  if (!isRecord(value)) return false;
  const { name, startedAt, longestMs, shortestMs, outcome, steps } = value;
  const isStep = (step: unknown): boolean =>
    isRecord(step) &&
    STEPS.includes(step['kind']) &&
    typeof step['by'] === 'string' &&
    [step['afterMs'], step['leftMs']].every(Number.isFinite);
  return (
    typeof name === 'string' &&
    [startedAt, longestMs, shortestMs].every(Number.isFinite) &&
    OUTCOMES.includes(outcome) &&
    Array.isArray(steps) &&
    steps.every(isStep)
  );
}
