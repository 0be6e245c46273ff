import type { Interner } from '../../../core/kernels/contract.ts';
import { HEADER, ROW, TABLE } from '../../../core/kernels/layout.ts';
import { bytesOf, textOf } from '../../../core/util/bytes.ts';
import type { SimNode } from '../node/sim-node.ts';
import type { Checker, Simulation } from '../simulation.ts';

/**
 * Checks that only a member itself raises its incarnation (SWIM §4.2). So no table may contain a higher incarnation
 * than the member has reached in any of its processes. Checks all tables after each run.
 */
export class OwnershipChecker implements Checker {
  readonly name = 'ownership';
  /** The highest incarnation of each member in all its processes. */
  readonly #highest = new Map<string, number>();

  afterRun(simulation: Simulation): void {
    const { up } = simulation;
    for (const { name, kernels } of up) {
      const { u32, rowsOffset } = kernels.table;
      const self = (rowsOffset + ((u32[TABLE.selfSlot >>> 2] as number) - 1) * ROW.stride) >>> 2;
      const incarnation = u32[self + (ROW.incarnation >>> 2)] as number;
      this.#highest.set(name, Math.max(this.#highest.get(name) ?? 0, incarnation));
    }
    // For each name store (Interner), the members' highest incarnations by name id. Several nodes may share a store.
    const limits = new Map<Interner, number[]>();
    for (const node of up) {
      const { names, table } = node.kernels;
      const byId = limits.get(names) ?? this.#byId(up, names);
      limits.set(names, byId);
      const live = table.u32[HEADER.live >>> 2] as number;
      for (let i = 0; i < live; i++) {
        const slot = table.u32[(table.orderOffset >>> 2) + i] as number;
        const at = (table.rowsOffset + slot * ROW.stride) >>> 2;
        const incarnation = table.u32[at + (ROW.incarnation >>> 2)] as number;
        const id = table.u32[at + (ROW.nameId >>> 2)] as number;
        // `highest` is undefined for a member that has stopped. Skip it, because it may have raised its incarnation
        // between the last check and its end.
        const highest = byId[id];
        if (highest === undefined || incarnation <= highest) continue;
        throw new Error(
          `${this.name}: ${node.name} holds ${textOf(names.bytes(id))} at incarnation ${incarnation}, which itself is at ${highest}`,
        );
      }
    }
  }

  #byId(up: readonly SimNode[], names: Interner): number[] {
    const byId: number[] = [];
    for (const { name } of up) byId[names.lookup(bytesOf(name))] = this.#highest.get(name) as number;
    return byId;
  }
}
