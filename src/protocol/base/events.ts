import { type GossipEvent, MEMBER_EVENTS, type MemberEvent } from './types.ts';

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
