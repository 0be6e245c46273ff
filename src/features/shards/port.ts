import type { Calls } from '../../core/calls/calls.ts';
import type { LeaseRequest } from '../../core/calls/lease-port.ts';
import type { Clock } from '../../core/util/clock.ts';
import type { WarningCode } from '../../core/util/errors.ts';
import type { Interceptors } from './interceptors.ts';
import type { Nesting } from './nesting.ts';

/** A member that is alive or suspected, and not in a lost zone. */
export interface LivingMember {
  readonly isSuspect: boolean;
  /** When its process started; undefined when we have not heard it. */
  readonly bootId: number | undefined;
}

/** The replicated map in which each host keeps one record per named set of shards. */
export interface HostMap {
  /** The living members that may have opened the map. */
  peers(): readonly string[];
  /** Resolves with true when this node has all records of that member. */
  compare(member: string): Promise<boolean>;
  /** Resolves after a comparison with a few members, or when the map is closed. */
  synced(): Promise<unknown>;
  write(name: string, record: object): void;
  read(member: string, name: string): Uint8Array | undefined;
  entries(): Iterable<readonly [member: string, name: string, record: Uint8Array]>;
  onRecord(listener: (member: string, name: string, record: Uint8Array) => void): void;
}

/** What shards need from their Cluster. */
export interface ShardsPort {
  readonly node: string;
  /** When this process started. It distinguishes successive processes of the same member name. */
  readonly bootId: number;
  readonly clock: Clock;
  readonly calls: Pick<Calls, 'request'>;
  readonly map: HostMap;
  readonly nesting: Nesting;
  readonly interceptors: Interceptors;
  renewLeases(request: LeaseRequest): void;
  member(name: string): LivingMember | undefined;
  /**
   * Why member() returns undefined for this name. 'ended': the member has left or was seen to crash. 'zoneLost': its
   * zone is unreachable. 'silent': any other reason.
   */
  absence(name: string): 'ended' | 'silent' | 'zoneLost';
  /** Checks whether the process of a silent member has ended. Members that end together all count as silent. */
  hasEnded(name: string): Promise<boolean>;
  warn(code: WarningCode, fields: object, message: string): void;
}
