// The differences from the last release that are intended. A release empties this list.
import type { Observation } from './costs.ts';

export interface Accepted {
  readonly observation: Observation;
  readonly cases: RegExp;
  /** The highest value that the reason explains. */
  readonly atMost: number;
  readonly reason: string;
}

export const ACCEPTED: readonly Accepted[] = [
  {
    observation: 'order: leave after message',
    cases: /leaves in a cut/,
    atMost: 1,
    reason: 'The last messages of a member come before its leave, and not after it (topic-5).',
  },
  {
    observation: 'highest: attempt',
    cases: /^everything heavy|^alarms .* kills:[1-9]/,
    atMost: 2,
    reason: 'A handler that a crash or a handoff has cut short must see that it may have run before (actor-10).',
  },
  {
    observation: 'ms: alarm late',
    cases: /^everything heavy kill:b kill:c/,
    atMost: 10_000,
    reason:
      'A burst starts 250 ms later, to protect a shared service. Here the second crash then hits its retries, which take turns.',
  },
  {
    observation: 'ms: shutdown()',
    cases: /returns a job of a queue, shutdown/,
    atMost: 6000,
    reason: 'Its backlog gets 2.5 s before the pool ends, in which 125 more jobs succeed (shutdown-2).',
  },
  {
    observation: 'warning: HEARSAY_SHUTDOWN',
    cases: /returns a job of a queue, shutdown/,
    atMost: 2,
    reason: 'The jobs that fail after the pool has ended are a warning, and no unhandled rejection.',
  },
  {
    observation: 'warning: HEARSAY_SHUTDOWN',
    cases: /^everything heavy .*leave/,
    atMost: 1,
    reason: 'A listener of a late send() that is cut off is named (shutdown-3).',
  },
  {
    observation: 'warning: HEARSAY_SHARD_LOST',
    cases: /^everything heavy cut3:b leave:b/,
    atMost: 2,
    reason: 'Both sides of the cut have answered calls. Two members report five such shards, where one reported four.',
  },
];
