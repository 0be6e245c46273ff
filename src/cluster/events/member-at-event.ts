import type { MemberEventName, MemberInfo } from '../../protocol/base/types.ts';
import { STATUS } from '../../wire/constants.ts';
import { MemberRow } from '../members/member-row.ts';

const STATUS_AT = { alive: STATUS.alive, suspect: STATUS.suspect, dead: STATUS.dead, leave: STATUS.left } as const;

/**
 * Returns the member as it was at the time of an event. The table merges a whole batch before it reports, so the row of
 * an event may already show a later change of the same member, which has an event of its own.
 */
export function memberAt(type: MemberEventName, row: MemberInfo): MemberInfo {
  const living = row.status === STATUS.suspect ? STATUS.suspect : STATUS.alive;
  const status = type in STATUS_AT ? STATUS_AT[type as keyof typeof STATUS_AT] : living;
  const stalled = type === 'stall' || (type !== 'resume' && row.stalled);
  if (status === row.status && stalled === row.stalled) return row;
  return { ...(row instanceof MemberRow ? row.toInfo() : row), status, stalled };
}
