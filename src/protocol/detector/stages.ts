/** What a probe on the ring knows when the time of a stage is over. The first that applies counts. */
export type Evidence =
  /** A voter of the poll has forwarded its ack. */
  | 'heard'
  /** Relays were asked, and none has answered. They may be busy or dead, or the fault is ours (Lifeguard). */
  | 'unanswered'
  /** Its heartbeats still arrive, or only a stream reached it last time. Somebody may repeat heartbeats, so ask. */
  | 'beating'
  /** A relay does not hear the member either, or there is no third member. */
  | 'witnessed'
  /** No relay sends nacks in time. */
  | 'unasked';

export type Stage = 'direct' | 'indirect' | 'repeated' | 'doubt' | 'stream';
export type Verdict = 'acquit' | 'abstain' | 'accuse';

/**
 * What follows a stage that has brought no ack (protocol §24.2). An ack ends any stage. The doubt exists because a
 * member that is only busy answers a little later, while an accusation and its refutation would reach everybody.
 */
export const NEXT: Readonly<Record<Stage, Readonly<Record<Evidence, Stage | Verdict>>>> = {
  direct: { heard: 'acquit', unanswered: 'indirect', beating: 'indirect', witnessed: 'indirect', unasked: 'indirect' },
  indirect: { heard: 'acquit', unanswered: 'repeated', beating: 'stream', witnessed: 'doubt', unasked: 'accuse' },
  repeated: { heard: 'acquit', unanswered: 'abstain', beating: 'stream', witnessed: 'doubt', unasked: 'accuse' },
  doubt: { heard: 'acquit', unanswered: 'abstain', beating: 'stream', witnessed: 'accuse', unasked: 'accuse' },
  stream: { heard: 'acquit', unanswered: 'accuse', beating: 'accuse', witnessed: 'accuse', unasked: 'accuse' },
};
