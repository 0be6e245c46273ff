import { URGENCY } from '../gossip/urgent-path.ts';

/**
 * The ways in which member records reach us. The source decides whether we announce the new members in the records to
 * the rest of the cluster.
 */
export const SOURCE = {
  /** Gossip packets. We forward the updates that are new to us, unless dedicated forwarders do (see SliceLeaders). */
  packets: 0,
  /**
   * Gossip packets from members of our own zone. If they carry updates about other zones, we need not announce those in
   * our zone: another relay (a member that links zones) has already done so.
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
   * The member list that we receive when we, as a single node, join a cluster. Those members are new only to us, so
   * they do not count as a burst of joins.
   */
  firstJoin: 5,
} as const;

export const isStream = (source: number): boolean => source >= SOURCE.exchange;

/**
 * True for a SOURCE whose new members we do not announce, because the rest of the cluster learns of them without us.
 */
export const isBulk = (source: number): boolean => source >= SOURCE.bulk;

/** For each SOURCE, how urgently we spread the update that a member has joined. */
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
  /** For a change to our own row: the token that is reported once the change has been broadcast. 0 = none. */
  readonly token: number;
  /**
   * True when indirect probers have confirmed that the member does not answer them either. We then send the suspicion
   * only to the suspect. Everybody else learns of the failure from the dead declaration (protocol §24.3).
   */
  readonly isCorroborated: boolean;
  /** EVIDENCE bits of a dead declaration. */
  readonly evidence: number;
  /** True for a change to our own row that is not broadcast, because a join list will carry it. */
  readonly isWithheld: boolean;
}

/**
 * Creates a Cause. All causes share one V8 hidden class, so that a rare cause does not deoptimize the code that applies
 * changes.
 */
export function causeOf(some: Partial<Cause>): Cause {
  const { source = SOURCE.packets, token = 0, isCorroborated = false, evidence = 0, isWithheld = false } = some;
  return { source, token, isCorroborated, evidence, isWithheld };
}

/** The Cause of a change that another member has told us about, indexed by SOURCE. */
export const RECEIVED: readonly Cause[] = Object.values(SOURCE).map((source) => causeOf({ source }));
/** The cause of a change that we decided ourselves. */
export const OWN = causeOf({});
