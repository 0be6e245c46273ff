import type { ShardLoss } from '../../../src/features/shards/types.ts';
import type { HostEvent } from './hosts.ts';

/** The events of a run, in order. They are recorded by its processes, and by the ShardRun that drives them. */
export type LedgerEntry =
  | { readonly type: 'gain' | 'lose'; readonly host: string; readonly id: number; readonly writes: readonly string[] }
  | { readonly type: 'ran'; readonly host: string; readonly id: number; readonly write: string }
  | { readonly type: 'acknowledged' | 'refused' | 'failed'; readonly write: string }
  | {
      readonly type: 'loss';
      readonly id: number;
      readonly reason: ShardLoss['reason'];
      readonly writes: readonly string[];
    }
  | HostEvent
  /** The faults are over, and these are the contents of all shards. */
  | { readonly type: 'settled'; readonly writes: readonly string[] };

/** What all hosts of a run have in common. */
export interface ShardSetup {
  /** The options of the shards. Those that are omitted have their default values. */
  readonly options: { readonly count?: number; readonly quorum?: number; readonly takeoverMs?: number };
  readonly hasMerge: boolean;
  /** Each callback takes a random time up to this, ms. */
  readonly callbackMs: number;
  /** Pause between the writes of each host, ms. */
  readonly writeMs: number;
  /** The hosts also run a singleton with a random state of this size. */
  readonly largeStateBytes?: number;
}
