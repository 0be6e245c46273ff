import { stateHash } from '../../kernels/arenas/state-hash.ts';
import { mixBits } from '../../util/hash.ts';
import { STATUS } from '../../wire/constants.ts';
import type { ZoneView } from '../layer.ts';
import type { Context } from '../table/context.ts';
import type { ZoneScope } from '../table/scope.ts';
import type { TableView } from '../table/table-view.ts';
import type { MemberRefs } from './member-refs.ts';

/** It makes the second sum independent of the first. */
const OTHER = 0x9e3779b9;

/** What a layer can do about zones. */
export interface ZoneActions {
  /** Exchanges the lists of members with the member in this slot. */
  exchange(slot: number): void;
  /** Declares the member in this slot dead. */
  forget(slot: number): void;
}

/** Shows the zones to the layers. */
export function zoneViewOf(zones: ZoneScope, context: Context, refs: MemberRefs, actions: ZoneActions): ZoneView {
  const { members, stats } = context;
  let changeCount = -1;
  let digest: readonly [number, number] = [0, 0];
  return {
    get own(): string {
      return zones.own;
    },
    others: () => [...zones.others().keys()],
    relays: (zone) => zones.relays(zone).map((slot) => refs.at(slot)),
    zoneOf: (member) => zones.zoneAt(refs.slotOf(member)),
    lost: new Set(),
    bytes: (zone) => stats.zoneBytes[zone] ?? { sent: 0, received: 0 },
    digest: () => {
      if (members.changeCount !== changeCount) {
        ({ changeCount } = members);
        digest = digestOf(members);
      }
      return digest;
    },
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

function digestOf(members: TableView): readonly [number, number] {
  let first = 0;
  let second = 0;
  for (let slot = 0; slot < members.slotsEnd; slot++) {
    if (!members.isUsed(slot) || members.status(slot) > STATUS.suspect) continue;
    const member = stateHash(members.ringPosition(slot), members.incarnation(slot), members.ext(slot));
    first = (first + member) >>> 0;
    second = (second + mixBits(member ^ OTHER)) >>> 0;
  }
  return [first, second];
}
