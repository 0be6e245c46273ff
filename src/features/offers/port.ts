import type { MemberInfo } from '../../core/protocol/base/types.ts';
import type { Clock } from '../../core/util/clock.ts';
import type { MapChange, Namespace, ReplicatedMap } from '../maps/replicated-map.ts';

export type OfferingMember = Pick<
  MemberInfo,
  'name' | 'status' | 'incarnation' | 'startedMs' | 'offers' | 'forwardsOffers'
>;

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
  /** Announces our row. Resolves with false when it has no room for this text. */
  setRow(row: string): Promise<boolean>;
  openMap(): M;
  /** The start of the process that has written this value; undefined when the value does not say. */
  startOf(key: string, value: string): number | undefined;
}
