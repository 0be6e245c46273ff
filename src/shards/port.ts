import type { Calls } from '../calls/calls.ts';
import type { Clock } from '../util/clock.ts';
import type { WarningCode } from '../util/errors.ts';

/** A member that is alive or suspected. */
export interface LivingMember {
  readonly isSuspect: boolean;
  /** When its process started; undefined when we have not heard it. */
  readonly life: number | undefined;
}

/** The replicated map in which each host keeps one record per name. */
export interface HostMap {
  /** False when no other member has a replicated map, so that none can be a host. */
  hasPeers(): boolean;
  /** Compares with other members, and resolves with their number. */
  synced(signal: AbortSignal): Promise<number>;
  write(name: string, record: object): void;
  read(member: string, name: string): Uint8Array | undefined;
  entries(): Iterable<readonly [member: string, name: string, record: Uint8Array]>;
  onRecord(listener: (member: string, name: string, record: Uint8Array) => void): void;
}

/** What shards need from their Cluster. */
export interface ShardsPort {
  readonly node: string;
  /** When this process started. It tells the processes of one name apart. */
  readonly life: number;
  readonly clock: Clock;
  readonly calls: Pick<Calls, 'request' | 'replaceLink'>;
  readonly map: HostMap;
  member(name: string): LivingMember | undefined;
  warn(code: WarningCode, fields: object, message: string): void;
}
