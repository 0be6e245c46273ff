import type { PacketCodec } from '../../kernels/contract.ts';
import type { Address } from '../../util/address.ts';
import type { Suspicion } from '../table/suspicion.ts';

/** What the member table needs of the failure detector: a timer for each suspect. */
export interface SuspicionTimers {
  get(slot: number): Suspicion | undefined;
  /** True when we have won the majority poll about a suspect, so that our dead declaration will count as confirmed. */
  isWon(slot: number): boolean;
  /** Starts a suspicion. With `isCorroborated` only the suspect is notified, repeatedly. */
  start(nowMs: number, slot: number, accuser: string, isOwn: boolean, isCorroborated: boolean): void;
  /**
   * Records that another member also suspects this member. Returns true when the confirmation counts, and should
   * therefore be passed on.
   */
  confirm(nowMs: number, slot: number, accuser: string): boolean;
  end(slot: number): Suspicion | undefined;
  onRefutation(nowMs: number, wasDead: boolean): void;
}

/**
 * Finds the accusations among the records [first, first + count) that this node must check before it believes them, and
 * marks them as refused, so that the member table skips them.
 */
export interface AccusationScreen {
  screenPacket(nowMs: number, from: Address, codec: PacketCodec, first: number, count: number): void;
  /** `sender` is the slot of the member that has sent these node states, -1 when unknown. */
  screenStates(nowMs: number, sender: number, codec: PacketCodec, first: number, count: number): void;
}
