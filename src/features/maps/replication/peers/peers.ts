import { STATUS } from '../../../../core/wire/constants.ts';
import { zoneOf } from '../../../../core/wire/zone.ts';

/** How long the news of a join may take to reach a member, ms: on one heartbeat ring without zones, and otherwise. */
const NEWS_MS = { ring: 200, other: 1000 };

/** What the replication of maps knows about another member. */
export interface Peer {
  readonly name: string;
  readonly isLive: boolean;
  readonly hasLeft?: boolean;
  /**
   * True when the member no longer matters to maps: it was removed from the member list, or it is alive and has no map.
   */
  readonly isAbsent?: boolean;
  /** When it stopped being alive, ms on the clock of `nowMs`; 0 for a live member. */
  readonly goneSinceMs: number;
  /**
   * True when the member is on the same heartbeat ring as this node. Heartbeats carry the maps' checksums, so a missed
   * record is noticed and repaired. Each record therefore has to be sent to this member only once.
   */
  readonly isRepaired?: boolean;
  /** The start of its process by its own clock, ms since 1970; 0 when it is unknown. */
  readonly startedMs?: number;
  /** The name of its zone, if it is not in ours. */
  readonly zone?: string | undefined;
  /** True for a live member of a zone that ours cannot reach. Nobody waits for it, but its records stay. */
  readonly isCutOff?: boolean;
}

/** The properties of a member that maps need. */
export interface MemberLike {
  readonly name: string;
  readonly status: number;
  readonly replicates: boolean;
  readonly isRepaired?: boolean;
  readonly meta: Uint8Array;
  /** The start of its process; 0 when it is unknown. */
  readonly startedMs: number;
}

export interface MemberSource {
  /** The name of this node. */
  readonly node: string;
  members(): readonly MemberLike[];
  member(name: string): MemberLike | undefined;
}

/** Converts changes of the cluster's members to changes of peers. */
export class PeerTracker {
  readonly #source: MemberSource;
  readonly #known: ReadonlyMap<string, Peer>;
  /** The names of the dead or left peers, least recently checked first. */
  readonly #gone = new Set<string>();
  /** Members that have written a record but not yet announced their maps: the start time of each, by name. */
  readonly #writers = new Map<string, number>();
  /**
   * The members that have changed, by name. A value of undefined means that the member has to be read from the table.
   */
  #changed = new Map<string, MemberLike | undefined>();
  readonly #lostZones = new Set<string>();
  #isAllChanged = false;
  #ownZone: string | undefined;
  #isRepaired = false;

  /** `known` holds the current peers, updated with all changes that take() has returned. */
  constructor(source: MemberSource, known: ReadonlyMap<string, Peer>) {
    this.#source = source;
    this.#known = known;
  }

  /**
   * Notes a member event. The event may be older than our last read of the member table. So if it says that the member
   * has no maps, we do not trust it and read the table again. Returns false when the event does not concern maps.
   */
  note(member: MemberLike): boolean {
    const { name } = member;
    if (member.replicates) this.#changed.set(name, member);
    // The event says that the member has no maps. Read the table again if the member is not alive, is this node, is a
    // peer, or has a pending change. Any other member can be ignored: it becomes a peer only through a later event or a
    // record that it writes.
    else if (!isLiving(member) || name === this.#source.node || this.#known.has(name) || this.#changed.has(name))
      this.#changed.set(name, undefined);
    return this.#changed.has(name);
  }

  /**
   * Makes a member a peer as soon as we see a record that it has written. `openedMs` is when it opened that map.
   * Waiting for its announcement would be too slow. When a thousand members open their maps at once, gossip announces
   * only about 200 of them per second, and until then the others would get no rumors from us.
   */
  noteWriter(name: string, openedMs: number): void {
    const member = this.#source.member(name);
    const startedMs = member?.startedMs ?? 0;
    if (startedMs === 0 || !(openedMs >= startedMs)) return;
    this.#writers.set(name, startedMs);
    this.#changed.set(name, member);
  }

  noteAll(): void {
    this.#isAllChanged = true;
  }

  noteZone(zone: string, isLost: boolean): void {
    if (isLost) this.#lostZones.add(zone);
    else this.#lostZones.delete(zone);
  }

  /** True when the member has left, and the last news that it has sent may still be on its way. */
  hasJustLeft(nowMs: number, { name, status }: MemberLike): boolean {
    if (status !== STATUS.left) return false;
    const peer = this.#known.get(name);
    // The member table is ahead of the events, from which the peers are updated.
    return !peer?.hasLeft || nowMs - peer.goneSinceMs < (peer.isRepaired ? NEWS_MS.ring : NEWS_MS.other);
  }

  /** The peers that have changed since the last call. */
  take(nowMs: number): Peer[] {
    if (this.#changed.size === 0 && !this.#isAllChanged) return [];
    const source = this.#source;
    const changed = this.#changed;
    this.#changed = new Map();
    if (this.#isAllChanged || changed.has(source.node)) {
      const self = source.member(source.node);
      const zone = self && zoneOf(self.meta)?.name;
      const isAll = this.#isAllChanged || zone !== this.#ownZone;
      this.#isAllChanged = false;
      this.#ownZone = zone;
      this.#isRepaired = self?.isRepaired === true;
      if (isAll) for (const member of source.members()) changed.set(member.name, member);
    }
    // No event reports that a member was removed from the member table, so each call rechecks some of the peers in
    // `#gone`. A call checks more peers than it can add to that set, so the set stays bounded.
    let checks = Math.min(this.#gone.size, changed.size + 1);
    for (const name of this.#gone) {
      if (checks-- === 0) break;
      changed.set(name, undefined);
    }
    changed.delete(source.node);
    const peers: Peer[] = [];
    for (const [name, member] of changed) {
      const peer = this.#changeOf(nowMs, name, member ?? source.member(name));
      if (peer) peers.push(peer);
    }
    return peers;
  }

  #changeOf(nowMs: number, name: string, member: MemberLike | undefined): Peer | undefined {
    const known = this.#known.get(name);
    const isLive = member !== undefined && isLiving(member);
    this.#gone.delete(name);
    const hasWritten = isLive && !member.replicates && this.#writers.get(name) === member.startedMs;
    if (!hasWritten) this.#writers.delete(name);
    if (member === undefined || (isLive && !member.replicates && !hasWritten))
      return known && { name, isLive: false, isAbsent: true, goneSinceMs: nowMs };
    if (!isLive) this.#gone.add(name);
    const { startedMs } = member;
    const hasLeft = member.status === STATUS.left;
    const its = isLive ? zoneOf(member.meta)?.name : undefined;
    const zone = its === this.#ownZone || this.#ownZone === undefined ? undefined : its;
    const isRepaired = this.#isRepaired && member.isRepaired === true && its === this.#ownZone;
    const isSame = known?.isLive === isLive && known.hasLeft === hasLeft;
    const isSameProcess = known?.startedMs === startedMs;
    const isCutOff = zone !== undefined && this.#lostZones.has(zone);
    const isSamePlace = known?.zone === zone && known?.isRepaired === isRepaired && known.isCutOff === isCutOff;
    if (isSame && isSameProcess && isSamePlace) return undefined;
    const goneSinceMs = isLive ? 0 : known?.isLive === false ? known.goneSinceMs : nowMs;
    return { name, isLive, hasLeft, goneSinceMs, isRepaired, startedMs, zone, isCutOff };
  }
}

export function isLiving({ status }: MemberLike): boolean {
  return status === STATUS.alive || status === STATUS.suspect;
}

export function isReachable(peer: Peer | undefined): boolean {
  return peer?.isLive === true && !peer.isCutOff;
}
