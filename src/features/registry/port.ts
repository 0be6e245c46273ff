import type { Clock } from '../../core/util/clock.ts';
import type { WarningCode } from '../../core/util/errors.ts';
import type { Offers } from '../offers/offers.ts';
import type { RegistryMember, ZoneReader } from './directory.ts';

/** What a registry needs from its node. */
export interface RegistryPort {
  readonly node: string;
  /** When this node's process started, ms since 1970; 0 when the node does not announce that time. */
  readonly startedMs: number;
  readonly clock: Clock;
  readonly offers: Pick<Offers, 'follow' | 'set' | 'delete'>;
  /** All members that the node knows. */
  members(): readonly RegistryMember[];
  /** See Bridge.afterWork(). */
  readonly afterWork?: () => void;
  /** Makes the end of the node wait for the loops over this iterator. */
  readonly followLoops?: <I extends AsyncIterator<unknown>>(iterator: I, source: string) => I;
  /** Estimated round trips to other members, ms, by name. */
  distances(): Promise<Iterable<readonly [member: string, ms: number]>>;
  readonly zoneOf: ZoneReader;
  /** Rejects when the member does not answer. */
  ping(member: string): Promise<unknown>;
  /** Asks a member why one of its instances is unhealthy (see Registration.problem). */
  explain(member: string, key: string): Promise<string>;
  /** Warns the operators of this node about something that only they can correct. */
  warn(code: WarningCode, fields: object, message: string): void;
}

/** A RegistryPort with the registry's own knowledge of zones. */
export interface ZonedPort extends RegistryPort {
  /** Names of the living members in other zones. Empty in a cluster without zones. */
  remoteMembers(): ReadonlySet<string>;
}

/** Selects instances of a service. */
export interface InstanceFilter {
  /** Only instances with this tag. */
  readonly tag?: string | undefined;
  /**
   * If true, instances are sorted nearest first, by estimated round trip. The estimates are available some seconds
   * after the start; until then the order is the usual one.
   */
  readonly near?: boolean | undefined;
}
