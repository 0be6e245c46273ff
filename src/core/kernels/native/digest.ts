import { HearsayError } from '../../util/errors.ts';
import { type DigestSections, digestSections } from '../arenas/digest.ts';
import type { Arena, Digest, MemberTable } from '../contract.ts';
import { type MemberTableHandle, NativeMemberTable } from './member-table.ts';
import { type KernelHandle, NativeKernel } from './native-kernel.ts';

interface DigestHandle extends KernelHandle, Pick<Digest, 'rangeSums' | 'sketch' | 'peel' | 'match'> {
  hashTable(table: MemberTableHandle, rowsMax: number): number;
}

/** The digest in C++: native/kernels/digest.hpp. */
export class NativeDigest extends NativeKernel<DigestHandle, DigestSections> implements Digest {
  /**
   * Throws ERR_BACKEND_UNAVAILABLE when there is no addon, and ERR_ARENA_INVALID when createDigestArena() has
   * not made `arena`.
   */
  constructor(arena: Arena) {
    super('Digest', digestSections, arena);
  }

  hashTable(table: MemberTable, rowsMax = 0xffffffff): number {
    return this.handle.hashTable(nativeTable(table).handle, rowsMax);
  }

  rangeSums(bits: number): number {
    return this.handle.rangeSums(bits);
  }

  sketch(cells: number, out: Uint8Array, at: number): number {
    return this.handle.sketch(cells, out, at);
  }

  peel(cells: number, source: Uint8Array, at: number): number {
    return this.handle.peel(cells, source, at);
  }

  match(count: number): number {
    return this.handle.match(count);
  }
}

/** Throws ERR_ARGUMENT_INVALID for a table of the other backend. */
export function nativeTable(table: MemberTable): NativeMemberTable {
  if (table instanceof NativeMemberTable) return table;
  throw new HearsayError('ERR_ARGUMENT_INVALID', `table: expected one of the backend "native", got "${table.backend}"`);
}
