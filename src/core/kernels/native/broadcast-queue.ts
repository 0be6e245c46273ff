import { type BroadcastQueueSections, broadcastQueueSections } from '../arenas/broadcast-queue.ts';
import { checkCount } from '../arenas/header.ts';
import type { Arena, BroadcastQueue, MemberTable, PacketCodec } from '../contract.ts';
import { HEADER, QUEUE } from '../layout.ts';
import { nativeTable } from './digest.ts';
import type { MemberTableHandle } from './member-table.ts';
import { type KernelHandle, NativeKernel } from './native-kernel.ts';

interface BroadcastQueueHandle extends KernelHandle, Pick<BroadcastQueue, 'enqueue' | 'fill' | 'invalidate' | 'prune'> {
  relay(table: MemberTableHandle, codec: Uint8Array, first: number, mayEvict: number): number;
}

/** The broadcast queue in C++: native/kernels/broadcast_queue.hpp. */
export class NativeBroadcastQueue
  extends NativeKernel<BroadcastQueueHandle, BroadcastQueueSections>
  implements BroadcastQueue
{
  /**
   * Throws ERR_BACKEND_UNAVAILABLE when there is no addon, and ERR_ARENA_INVALID when
   * createBroadcastQueueArena() has not made `arena`.
   */
  constructor(arena: Arena) {
    super('BroadcastQueue', broadcastQueueSections, arena);
  }

  get capacity(): number {
    return this.u32[HEADER.capacity >> 2] as number;
  }
  get requestCapacity(): number {
    return this.u32[QUEUE.requestCapacity >> 2] as number;
  }
  get inBytes(): number {
    return this.u32[QUEUE.inBytes >> 2] as number;
  }
  get outBytes(): number {
    return this.u32[QUEUE.outBytes >> 2] as number;
  }

  enqueue(count: number): number {
    checkCount('BroadcastQueue.enqueue count', count, 0, this.u32[QUEUE.inItemCapacity >> 2] as number);
    return this.handle.enqueue(count);
  }

  /** The codec may belong to either backend, because only its arena is read. */
  relay(table: MemberTable, codec: PacketCodec, first: number, mayEvict: boolean): number {
    return this.handle.relay(nativeTable(table).handle, codec.u8, first, mayEvict ? 1 : 0);
  }

  fill(count: number, transmitLimit: number, userShare: number): number {
    checkCount('BroadcastQueue.fill count', count, 0, this.requestCapacity);
    checkCount('BroadcastQueue.fill transmitLimit', transmitLimit, 0, 0xffffffff);
    checkCount('BroadcastQueue.fill userShare', userShare, 0, 256);
    return this.handle.fill(count, transmitLimit, userShare);
  }

  invalidate(key: number): void {
    checkCount('BroadcastQueue.invalidate key', key, 0, 0xffffffff);
    this.handle.invalidate(key);
  }

  prune(lane: number, keep: number): void {
    checkCount('BroadcastQueue.prune lane', lane, 0, 1);
    checkCount('BroadcastQueue.prune keep', keep, 0, 0xffffffff);
    this.handle.prune(lane, keep);
  }
}
