import type { Waiting } from '../base/sequences.ts';
import type { MajorityPoll } from '../membership/majority-poll.ts';

/** This many other members must confirm a silence or a refused connection. */
export const WITNESSES = 2;

/** What a probe on the ring reports to. */
interface Owner {
  handleAck(nowMs: number, probe: RingProbe, ext: number): void;
  handleNack(nowMs: number, probe: RingProbe): void;
}

/** One probe of a successor on the ring. */
export class RingProbe implements Waiting {
  readonly prober: Owner;
  readonly slot: number;
  readonly generation: number;
  readonly incarnation: number;
  readonly startMs: number;
  seqNo = 0;
  timeoutToken = 0;
  endMs = 0;
  endToken = 0;
  relaysAsked = 0;
  nacks = 0;
  /** Others do not hear the member either, but we still wait before we accuse it. */
  isDoubted = false;
  /** We watch the next successor meanwhile. */
  isSkipped = false;
  /** None of the others has answered in time, so we have asked once more. */
  isRepeated = false;
  isAcked = false;
  poll: MajorityPoll | undefined;

  constructor(prober: Owner, slot: number, generation: number, incarnation: number, nowMs: number) {
    this.prober = prober;
    this.slot = slot;
    this.generation = generation;
    this.incarnation = incarnation;
    this.startMs = nowMs;
  }

  onAck(nowMs: number, ext: number): void {
    this.prober.handleAck(nowMs, this, ext);
  }

  onNack(nowMs: number): void {
    this.prober.handleNack(nowMs, this);
  }
}
