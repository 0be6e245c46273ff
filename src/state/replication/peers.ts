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

  /** `node` is the name of this node. */
  of(nowMs: number, members: readonly MemberLike[], node: string): Peer[] {
    const self = members.find(({ name }) => name === node);
    const ownZone = self && zoneOf(self.meta)?.name;
    const goneSince = new Map<string, number>();
    const peers: Peer[] = [];
    for (const { name, status, replicates, unpacks, meta } of members) {
      const isLive = status === STATUS.alive || status === STATUS.suspect;
      if (isLive && !replicates) continue;
      const goneSinceMs = isLive ? 0 : (this.#goneSince.get(name) ?? nowMs);
      if (!isLive) goneSince.set(name, goneSinceMs);
      const zone = ownZone === undefined || !isLive ? undefined : zoneOf(meta)?.name;
      peers.push({ name, isLive, goneSinceMs, unpacks, ...(zone !== ownZone && zone !== undefined && { zone }) });
    }
    this.#goneSince = goneSince;
    return peers;
  }
}
