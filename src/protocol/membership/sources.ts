import { URGENCY } from '../fast/slices.ts';

/** Where records come from. This decides who announces the members that we learn from them. */
export const SOURCE = {
  /** Packets. Others got them too, so we pass on what is news to us, unless leaders do it. */
  packets: 0,
  /** An exchange in which a few rows differed. We pass them on by gossip. */
  exchange: 1,
  /**
   * A join that connects two clusters, or a new member with ours. Nobody else knows these members, so we
   * announce them.
   */
  join: 2,
  /**
   * Many rows at once from a member that got them from others. The others hear of them from that member's
   * sources.
   */
  bulk: 3,
} as const;

/** Urgency of the news that a member has joined, by SOURCE. */
export const JOIN_URGENCY = [URGENCY.joinPassedOn, URGENCY.none, URGENCY.joinOwn, URGENCY.none] as const;
