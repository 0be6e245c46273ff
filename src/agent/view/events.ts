import type { LiveEventKind } from './messages.ts';

/** Programs may send any number of messages, and those must not push out what happened to the cluster. */
const MESSAGES_MAX = 64;

/** The latest events, oldest first: at most `max`, of which few are messages. */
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

/** An instance that passes after a drain was put back by somebody; no check has changed. */
export function checkEventKind(status: CheckStatus, before: CheckStatus): LiveEventKind {
  return status === 'passing' && before === 'draining' ? 'undrained' : status;
}
