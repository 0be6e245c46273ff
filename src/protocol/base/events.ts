import type { GossipEvent, MemberInfo } from './types.ts';

/** Everything that can happen to a member. */
export const MEMBER_EVENTS = ['join', 'update', 'alive', 'suspect', 'dead', 'leave', 'stall', 'resume'] as const;
export type MemberEventName = (typeof MEMBER_EVENTS)[number];
export interface MemberEvent {
  readonly type: MemberEventName;
  readonly member: MemberInfo;
}

const NAMES: ReadonlySet<string> = new Set(MEMBER_EVENTS);

/** Events about members, which a program must not lose. */
export function isMemberEvent(event: GossipEvent): event is MemberEvent {
  return NAMES.has(event.type);
}

/**
 * Bytes of an event that came from the network, so that others decide about their number. The rest of an
 * event is small.
 */
export function payloadBytes(event: GossipEvent): number {
  return 'payload' in event ? event.payload.length : 0;
}
