import type { MapRecords } from '../../../core/kernels/contract.ts';
import type { StateEntry } from '../reconcile/port.ts';
import type { Stamp } from './clock.ts';
import type { MapLimits, MapSize } from './limits.ts';
import type { RecordKey } from './record.ts';

/** A change of one key, as passed to StoreOptions.changed. `payload` and `previous` are copies. */
export interface StoreChange {
  /** The record's key. It is valid only during the call that reports the change. */
  readonly key: RecordKey;
  /** The kind of change. 'expire' means that the value's time to live is over, or that its owner is gone. */
  readonly type: 'set' | 'delete' | 'expire';
  /** The new value; undefined unless `type` is 'set'. */
  readonly payload: Uint8Array | undefined;
  readonly previous: Uint8Array | undefined;
  /** Name of the node that wrote it. */
  readonly node: string;
  readonly isLocal: boolean;
}

/** Two concurrent writes of one key: the winner's writer had not seen the loser. The byte arrays are copies. */
export interface StoreConflict {
  readonly key: Uint8Array;
  readonly winner: { readonly payload: Uint8Array | undefined; readonly node: string };
  readonly loser: { readonly payload: Uint8Array | undefined; readonly node: string };
  /** True on the node whose write has lost. Only that node may write a merged value to resolve the conflict. */
  readonly isOurs: boolean;
}

/**
 * A copy of a tombstone that some nodes keep after its garbage collection, in case an old value of the key reappears.
 */
export interface Dormant extends Stamp {
  /** The tombstone's writer, which breaks the tie when a value has the same stamp. */
  readonly writer: string;
  readonly keptMs: number;
}

/** The message in which records have come. */
export interface Arrival {
  readonly nowMs: number;
  readonly peer: string;
  readonly by: 'slices' | 'gossip' | 'exchange' | 'forward';
  /** True for an exchange that brings many records (replication/exchange/download.ts). */
  readonly isDownload?: boolean;
}

/** Where a record comes from: a write of this node, a snapshot or an earlier replica of this node, or another member. */
export type Origin = 'written' | 'restored' | Arrival;

export interface StoreOptions {
  readonly node: string;
  /** The generation of this process. It is larger than in all previous processes of this node. */
  readonly generation: number;
  /** The cluster's time as this node knows it, ms since 1970. It may be wrong, and it may jump. */
  readonly wallMs: () => number;
  readonly hashKey: Uint32Array;
  /** The kernel that decodes and hashes records. Default: the TypeScript twin. */
  readonly kernel?: MapRecords | undefined;
  readonly limits: MapLimits;
  /** How far another clock may be ahead of ours, ms. Records that are further ahead are refused. */
  readonly driftMaxMs: number;
  /** Maximum number of dormant tombstones. */
  readonly dormantMax: number;
  /**
   * How long a member may be offline, ms. A counter's per-process records are merged into one sum (see CounterFolds)
   * only after they reach this age. Default: never merged.
   */
  readonly retentionMs?: number;
  /**
   * Called for each change. Like `conflicted`, it runs in the middle of an operation, so it must not write to the
   * store.
   */
  readonly changed?: (change: StoreChange) => void;
  /** Called when a write or deletion of the program is complete. */
  readonly written?: () => void;
  /** Called when a value from another member was refused. `limit` names the limit that it would have exceeded. */
  readonly full?: (limit: keyof MapSize | 'valueBytes') => void;
  /** Returns true when somebody listens for changes. While it is false, the store copies no data for change reports. */
  readonly isWatched?: () => boolean;
  readonly conflicted?: (conflict: StoreConflict) => void;
  /** Called when a record was refused because its writer's clock is too far ahead. */
  readonly clockRefused?: (node: string, aheadMs: number) => void;
  /** Called for each stored record. */
  readonly stored?: (slot: number, entry: StateEntry, origin: Origin) => void;
}

/** Statistics of the records. */
export class StoreStats {
  /** Records that this node wrote. */
  written = 0;
  /** Records from others that changed this replica. */
  applied = 0;
  /** Received records that changed nothing, because this replica already had the same or a newer version. */
  stale = 0;
  /** Refused records: over a limit, from a clock too far ahead, or not allowed for their writer. */
  refused = 0;
  /** Records from others that this replica knew to be deleted or expired. */
  obsolete = 0;
  /** Records of this replica that another member knew to be deleted or expired. */
  discarded = 0;
  /** Records whose TTL ran out, or whose owner is gone. */
  expired = 0;
  /** Concurrent writes of one key. */
  conflicts = 0;
  /** Tombstones that were collected, because all live members had seen them. */
  tombstonesCollected = 0;
  /** Dormant tombstones that became active again because an old version arrived. */
  awakened = 0;
}
