import { REJECT } from '../../wire/constants.ts';
import { MEMBER_EVENTS, type MemberEventName } from './types.ts';

/** Names of REJECT, by code. */
export const REJECT_NAMES: readonly string[] = Object.keys(REJECT);
/**
 * The reason under which a message from a non-member's address is counted in `rejected`. Unlike the other reasons it is
 * not a REJECT code, because the codec does not look at addresses.
 */
const NOT_MEMBER = 'notMember';

/** Upper bounds of the buckets of the round-trip histogram. One more bucket counts all longer round trips. */
export const ROUND_TRIP_BOUNDS_MS: readonly number[] = [0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500];

/** Bytes exchanged with one other zone, in packets and in the streams that this member opened. */
export interface ZoneBytes {
  /** To that zone. */
  sent: number;
  /** From that zone. */
  received: number;
}

/**
 * What the engine did, and what it dropped for which reason. All counters start at its creation. The engine
 * writes to this plain object: copy it to keep the present values.
 */
export interface EngineStats {
  /** Datagrams received. */
  packetsReceived: number;
  /** Bytes of the datagrams received. */
  bytesReceived: number;
  /** Datagrams sent. */
  packetsSent: number;
  /** Bytes of the datagrams sent. */
  bytesSent: number;
  /**
   * Dropped datagrams and stream bodies, counted by the name of the reason (see REJECT). The exception is `collision`,
   * which counts individual records within messages.
   */
  readonly rejected: Record<string, number>;
  /**
   * Parts that were skipped while the rest of their message was used: compound parts of an unknown type, and push/pull
   * entries with a field outside its limits.
   */
  skippedParts: number;
  /** Events about members, this node included, by the name of the event. */
  readonly memberEvents: Record<MemberEventName, number>;

  /** Probes started. */
  probesSent: number;
  /** Probes that were answered. */
  probesAcked: number;
  /** Probes that were answered late, or only after other members were asked. */
  probesAckedIndirectly: number;
  /** Probes that were answered only over a stream: packets are probably blocked. */
  probesAckedByStream: number;
  /** Probes that ended in an accusation of the member. */
  probesFailed: number;
  /** Round-trip times of directly answered probes: a counter per bucket of ROUND_TRIP_BOUNDS_MS, and their sum. */
  readonly roundTrips: { readonly counts: number[]; sumMs: number };
  /** Probes whose target left or died while the probe ran. They count as neither successful nor failed. */
  probesMoot: number;
  /** Unanswered probes for which this node blamed itself instead of suspecting the target (protocol §24.2). */
  probesDoubted: number;
  /**
   * Protocol periods in which most unverified members (see UnverifiedMembers) did not answer. That suggests that
   * somebody announces spoofed members.
   */
  waryPeriods: number;
  /** Periodic work that was skipped because timers were late. */
  ticksShed: number;
  /**
   * Times that this node postponed a suspicion or a dead declaration of an unresponsive member, for example because a
   * late timer showed that this process itself had been paused (protocol §12.3).
   */
  verdictsDeferred: number;
  /** Nacks from members that probed for this node and got no ack. */
  nacksReceived: number;
  /** Nacks sent: this node probed a target on behalf of another member, and got no ack. */
  nacksSent: number;
  /** Requests from other members for an indirect probe. */
  relaysAsked: number;
  /** Refused requests to probe for others: too many were running, or the target is not a member. */
  relaysRefused: number;
  /** Acks of indirect probes that were forwarded to the member that asked. */
  acksForwarded: number;
  /**
   * Requests that we did not answer, because the datagram that carried them had used up its budget of answers
   * (ANSWERS_MAX packets, or ANSWER_RATIO times its own size).
   */
  answersRefused: number;
  /**
   * Updates that were not passed on to other zones, because there were too many. Those zones get them through a state
   * exchange.
   */
  zoneNewsHeld: number;
  /** Bytes sent to and received from each other zone, by the zone's name. */
  readonly zoneBytes: Record<string, ZoneBytes>;
  /**
   * Accusations that were ignored, because the accuser is not in the accused member's zone, or because too many
   * accusations were already waiting to be checked.
   */
  accusationsRefused: number;
  /** Acks and nacks with a sequence number for which nobody waits. */
  acksUnknown: number;
  /** Pings that were addressed to another member's name, which means that the sender has an outdated address. */
  pingsForOthers: number;

  /** Suspicion timers started, after this node's own probe or another member's accusation. */
  suspicionsStarted: number;
  /** Confirmations of a running suspicion by a further accuser. */
  suspicionsConfirmed: number;
  /** Suspicions that expired, so that this node declared the member dead. */
  suspicionsExpired: number;
  /** Accusations against this node that it refuted with a higher incarnation. */
  refutations: number;
  /** Updates that claimed a member's name for another address. */
  conflicts: number;
  /** The `dead` events in which the member had crashed. In all other `dead` events it had fallen silent. */
  membersCrashed: number;
  /** Pings to failed members, to find those that are back. */
  rejoinPings: number;
  /** Accusations by other members that this node checked, by pinging the accused, before it applied them. */
  accusationsChecked: number;
  /** Those among `accusationsChecked` in which the accused member answered. */
  accusationsAnswered: number;
  /** Repair attempts, by packet or by state exchange, with a ring neighbour whose member list differed from ours. */
  repairs: number;
  /** Dead or left members that were removed from the member table. */
  membersReaped: number;
  /** Alive records that the alive filter has refused. */
  refusedByAliveFilter: number;
  /** Packets, streams and members from outside `allowedCidrs`. */
  refusedByCidr: number;
  /** Membership updates that were refused because the table already held `membersMax` members. */
  refusedByMembersMax: number;
  /** Newcomers that only an unknown sender had announced, and that did not answer our validation ping. */
  newcomersRefused: number;

  /** Packets that were sent only to carry gossip. */
  gossipPackets: number;
  /** Entries added to the gossip queue. */
  broadcastsQueued: number;
  /** Broadcasts that were removed because the queue was full. */
  broadcastsEvicted: number;
  /** Broadcasts that were replaced by a newer update about the same member. */
  broadcastsInvalidated: number;
  /** Transmissions of entries of the gossip queue. Each entry is sent several times. */
  broadcastsTransmitted: number;
  /** Broadcasts of programs that arrived, duplicates included. */
  rumorsReceived: number;
  /** Those among `rumorsReceived` that this node had already seen. */
  rumorsDuplicate: number;
  /** Probes of the successor on the ring. */
  ringProbesSent: number;
  /** Ring probes that were answered. */
  ringProbesAcked: number;
  /** Ring probes that failed. */
  ringProbesFailed: number;
  /** Unanswered ring probes for which this node blamed itself instead of suspecting the target. */
  ringProbesDoubted: number;
  /** Heartbeats sent to the predecessor on the ring. */
  ringBeatsSent: number;
  /** Heartbeats received from others. */
  ringBeatsReceived: number;
  /** Packets with urgent updates, which did not wait for the next gossip tick. */
  urgentPackets: number;
  /** Messages delivered to layers. */
  layerMessagesReceived: number;
  /** Messages for layers that were dropped, because the sender is not a member or they exceed the layer's limits. */
  layerMessagesRefused: number;
  /** Messages for a layer that this node does not have. */
  layerMessagesUnknown: number;
  /** Answers that a layer tried to send, but that were dropped because they exceeded the layer's limits. */
  layerAnswersRefused: number;
  /** Layers that were stopped because they threw or took too long. */
  layersStopped: number;
  /** Messages for the program that were sent to this node. */
  userMessagesReceived: number;

  /** Push/pulls that this node opened, joins included. */
  pushPullsStarted: number;
  /** Push/pulls that were completed, whichever side opened them. */
  pushPullsMerged: number;
  /** Push/pulls that ended with an error. */
  pushPullsFailed: number;
  /** Push/pulls that failed the version check, or that the merge filter refused. */
  pushPullsRefused: number;
  /** Delta push-pulls that we opened. They are also counted as push/pulls. */
  syncsStarted: number;
  /** Delta push-pulls from others in which nothing differed. */
  syncsEqual: number;
  /** Delta push-pulls in which we sent all our rows, because most of them differed. */
  syncsWhole: number;
  /** Member rows sent in delta push-pulls. */
  syncRowsSent: number;
  /** Member rows received in delta push-pulls. */
  syncRowsReceived: number;
  /** Bytes sent in delta push-pulls, before encryption and label. */
  syncBytesSent: number;
  /** Bytes received in delta push-pulls, without encryption and label. */
  syncBytesReceived: number;
  /** Streams that were dropped: malformed, over a limit, or from a sender that is not allowed. */
  streamsRejected: number;
  /** Replies that arrived for an unknown stream exchange. */
  streamRepliesUnknown: number;
}

/** Statistics in which everything is zero. */
export function createStats(): EngineStats {
  return {
    packetsReceived: 0,
    bytesReceived: 0,
    packetsSent: 0,
    bytesSent: 0,
    rejected: Object.fromEntries(REJECT_NAMES.slice(1).map((name) => [name, 0])),
    skippedParts: 0,
    memberEvents: Object.fromEntries(MEMBER_EVENTS.map((name) => [name, 0])) as EngineStats['memberEvents'],
    probesSent: 0,
    probesAcked: 0,
    probesAckedIndirectly: 0,
    probesAckedByStream: 0,
    probesFailed: 0,
    roundTrips: { counts: new Array(ROUND_TRIP_BOUNDS_MS.length + 1).fill(0), sumMs: 0 },
    probesMoot: 0,
    probesDoubted: 0,
    waryPeriods: 0,
    ticksShed: 0,
    verdictsDeferred: 0,
    nacksReceived: 0,
    nacksSent: 0,
    relaysAsked: 0,
    relaysRefused: 0,
    acksForwarded: 0,
    answersRefused: 0,
    zoneNewsHeld: 0,
    // No prototype, because a zone may have a name such as "constructor".
    zoneBytes: Object.create(null),
    accusationsRefused: 0,
    acksUnknown: 0,
    pingsForOthers: 0,
    suspicionsStarted: 0,
    suspicionsConfirmed: 0,
    suspicionsExpired: 0,
    refutations: 0,
    conflicts: 0,
    membersCrashed: 0,
    rejoinPings: 0,
    accusationsChecked: 0,
    accusationsAnswered: 0,
    repairs: 0,
    membersReaped: 0,
    refusedByAliveFilter: 0,
    refusedByCidr: 0,
    refusedByMembersMax: 0,
    newcomersRefused: 0,
    gossipPackets: 0,
    broadcastsQueued: 0,
    broadcastsEvicted: 0,
    broadcastsInvalidated: 0,
    broadcastsTransmitted: 0,
    rumorsReceived: 0,
    rumorsDuplicate: 0,
    ringProbesSent: 0,
    ringProbesAcked: 0,
    ringProbesFailed: 0,
    ringProbesDoubted: 0,
    ringBeatsSent: 0,
    ringBeatsReceived: 0,
    urgentPackets: 0,
    layerMessagesReceived: 0,
    layerMessagesRefused: 0,
    layerMessagesUnknown: 0,
    layerAnswersRefused: 0,
    layersStopped: 0,
    userMessagesReceived: 0,
    pushPullsStarted: 0,
    pushPullsMerged: 0,
    pushPullsFailed: 0,
    pushPullsRefused: 0,
    syncsStarted: 0,
    syncsEqual: 0,
    syncsWhole: 0,
    syncRowsSent: 0,
    syncRowsReceived: 0,
    syncBytesSent: 0,
    syncBytesReceived: 0,
    streamsRejected: 0,
    streamRepliesUnknown: 0,
  };
}

/** Counts a probe that was answered directly after `ms`. */
export function countRoundTrip({ roundTrips }: EngineStats, ms: number): void {
  let i = 0;
  while (ms > (ROUND_TRIP_BOUNDS_MS[i] as number)) i++;
  roundTrips.counts[i] = (roundTrips.counts[i] as number) + 1;
  roundTrips.sumMs += ms;
}

/** Counts a map state that arrived over a stream from an address that belongs to no member. */
export function countUnverified(stats: EngineStats): void {
  stats.streamsRejected++;
  stats.rejected[NOT_MEMBER] = (stats.rejected[NOT_MEMBER] ?? 0) + 1;
}

/** Counts a dropped datagram or body under the name of its reason. */
export function countReject(stats: EngineStats, code: number): void {
  const name = REJECT_NAMES[Math.abs(code)] ?? 'malformed';
  stats.rejected[name] = (stats.rejected[name] ?? 0) + 1;
}
