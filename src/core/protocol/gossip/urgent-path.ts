/** This member's role for a membership update, which decides how the update is spread (protocol §24.4). */
export const URGENCY = {
  /** The update is only gossiped. */
  none: 0,
  /** We pass on an update that others have too. */
  passedOn: 1,
  /** Nobody else has this update yet. */
  own: 2,
  /** `joinPassedOn` and `joinOwn` are like `passedOn` and `own`, for an update about a member that is new to us. */
  joinPassedOn: 3,
  joinOwn: 4,
  /** Like passedOn, for a member that has failed or left. */
  gonePassedOn: 5,
} as const;

/**
 * Bit flags for where this member sends an update: into gossip, to the leaders of all member groups ("slices", see
 * SliceLeaders), or to the members of its own slice. 0 means nowhere, because other members deliver it to everybody.
 */
export const ROUTE = { gossip: 1, leaders: 2, slice: 4 } as const;

/** Sends each update to every member once, without waiting for gossip. Plain SWIM has no such path (GOSSIP_ONLY). */
export interface UrgentPath {
  /** True when ring neighbours repair missed updates, so that gossip only makes updates arrive sooner. */
  readonly isRepaired: boolean;
  /** True when updates about this member may take the urgent path. */
  covers(slot: number): boolean;
  /** The ROUTE bits of `count` new updates with this URGENCY. */
  route(nowMs: number, urgency: number, count?: number): number;
  /**
   * Sends an update about the member in `slot` on the routes other than gossip. Returns false when there is no space for
   * it.
   */
  send(nowMs: number, route: number, message: Uint8Array, slot: number): boolean;
  /** Takes over an update about a member that is new. Returns false when the caller must route the update itself. */
  takeJoin(nowMs: number, slot: number, urgency: number): boolean;
  /** Records `count` joins that we learned of from a member list. It does not announce them: other members do that. */
  noteJoins(nowMs: number, count: number): void;
}

export const GOSSIP_ONLY: UrgentPath = {
  isRepaired: false,
  covers: () => false,
  route: () => ROUTE.gossip,
  send: () => true,
  takeJoin: () => false,
  noteJoins: () => {},
};
