import { STATUS } from '../../wire/constants.ts';
import { zoneOf } from '../../wire/zone.ts';
import type { Peer } from './replica.ts';

/** The properties of a member that maps need. */
export interface MemberLike {
  readonly name: string;
  readonly status: number;
  readonly replicates: boolean;
  readonly unpacks: boolean;
  readonly meta: Uint8Array;
}

/** Converts the cluster's members for the maps, and remembers since when members are gone. */
export class PeerTracker {
  #goneSince = new Map<string, number>();

  /** A member is an object that stays the same until it changes, so its metadata is decoded once. */
  readonly #zones = new WeakMap<MemberLike, string>();

  /** `node` is the name of this node. */
  of(nowMs: number, members: readonly MemberLike[], node: string): Peer[] {
    const self = members.find(({ name }) => name === node);
    const ownZone = self ? this.#zoneOf(self) : '';
    const goneSince = new Map<string, number>();
    const peers: Peer[] = [];
    for (const member of members) {
      const { name, status, unpacks } = member;
      const isLive = status === STATUS.alive || status === STATUS.suspect;
      if (isLive && !member.replicates) continue;
      const goneSinceMs = isLive ? 0 : (this.#goneSince.get(name) ?? nowMs);
      if (!isLive) goneSince.set(name, goneSinceMs);
      const zone = ownZone === '' || !isLive ? '' : this.#zoneOf(member);
      const isNear = zone === ownZone || zone === '';
      const peer = { name, isLive, hasLeft: status === STATUS.left, goneSinceMs, unpacks };
      peers.push(isNear ? peer : { ...peer, zone });
    }
    this.#goneSince = goneSince;
    return peers;
  }

  /** '' for a member without a zone. */
  #zoneOf(member: MemberLike): string {
    let zone = this.#zones.get(member);
    if (zone === undefined) {
      zone = zoneOf(member.meta)?.name ?? '';
      this.#zones.set(member, zone);
    }
    return zone;
  }
}
