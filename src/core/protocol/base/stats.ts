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
 * writes to this object: copy it to keep the present values.
 */
export interface EngineStats extends EngineCounters {
  /**
   * Dropped datagrams and stream bodies, counted by the name of the reason (see REJECT). The exception is `collision`,
   * which counts individual records within messages.
   */
  readonly rejected: Record<string, number>;
  /** Events about members, this node included, by the name of the event. */
  readonly memberEvents: Record<MemberEventName, number>;
  /** Round-trip times of directly answered probes: a counter per bucket of ROUND_TRIP_BOUNDS_MS, and their sum. */
  readonly roundTrips: { readonly counts: number[]; sumMs: number };
  /** Bytes sent to and received from each other zone, by the zone's name. */
  readonly zoneBytes: Record<string, ZoneBytes>;
}

export class EngineCounters {
  /** Datagrams received. */
  packetsReceived = 0;
  /** Bytes of the datagrams received. */
  bytesReceived = 0;
  /** Datagrams sent. */
  packetsSent = 0;
  /** Bytes of the datagrams sent. */
  bytesSent = 0;
  /**
   * Parts that were skipped while the rest of their message was used: compound parts of an unknown type, and push/pull
   * entries with a field outside its limits.
   */
  skippedParts = 0;

  /** Probes started. */
  probesSent = 0;
  /** Probes that were answered. */
  probesAcked = 0;
  /** Probes that were answered late, or only after other members were asked. */
  probesAckedIndirectly = 0;
  /** Probes that were answered only over a stream: packets are probably blocked. */
  probesAckedByStream = 0;
  /** Probes that ended in an accusation of the member. */
  probesFailed = 0;
  /** Probes whose target left or died while the probe ran. They count as neither successful nor failed. */
  probesMoot = 0;
  /** Unanswered probes for which this node blamed itself instead of suspecting the target (protocol §24.2). */
  probesDoubted = 0;
  /**
   * Protocol periods in which most unverified members (see UnverifiedMembers) did not answer. That suggests that
   * somebody announces spoofed members.
   */
  waryPeriods = 0;
  /** Periodic work that was skipped because timers were late. */
  ticksShed = 0;
  /**
   * Times that this node postponed a suspicion or a dead declaration of an unresponsive member, for example because a
   * late timer showed that this process itself had been paused (protocol §12.3).
   */
  verdictsDeferred = 0;
  /** Nacks from members that probed for this node and got no ack. */
  nacksReceived = 0;
  /** Nacks sent: this node probed a target on behalf of another member, and got no ack. */
  nacksSent = 0;
  /** Requests from other members for an indirect probe. */
  relaysAsked = 0;
  /** Refused requests to probe for others: too many were running, or the target is not a member. */
  relaysRefused = 0;
  /** Acks of indirect probes that were forwarded to the member that asked. */
  acksForwarded = 0;
  /**
   * Requests that we did not answer, because the datagram that carried them had used up its budget of answers
   * (ANSWERS_MAX packets, or ANSWER_RATIO times its own size).
   */
  answersRefused = 0;
  /**
   * Updates that were not passed on to other zones, because there were too many. Those zones get them through a state
   * exchange.
   */
  zoneNewsHeld = 0;
  /**
   * Accusations that were ignored, because the accuser is not in the accused member's zone, or because too many
   * accusations were already waiting to be checked.
   */
  accusationsRefused = 0;
  /** Acks and nacks with a sequence number for which nobody waits. */
  acksUnknown = 0;
  /** Pings that were addressed to another member's name, which means that the sender has an outdated address. */
  pingsForOthers = 0;

  /** Suspicion timers started, after this node's own probe or another member's accusation. */
  suspicionsStarted = 0;
  /** Confirmations of a running suspicion by a further accuser. */
  suspicionsConfirmed = 0;
  /** Suspicions that expired, so that this node declared the member dead. */
  suspicionsExpired = 0;
  /** Accusations against this node that it refuted with a higher incarnation. */
  refutations = 0;
  /** Updates that claimed a member's name for another address. */
  conflicts = 0;
  /** The `dead` events in which the member had crashed. In all other `dead` events it had fallen silent. */
  membersCrashed = 0;
  /** Pings to failed members, to find those that are back. */
  rejoinPings = 0;
  /** Accusations by other members that this node checked, by pinging the accused, before it applied them. */
  accusationsChecked = 0;
  /** Those among `accusationsChecked` in which the accused member answered. */
  accusationsAnswered = 0;
  /** Repair attempts, by packet or by state exchange, with a ring neighbour whose member list differed from ours. */
  repairs = 0;
  /** Dead or left members that were removed from the member table. */
  membersReaped = 0;
  /** Alive records that the alive filter has refused. */
  refusedByAliveFilter = 0;
  /** Packets, streams and members from outside `allowedCidrs`. */
  refusedByCidr = 0;
  /** Membership updates that were refused because the table already held `membersMax` members. */
  refusedByMembersMax = 0;
  /** Newcomers that only an unknown sender had announced, and that did not answer our validation ping. */
  newcomersRefused = 0;

  /** Packets that were sent only to carry gossip. */
  gossipPackets = 0;
  /** Entries added to the gossip queue. */
  broadcastsQueued = 0;
  /** Broadcasts that were removed because the queue was full. */
  broadcastsEvicted = 0;
  /** Broadcasts that were replaced by a newer update about the same member. */
  broadcastsInvalidated = 0;
  /** Transmissions of entries of the gossip queue. Each entry is sent several times. */
  broadcastsTransmitted = 0;
  /** Broadcasts of programs that arrived, duplicates included. */
  rumorsReceived = 0;
  /** Those among `rumorsReceived` that this node had already seen. */
  rumorsDuplicate = 0;
  /** Probes of the successor on the ring. */
  ringProbesSent = 0;
  /** Ring probes that were answered. */
  ringProbesAcked = 0;
  /** Ring probes that failed. */
  ringProbesFailed = 0;
  /** Unanswered ring probes for which this node blamed itself instead of suspecting the target. */
  ringProbesDoubted = 0;
  /** Heartbeats sent to the predecessor on the ring. */
  ringBeatsSent = 0;
  /** Heartbeats received from others. */
  ringBeatsReceived = 0;
  /** Packets with urgent updates, which did not wait for the next gossip tick. */
  urgentPackets = 0;
  /** Messages delivered to layers. */
  layerMessagesReceived = 0;
  /** Messages for layers that were dropped, because the sender is not a member or they exceed the layer's limits. */
  layerMessagesRefused = 0;
  /** Messages for a layer that this node does not have. */
  layerMessagesUnknown = 0;
  /** Answers that a layer tried to send, but that were dropped because they exceeded the layer's limits. */
  layerAnswersRefused = 0;
  /** Layers that were stopped because they threw or took too long. */
  layersStopped = 0;
  /** Messages for the program that were sent to this node. */
  userMessagesReceived = 0;

  /** Push/pulls that this node opened, joins included. */
  pushPullsStarted = 0;
  /** Push/pulls that were completed, whichever side opened them. */
  pushPullsMerged = 0;
  /** Push/pulls that ended with an error. */
  pushPullsFailed = 0;
  /** Push/pulls that failed the version check, or that the merge filter refused. */
  pushPullsRefused = 0;
  /** Delta push-pulls that we opened. They are also counted as push/pulls. */
  syncsStarted = 0;
  /** Delta push-pulls from others in which nothing differed. */
  syncsEqual = 0;
  /** Delta push-pulls in which we sent all our rows, because most of them differed. */
  syncsWhole = 0;
  /** Member rows sent in delta push-pulls. */
  syncRowsSent = 0;
  /** Member rows received in delta push-pulls. */
  syncRowsReceived = 0;
  /** Bytes sent in delta push-pulls, before encryption and label. */
  syncBytesSent = 0;
  /** Bytes received in delta push-pulls, without encryption and label. */
  syncBytesReceived = 0;
  /** Streams that were dropped: malformed, over a limit, or from a sender that is not allowed. */
  streamsRejected = 0;
  /** Replies that arrived for an unknown stream exchange. */
  streamRepliesUnknown = 0;
}

/** Statistics in which everything is zero. */
export function createStats(): EngineStats {
  return Object.assign(new EngineCounters(), {
    rejected: Object.fromEntries(REJECT_NAMES.slice(1).map((name) => [name, 0])),
    memberEvents: Object.fromEntries(MEMBER_EVENTS.map((name) => [name, 0])) as EngineStats['memberEvents'],
    roundTrips: { counts: new Array(ROUND_TRIP_BOUNDS_MS.length + 1).fill(0), sumMs: 0 },
    // No prototype, because a zone may have a name such as "constructor".
    zoneBytes: Object.create(null),
  });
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
