import type { NodeDriver } from '../driver/node-driver.ts';
import type { EngineKernels } from '../kernels/contract.ts';
import type { GossipEngine } from '../protocol/engine.ts';
import type { Address } from '../util/address.ts';
import type { NodeView } from './view.ts';

/**
 * A time later than any in a load test. It replaces Infinity, which V8 would box, whereas an integer of this size is
 * stored inline.
 */
export const NEVER_MS = 2 ** 31 - 1;

/** One node of a load test. */
export interface LoadNode extends NodeView {
  readonly index: number;
  engine: GossipEngine;
  driver: NodeDriver;
  kernels: EngineKernels;
  isUp: boolean;
  /** 0 when the node has run since its last pause. */
  pausedUntilMs: number;
  /** Packets that arrived while the node was paused. */
  held: { readonly from: Address; readonly bytes: Uint8Array }[];
  /** When the engine has to be called, ms of this thread's clock. */
  dueMs: number;
  /**
   * The Scheduler has two timer wheels, one for urgent work and one for periodic work. These are the times at which
   * each wheel next checks this node. They may be earlier than `dueMs`.
   */
  urgentMs: number;
  periodicMs: number;
  /**
   * True when the engine was the leader of its slice of the ring at the end of its last turn. A leader forwards updates
   * to the members of its slice.
   */
  isLeader: boolean;
  /** The index of the first entry in the table's journal that has not been counted yet. */
  journalRead: number;
  /** True when the socket has handled a datagram on the fast path, and the engine has not acted on it yet. */
  hasUpdates: boolean;
  packetsBefore: number;
  bytesBefore: number;
}
