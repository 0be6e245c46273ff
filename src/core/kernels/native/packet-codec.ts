import { checkCount } from '../arenas/header.ts';
import { type PacketCodecSections, packetCodecSections } from '../arenas/packet-codec.ts';
import type { Arena, PacketCodec } from '../contract.ts';
import { type KernelHandle, NativeKernel } from './native-kernel.ts';

type PacketCodecHandle = KernelHandle &
  Pick<PacketCodec, 'index' | 'indexState' | 'skipStructs' | 'decompress' | 'compress'>;

/** The packet codec in C++: native/kernels/packet_codec.hpp. */
export class NativePacketCodec extends NativeKernel<PacketCodecHandle, PacketCodecSections> implements PacketCodec {
  /**
   * Throws ERR_BACKEND_UNAVAILABLE when there is no addon, and ERR_ARENA_INVALID when
   * createPacketCodecArena() has not made `arena`.
   */
  constructor(arena: Arena) {
    super('PacketCodec', packetCodecSections, arena);
  }

  index(count: number, first = 0): number {
    checkCount('count', count, 0, this.packetCapacity);
    checkCount('first', first, 0, count);
    return this.handle.index(count, first);
  }

  indexState(from: number, nodes: number): number {
    checkCount('from', from, 0, this.inboxBytes);
    checkCount('nodes', nodes, 0, 0xffffffff);
    return this.handle.indexState(from, nodes);
  }

  skipStructs(source: Uint8Array, count: number, bytesMax: number): number {
    return this.handle.skipStructs(source, count, bytesMax);
  }

  decompress(source: Uint8Array, out: Uint8Array): number {
    return this.handle.decompress(source, out);
  }

  compress(source: Uint8Array, out: Uint8Array): number {
    return this.handle.compress(source, out);
  }
}
