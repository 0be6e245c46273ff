import { type InternerSections, internerSections } from '../arenas/interner.ts';
import type { Arena, Interner } from '../contract.ts';
import { JsInterner } from '../js/interner.ts';
import { type KernelHandle, NativeKernel } from './native-kernel.ts';

/** The addon's object in a NativeInterner, for other native kernels. */
export type InternerHandle = KernelHandle & Pick<Interner, 'intern' | 'retain' | 'release'>;

/** The interner in C++: native/kernels/interner.hpp. */
export class NativeInterner extends NativeKernel<InternerHandle, InternerSections> implements Interner {
  /**
   * The TypeScript twin over the same arena. Small operations use it, because a call into C++ would cost more
   * than the work (docs/internals/benchmarks.md).
   */
  readonly twin: JsInterner;

  /**
   * Throws ERR_BACKEND_UNAVAILABLE when there is no addon, and ERR_ARENA_INVALID when createInternerArena()
   * has not made `arena`.
   */
  constructor(arena: Arena) {
    super('Interner', internerSections, arena);
    this.twin = new JsInterner(arena);
  }

  override setArena(arena: Arena): void {
    super.setArena(arena);
    this.twin.setArena(arena);
  }

  intern(bytes: Uint8Array): number {
    return this.handle.intern(bytes);
  }

  lookup(bytes: Uint8Array): number {
    return this.twin.lookup(bytes);
  }

  lookupAt(bytes: Uint8Array, at: number, length: number): number {
    return this.twin.lookupAt(bytes, at, length);
  }

  retain(id: number): void {
    this.handle.retain(id);
  }

  release(id: number): void {
    this.handle.release(id);
  }

  /** Reads the arena directly, without a call into C++. */
  bytes(id: number): Uint8Array {
    return this.twin.bytes(id);
  }
}
