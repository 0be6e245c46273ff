import { type GossipEvent, type MemberEvent, ROW_EVENTS } from './types.ts';

const NAMES: ReadonlySet<string> = new Set(ROW_EVENTS);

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
