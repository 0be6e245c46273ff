import type { Clock } from '../../core/util/clock.ts';
import type { Status } from '../../core/wire/constants.ts';
import type { MapChange, Namespace, ReplicatedMap } from '../maps/replicated-map.ts';

/** A member, as the engine describes it (see MemberInfo). */
export interface OfferingMember {
  readonly name: string;
  readonly status: Status;
  readonly incarnation: number;
  readonly startedMs: number;
  readonly offers?: string;
  readonly forwardsOffers?: boolean;
  readonly isRepaired?: boolean;
}

/** Gets an offer that is new or has changed. `value` is undefined when the offer has ended. */
export type OfferListener = (owner: string, key: string, value: string | undefined) => void;

/** The part of a cluster's map that offers use. */
export interface OfferMap {
  readonly own: ReplicatedMap['own'];
  of(owner: string): Namespace;
  owners(): string[];
  on(event: 'change', listener: (change: MapChange) => void): unknown;
}

/** What offers need from their node. */
export interface OffersPort<M extends OfferMap = OfferMap> {
  readonly node: string;
  /** When this node's process started, ms since 1970. */
  readonly startedMs: number;
  readonly clock: Clock;
  members(): readonly OfferingMember[];
  member(name: string): OfferingMember | undefined;
  /** The most bytes of a complete row of ours. */
  readonly rowBytes: number;
  setRow(row: string): void;
  openMap(): M;
  /** The start of the process that has written this value; undefined when the value does not say. */
  startOf(key: string, value: string): number | undefined;
}
