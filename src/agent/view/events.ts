import type { LiveEventKind } from './messages.ts';

/**
 * Maximum number of program messages among the kept events. Programs may send any number, which must not displace the
 * cluster's own events.
 */
const MESSAGES_MAX = 64;

/** The latest events, oldest first: at most `max`, of which at most MESSAGES_MAX are messages. */
export function latestEvents<T extends { readonly kind: LiveEventKind }>(events: readonly T[], max: number): T[] {
  let surplus = events.filter(({ kind }) => kind === 'message').length - MESSAGES_MAX;
  return events.filter(({ kind }) => kind !== 'message' || surplus-- <= 0).slice(-max);
}

/** What operators are shown for the events of a cluster. */
export const EVENT_KINDS = {
  join: 'joined',
  update: 'updated',
  suspect: 'suspected',
  alive: 'answered',
  dead: 'failed',
  leave: 'left',
  stall: 'blocked',
  resume: 'unblocked',
  message: 'message',
  conflict: 'conflict',
} as const;

type CheckStatus = Extract<LiveEventKind, 'passing' | 'warning' | 'critical' | 'draining'>;

/**
 * The kind of event for a change of an instance's status. A change from draining to passing means that somebody has
 * ended the drain, not that a check has recovered.
 */
export function checkEventKind(status: CheckStatus, before: CheckStatus): LiveEventKind {
  return status === 'passing' && before === 'draining' ? 'undrained' : status;
}
