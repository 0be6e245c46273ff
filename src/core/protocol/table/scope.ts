import type { EngineKernels } from '../../kernels/contract.ts';
import type { TableView } from './table-view.ts';
import type { UnverifiedMembers } from './unverified-members.ts';

/**
 * The members that this node deals with directly: it probes them, gossips to them, exchanges states with them and asks
 * them for help. Normally these are all members (Everybody). With zones they are only the members of our own zone
 * (Zones).
 */
export interface Scope {
  /** True when there can be members outside of the scope. */
  readonly isPart: boolean;
  /** Number of members in the scope, of any status. It is the cluster size by which timeouts and limits scale. */
  readonly memberCount: number;
  /** Number of living members in the scope, with ourselves. */
  readonly aliveCount: number;
  /**
   * True when this node is one of the few relays through which our scope learns about the members outside it. A relay
   * passes on updates about those members as if they were its own.
   */
  readonly isRelay: boolean;
  has(slot: number): boolean;
  /** False for a member in the scope that may be far away. It gets more time to answer. */
  isNear(slot: number): boolean;
  /** Like MemberTable.sample(), but chooses only among the members in the scope. Returns how many it chose. */
  sample(nowMs: number, count: number, mask: number, deadForMs: number, exceptSlot: number): number;
  /**
   * True when we accept an accusation by `accuser` against `subject` (both slots). `kind` is its type of MESSAGE.
   * `accuser` is -1 when the accuser is not a known member.
   */
  believes(kind: number, subject: number, accuser: number): boolean;
  /** Called when a member has changed. */
  onMemberChange(slot: number): void;
  onMemberChanges(slots: Int32Array): void;
  /** Called after the driver has written the member table directly. `like` is an equal scope that can be copied. */
  reset(like?: Scope): void;
}

/** Maximum number of remote zones that we send updates to. Bounded because anybody can invent zones. */
export const ZONES_MAX = 64;

/** The scope of a member that has a zone. */
export interface ZoneScope extends Scope {
  /** Name of our zone; '' when our metadata no longer contains one. */
  readonly own: string;
  /** The other zones with the slots of their relays. */
  others(): Map<string, readonly number[]>;
  /** Slots of the relays of a zone, the oldest first. */
  relays(name: string): readonly number[];
  /** Slots of the members of a zone, of any status. */
  slotsOf(name: string): readonly number[];
  /** The name of a member's zone; '' if it has none. */
  zoneAt(slot: number): string;
}

/** The scope of a cluster without zones. */
export class Everybody implements Scope {
  readonly isPart = false;
  readonly isRelay = false;
  readonly #kernels: EngineKernels;
  readonly #members: TableView;
  readonly #unverified: UnverifiedMembers;

  constructor(kernels: EngineKernels, members: TableView, unverified: UnverifiedMembers) {
    this.#kernels = kernels;
    this.#members = members;
    this.#unverified = unverified;
  }

  get memberCount(): number {
    return this.#unverified.memberCount;
  }

  get aliveCount(): number {
    return this.#members.aliveCount;
  }

  has(): boolean {
    return true;
  }

  isNear(): boolean {
    return true;
  }

  sample(nowMs: number, count: number, mask: number, deadForMs: number, exceptSlot: number): number {
    return this.#kernels.table.sample(nowMs, count, mask, deadForMs, exceptSlot);
  }

  believes(): boolean {
    return true;
  }

  onMemberChange(): void {}

  onMemberChanges(): void {}

  reset(): void {}
}
