import { STATUS } from '../../wire/constants.ts';
import type { ZoneView } from '../layer.ts';
import type { Context } from '../table/context.ts';
import type { ZoneScope } from '../table/scope.ts';
import type { MemberRefs } from './member-refs.ts';

/** What a layer can do about zones. */
export interface ZoneActions {
  /** Exchanges member lists with the member in this slot. */
  exchange(slot: number): void;
  /** Declares the member in this slot dead. */
  forget(slot: number): void;
}

/** Creates the view of the zones that the layers get. */
export function zoneViewOf(zones: ZoneScope, context: Context, refs: MemberRefs, actions: ZoneActions): ZoneView {
  const { joinBurst, members, stats } = context;
  // While we await a join list, our table may lack the real relays, and nobody knows us.
  const counts = (slot: number): boolean => !members.isSelf(slot) || !joinBurst.isUnannounced;
  return {
    get own(): string {
      return zones.own;
    },
    others: () => [...zones.others().keys()],
    relays: (zone) =>
      zones
        .relays(zone)
        .filter(counts)
        .map((slot) => refs.at(slot)),
    zoneOf: (member) => zones.zoneAt(refs.slotOf(member)),
    lost: new Set(),
    bytes: (zone) => stats.zoneBytes[zone] ?? { sent: 0, received: 0 },
    digest: () => members.stateSums,
    exchange: (member) => {
      const slot = refs.slotOf(member);
      if (slot >= 0) actions.exchange(slot);
    },
    forget: (zone) => {
      if (zone === zones.own) return;
      for (const slot of zones.slotsOf(zone)) if (members.status(slot) <= STATUS.suspect) actions.forget(slot);
    },
  };
}
