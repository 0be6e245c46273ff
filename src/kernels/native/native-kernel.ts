import type { Arena } from '../contract.ts';
import { lend, nativeClass } from '../native.ts';

/** What all objects of the addon with an arena can do. */
export interface KernelHandle {
  setArena(arena: Uint8Array): void;
}

class Kernel<Handle extends KernelHandle, Sections> {
  readonly backend = 'native';
  /** The object of the addon, for other native kernels. */
  readonly handle: Handle;
  arena: Arena;
  u8: Uint8Array;
  u32: Uint32Array;
  readonly #sectionsOf: (arena: Arena) => Sections;

  /**
   * `name` is a class of the addon. Its constructor gets the arena and `others`. Throws
   * ERR_BACKEND_UNAVAILABLE when there is no addon, and ERR_ARENA_INVALID (from `sectionsOf`) when the arena
   * belongs to another kernel.
   */
  constructor(name: string, sectionsOf: (arena: Arena) => Sections, arena: Arena, ...others: readonly KernelHandle[]) {
    const Handle = nativeClass<Handle, [Uint8Array, ...KernelHandle[]]>(name);
    this.#sectionsOf = sectionsOf;
    Object.assign(this, sectionsOf(arena));
    this.arena = arena;
    this.u8 = lend(arena);
    this.u32 = new Uint32Array(arena, 0, arena.byteLength >>> 2);
    this.handle = new Handle(this.u8, ...others);
  }

  setArena(arena: Arena): void {
    const sections = this.#sectionsOf(arena);
    const u8 = lend(arena);
    this.handle.setArena(u8);
    Object.assign(this, sections);
    this.arena = arena;
    this.u8 = u8;
    this.u32 = new Uint32Array(arena, 0, arena.byteLength >>> 2);
  }
}

/**
 * A kernel that is implemented by an object of the addon: the arena, its views, and its sections as fields.
 */
export const NativeKernel = Kernel as new <Handle extends KernelHandle, Sections>(
  ...args: ConstructorParameters<typeof Kernel<Handle, Sections>>
) => Kernel<Handle, Sections> & Readonly<Sections>;
