import type { RawLinks } from '../calls/raw-links.ts';
import type { Clock } from '../util/clock.ts';
import type { WarningCode } from '../util/errors.ts';
import type { Notice } from './wire.ts';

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
  /** Queues a valid chunk of `count` messages for the listeners, and calls `taken` when they have had them. */
  deliver(from: string, chunk: Uint8Array, count: number, taken: () => void): void;
  /** Queues a gap behind the messages so far. */
  gap(reason: 'loss' | 'overflow'): void;
  /** Resolves with the members that have not answered in time. Never rejects. */
  notify(members: readonly string[], notice: Notice): Promise<readonly string[]>;
  /** Sends a topic and its data as a reliable message. Resolves with false when the member has no topics. */
  sendReliable(member: string, frame: Uint8Array): Promise<boolean>;
  warn(code: WarningCode, member: string, message: string): void;
}
