/** Whether a membership update is sent to everybody at once (protocol §24.4) or only gossiped. */
export const URGENCY = {
  none: 0,
  /** We pass on an update that others have too. */
  passedOn: 1,
  /** Nobody else has this update yet. */
  own: 2,
  /** The same two for members that are new to us. */
  joinPassedOn: 3,
  joinOwn: 4,
  /** Like passedOn, for a member that has failed or left. */
  gonePassedOn: 5,
} as const;

/** In place of a number of replaced transmits: the update needs no gossip at all. */
export const NO_GOSSIP = 0xffff;

/** Gets the slot of a member that an update declared dead. */
export type DeathReport = (nowMs: number, slot: number) => void;

/** A way to spread updates faster than gossip. SWIM has none; the fast profile plugs in here. */
export interface UrgentPath {
  /** Sends the update bytes[start, end). Returns how many gossip transmits this replaces. */
  send(nowMs: number, urgency: number, bytes: Uint8Array, start: number, end: number): number;
  /**
   * Like send() for an update that is not encoded yet. Returns -1, and does nothing, if it needs the bytes.
   */
  trySkip(nowMs: number, urgency: number): number;
  /** Takes over the announcement of a new member. Returns false when it must be gossiped. */
  takeJoin(nowMs: number, slot: number, urgency: number): boolean;
  /** We learned of this many members from a list. Others announce them. */
  noteJoins(nowMs: number, count: number): void;
  /**
   * Applies a run of deaths among the table's changes [first, end). Returns the first change that is left.
   */
  applyDeaths(nowMs: number, first: number, end: number, report: DeathReport): number;
}

export const GOSSIP_ONLY: UrgentPath = {
  send: () => 0,
  trySkip: () => 0,
  takeJoin: () => false,
  noteJoins: () => {},
  applyDeaths: (_nowMs, first) => first,
};
