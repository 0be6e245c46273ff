import { URGENCY } from '../gossip/urgent-path.ts';

/** Where records come from. This decides who announces the members that we learn from them. */
export const SOURCE = {
  /** Gossip packets. We pass on what is new to us, unless the slice leaders do that (see SliceLeaders). */
  packets: 0,
  /**
   * Packets from our own zone. If they carry updates about other zones, another relay has already announced those in
   * our zone.
   */
  zonePackets: 1,
  /** A state exchange in which only a few rows differed. We pass these rows on as if they had come in packets. */
  exchange: 2,
  /**
   * A join that connects another cluster, or a single new member, with our cluster. Nobody else here knows these
   * members, so we announce them.
   */
  join: 3,
  /**
   * Many rows at once, from a member that got them from others. The other members learn of these rows from the same
   * sources, so we do not announce them.
   */
  bulk: 4,
  /**
   * The state of the cluster that we join as a single node. Its members are new only to us, so they do not start a join
   * burst.
   */
  firstJoin: 5,
} as const;

export const isStream = (source: number): boolean => source >= SOURCE.exchange;

/** True when the members that we learn from this SOURCE need no announcement from us. */
export const isBulk = (source: number): boolean => source >= SOURCE.bulk;

/** Urgency of the update that a member has joined, by SOURCE. */
export const JOIN_URGENCY = [
  URGENCY.joinPassedOn,
  URGENCY.joinPassedOn,
  URGENCY.joinPassedOn,
  URGENCY.joinOwn,
  URGENCY.none,
  URGENCY.none,
] as const;

/** Why rows of the table change. */
export interface Cause {
  /** A value of SOURCE. */
  readonly source: number;
  /** The token to report when the resulting broadcast about ourselves is finished. 0 = none. */
  readonly token: number;
  /**
   * True when indirect probers have confirmed that the member does not answer them either. We then send the suspicion
   * only to the suspect. Everybody else learns of the failure from the dead declaration (protocol §24.3).
   */
  readonly isCorroborated: boolean;
  /** EVIDENCE bits of a dead declaration. */
  readonly evidence: number;
}

/**
 * Creates a Cause. All causes share one V8 hidden class, so that a rare cause does not deoptimize the code that applies
 * changes.
 */
export function causeOf(some: Partial<Cause>): Cause {
  const { source = SOURCE.packets, token = 0, isCorroborated = false, evidence = 0 } = some;
  return { source, token, isCorroborated, evidence };
}

/** The causes of records from others, by SOURCE. */
export const RECEIVED: readonly Cause[] = Object.values(SOURCE).map((source) => causeOf({ source }));
/** The cause of a change that we decided ourselves. */
export const OWN = causeOf({});
