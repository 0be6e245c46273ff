import type { Interner } from '../../../core/kernels/contract.ts';
import { HEADER, ROW, TABLE } from '../../../core/kernels/layout.ts';
import type { ProtocolEvent } from '../../../core/protocol/base/types.ts';
import { bytesOf, textOf } from '../../../core/util/bytes.ts';
import { STATUS } from '../../../core/wire/constants.ts';
import type { SimNode } from '../node/sim-node.ts';
import type { Checker, Simulation } from '../simulation.ts';

/**
 * Checks two rules for incarnations (protocol §1, invariant 1; SWIM §4.2), at every node and for every member. While a
 * member is alive or suspected, its incarnation never goes back. A dead or left member comes back only with a higher
 * one, unless it was gone so long that the observer may have forgotten it (protocol §14.3). A restarted process counts
 * its incarnations from the beginning, so only the first process of each member is checked.
 */
export class IncarnationChecker implements Checker {
  readonly name = 'incarnations';
  /** The last incarnation and status that each observing process has reported for each member. */
  readonly #last = new Map<string, { incarnation: number; isGone: boolean; goneMs: number }>();
  readonly #nodeOf: (member: string) => SimNode | undefined;

  /** `find` returns the node of a member. */
  constructor(find: (member: string) => SimNode | undefined) {
    this.#nodeOf = find;
  }

  event(node: SimNode, event: ProtocolEvent, nowMs: number): void {
    if (!('member' in event) || event.type === 'probe' || event.type === 'conflict') return;
    const { name, incarnation, status } = event.member;
    const subject = this.#nodeOf(name);
    // Skip a member that has restarted (`life` > 1). Updates about its previous process may still arrive, and the
    // incarnations of two processes cannot be compared.
    if (!subject || subject.life !== 1) return;
    const key = `${node.name} ${node.life} ${name}`;
    const last = this.#last.get(key);
    const fail = (what: string): never => {
      throw new Error(
        `${this.name}: at ${nowMs} ms ${node.name} reported ${event.type} of ${name} at incarnation ${incarnation}: ${what}`,
      );
    };
    const localMs = node.localMs(nowMs);
    const isForgotten = last?.isGone === true && localMs - last.goneMs > node.engine.config.gossipToTheDeadMs;
    if (last && !isForgotten && incarnation < last.incarnation) fail(`it had seen ${last.incarnation}`);
    if (last?.isGone && !isForgotten && status === STATUS.alive && incarnation <= last.incarnation)
      fail('dead or left members return only with a higher one');
    const isGone = status === STATUS.dead || status === STATUS.left;
    // `goneMs` is when the member was first reported as gone. A leave that follows its death does not reset that time.
    this.#last.set(key, { incarnation, isGone, goneMs: last?.isGone ? last.goneMs : localMs });
  }

  /** For `new Simulation().check(...)`. */
  static of(simulation: Simulation): IncarnationChecker {
    return new IncarnationChecker((name) => simulation.nodes.get(name));
  }
}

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
