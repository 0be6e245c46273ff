import type { RawLinks } from '../../core/calls/raw-links.ts';
import type { Clock } from '../../core/util/clock.ts';
import type { WarningCode } from '../../core/util/errors.ts';
import type { Loss } from './wire.ts';

/** Which subscriptions a gap concerns. */
export type GapScope =
  /** Those that match a lost topic, and are older than its loss. */
  | { readonly losses: readonly Loss[] }
  /** Those whose topics a publisher has learned of too late: after the first of these syncs, and up to the second. */
  | { readonly syncIds: readonly [after: number, last: number] };

/** What routed topics need from their Cluster. */
export interface TopicsPort {
  readonly name: string;
  readonly clock: Clock;
  readonly links: RawLinks;
  random(): number;
  /** Calls `run` when the running code and its promises have finished. */
  afterTask(run: () => void): void;
  /** The names of the other living members that run hearsay. */
  members(): string[];
  /** True while a member that was declared dead may still return to its links and queues (see Outages). */
  isAway(member: string): boolean;
  /** Queues a valid chunk of `count` messages for the listeners, and calls `taken` when they have had them. */
  deliver(from: string, chunk: Uint8Array, count: number, taken: () => void): void;
  /** Keeps the member's events from the listeners, until they have got its messages up to the call of the result. */
  holdEvents(member: string): () => void;
  /** Queues a gap behind the messages so far. */
  gap(reason: 'loss' | 'overflow', scope: GapScope): void;
  /** Resolves with the answers that have come in time, by member. Never rejects. */
  notify(members: readonly string[], notice: Uint8Array): Promise<ReadonlyMap<string, Uint8Array>>;
  warn(code: WarningCode, member: string, message: string): void;
}
