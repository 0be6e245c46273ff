import type { EngineKernels } from '../kernels/contract.ts';
import { HEADER } from '../kernels/layout.ts';
import type { MemberInfo } from '../protocol/base/types.ts';
import type { GossipEngine } from '../protocol/engine.ts';

/** The list of an engine's members. It is read again only after a change. */
export class MemberList {
  readonly #engine: GossipEngine;
  readonly #table: EngineKernels['table'];
  #changeCount = -1;
  #members: readonly MemberInfo[] = [];

  constructor(engine: GossipEngine, { table }: EngineKernels) {
    this.#engine = engine;
    this.#table = table;
  }

  /** All rows, with dead and left members. Returns the same array until something changes. */
  read(): readonly MemberInfo[] {
    const changeCount = this.#table.u32[HEADER.changeCount >>> 2] as number;
    if (changeCount !== this.#changeCount) {
      this.#changeCount = changeCount;
      this.#members = this.#engine.members();
    }
    return this.#members;
  }
}
