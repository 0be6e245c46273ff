import type { FailedMembers } from '../driver/failed-members.ts';
import type { NodeDriver } from '../driver/node-driver.ts';
import type { EngineKernels } from '../kernels/contract.ts';
import type { GossipEngine } from '../protocol/engine.ts';
import type { PacketSocket } from '../transport/packet-socket.ts';
import type { Address } from '../util/address.ts';

/** After any time of a load test. V8 keeps an integer of this size in the object, but not infinity. */
export const NEVER_MS = 2 ** 31 - 1;

/** One node of a load test. */
export interface LoadNode {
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
  /** When each wheel of the scheduler will check the node. This may be earlier. */
  urgentMs: number;
  periodicMs: number;
  /** True when the engine passed on urgent updates at its last timer. */
  isLeader: boolean;
  socket: PacketSocket;
  /** Members that the node tries to reach again. */
  failed: FailedMembers;
  packetsBefore: number;
  bytesBefore: number;
}
