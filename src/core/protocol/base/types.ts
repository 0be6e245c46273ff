import type { Address } from '../../util/address.ts';
import type { Status } from '../../wire/constants.ts';
import type { PackJob } from '../../wire/stream-job.ts';
import type { FeatureEvent, FeatureReport } from '../built-in.ts';

/** A member at one moment. A plain value: later changes do not appear in it. */
export interface MemberInfo {
  readonly name: string;
  readonly address: Address;
  /** At most 512 bytes (protocol §2). */
  readonly meta: Uint8Array;
  readonly incarnation: number;
  readonly status: Status;
  /** True when the member is dead and the end of its process was observed. */
  readonly crashed?: boolean;
  /**
   * @internal True when the member is dead, and its accuser has ruled out a partition (protocol §12.5).
   */
  readonly isConfirmed?: boolean;
  /**
   * True when the member's process answers, but its application thread is blocked. Only hearsay members can announce
   * this.
   */
  readonly stalled: boolean;
  /** The member announced hearsay's extensions. */
  readonly extended: boolean;
  /** The member has opened a replicated map, and can share it with this node. */
  readonly replicates: boolean;
  /**
   * @internal True when the member needs to be sent each change only once, because its ring neighbours repair what it
   * misses.
   */
  readonly isRepaired?: boolean;
  /** Protocol min, max, current; delegate min, max, current. */
  readonly vsn: readonly number[];
  /** When the status last changed, ms on the engine's clock. */
  readonly statusSinceMs: number;
  /** When its process started, ms since 1970 by its own clock; 0 when it does not say. */
  readonly startedMs: number;
  /** @internal The offers in its row (features/offers/row.ts); '' when the row says nothing about them. */
  readonly offers?: string;
  /** @internal True when the member keeps the offers of other members' rows when it passes updates on. */
  readonly forwardsOffers?: boolean;
}

/**
 * How other members can reach this member: normally, only over TCP, or not at all. In the last case this member can
 * still reach them.
 */
export type ReachabilityState = 'reachable' | 'tcpOnly' | 'unreachable';

type ByKind<T> = T extends { readonly type: infer Kind } ? Omit<T, 'type'> & { readonly kind: Kind } : never;

export type GossipEvent = ProtocolEvent | FeatureEvent;

/** The events that a simulation shows to programs. It presents a FeatureEvent as an event of its layer. */
export type ProtocolEvent =
  | MemberEvent
  /** A placeholder for `count` member events of one type. Read them as the next entries of `config.memberLog`. */
  | { readonly type: 'logged'; readonly count: number }
  | {
      readonly type: 'conflict';
      readonly member: MemberInfo;
      readonly other: Address;
      /** In a conflict about our own name: when the other process started, if it announces that. */
      readonly otherStartedMs?: number;
    }
  | {
      readonly type: 'message';
      /** Name of the sender; '' when it is not (or not yet) a known member. */
      readonly from: string;
      readonly address: Address;
      readonly payload: Uint8Array;
      /** 'packet' and 'stream' messages were sent to us, a 'broadcast' was spread by gossip. */
      readonly via: 'packet' | 'stream' | 'broadcast';
      /** @internal The payload is a batch, and the event stands for one event per message (splitBatch()). */
      readonly isBatch?: boolean;
    }
  | { readonly type: 'reachability'; readonly state: ReachabilityState }
  /** Packets between us and a living member are lost in one direction, or it accepts none of our connections. */
  | { readonly type: 'unreached'; readonly name: string; readonly by: 'packet' | 'stream' }
  | { readonly type: 'probe'; readonly member: MemberInfo; readonly rttMs: number }
  /** An event from the layer of this name. `from` is the member that caused it, '' when there is none. */
  | {
      readonly type: 'layer';
      readonly layer: string;
      readonly from: string;
      readonly payload: Uint8Array;
      /** @internal Only in a simulation, whose checkers get a FeatureEvent in this form. */
      readonly feature?: ByKind<FeatureReport> | undefined;
      /** @internal True when the payload is a batch of several messages (see splitBatch()). */
      readonly isBatch?: boolean;
    }
  /** A layer threw while it handled a message of this member. The message was dropped. */
  | { readonly type: 'layerFault'; readonly layer: string; readonly from: string; readonly reason: string }
  /** A layer threw or blocked the engine's thread for too long. It is not called again. */
  | { readonly type: 'layerStopped'; readonly layer: string; readonly reason: string }
  /** The outcome of a command. `request` is the id that the command returned. */
  | {
      readonly type: 'done';
      readonly request: number;
      readonly ok: boolean;
      readonly detail: string;
      /** The answer of a layer to a command. */
      readonly value?: unknown;
    };

/** A datagram to send. `bytes` is complete (encoded) and valid until the next call of the engine. */
export interface Transmit {
  readonly to: Address;
  readonly bytes: Uint8Array;
}

/**
 * Selects which version of our state to send. 'exchange' is for a regular push/pull, and 'join' is for a join. 'crowd'
 * is for a member that joins in a join burst, and omits the other joiners. A driver that can spread work over several
 * turns builds the state with GossipEngine.draftState().
 */
export type WantedState = 'exchange' | 'join' | 'crowd';

/**
 * A stream exchange for the driver. Connect to `to` and write `bytes`, which are complete (label, encryption
 * and compression applied). If `expectsReply`, read one message and pass it to handleStreamReply; else report
 * success with handleStreamReply(id, empty). After any failure call handleStreamFailure. All this must be
 * done before `deadlineMs`.
 */
export interface StreamRequest {
  readonly id: number;
  readonly to: Address;
  /**
   * The bytes to write. They are encoded when this property (or `pack`) is first read. Read it only once the connection
   * is open, so that a failed connection costs no encoding.
   */
  readonly bytes: Uint8Array;
  /**
   * A compression job, set only if the driver passed `mayDefer` to pollStream(). `bytes` is then empty. The driver runs
   * the job, passes its result to sealStream(), and writes what that returns.
   */
  readonly pack?: PackJob | undefined;
  /** Set instead of `bytes` and `pack` when the driver should write our whole state. This requires `mayDefer`. */
  readonly state?: WantedState | undefined;
  /**
   * Work that prepares `bytes`. A driver can run its steps in separate turns, so that reading `bytes` takes less time.
   */
  readonly preparation?: Iterator<undefined> | undefined;
  /** @internal Set when a link to this member may carry the message instead. */
  readonly link?: LinkMessage | undefined;
  readonly expectsReply: boolean;
  readonly deadlineMs: number;
}

/**
 * @internal A layer's message in the form in which a link carries it. The receiver's engine passes the frame to
 * handleLayerFrame().
 */
export interface LinkMessage {
  readonly member: string;
  readonly isAwaited: boolean;
  frame(): Uint8Array;
  /** Bytes that continue the result of frame(). They are separate so that they need not be copied. */
  readonly tail: Uint8Array | undefined;
}

/** The error for handleStreamFailure() when the other host has refused the connection. */
export const STREAM_REFUSED = 'nobody listens there (ECONNREFUSED)';
/** @internal The error for handleStreamFailure() when the deadline has passed. */
export const STREAM_TIMED_OUT = 'no answer in time; it may be down, or a firewall may block it (ERR_STREAM_TIMEOUT)';

/** The member to which the driver keeps a watch connection (protocol §24.10). */
export interface WatchTarget {
  readonly name: string;
  readonly address: Address;
  /** The first message on the connection; pass it to sealStream() before writing. The member answers with an ack. */
  readonly hello: Uint8Array;
}

/**
 * What the driver should write next on a stream; `bytes` may be empty. If `more` is true, the driver then reads one
 * more message, which may never come, and passes it to the same handler. Otherwise it closes the stream.
 */
export interface StreamAnswer {
  readonly bytes: Uint8Array;
  /** The state to write, as in StreamRequest.state. */
  readonly state?: WantedState | undefined;
  /**
   * Set when the answer is not ready yet, which happens only if the driver has passed `mayDefer`. Call this function in
   * a later turn. It returns the finished answer, or an answer with another `rest`.
   */
  readonly rest?: (nowMs: number) => StreamAnswer;
  readonly more: boolean;
  /** The stream is a watch connection: keep it open after this answer. */
  readonly isWatch?: boolean;
}

/**
 * Alive filter (memberlist's alive delegate): return false to ignore the message. Must be fast and have no
 * side effects.
 */
export type AliveFilter = (member: {
  name: string;
  address: Address;
  meta: Uint8Array;
  vsn: readonly number[];
}) => boolean;
/**
 * Merge filter (memberlist's merge delegate). Called once per join with everything that the other side sent.
 */
export type MergeFilter = (
  members: readonly { name: string; address: Address; meta: Uint8Array; status: number }[],
) => boolean;

/** Everything that can happen to a member. */
export const MEMBER_EVENTS = ['join', 'update', 'alive', 'suspect', 'dead', 'leave', 'stall', 'resume'] as const;

/** The name of an event about a member. @useDeclaredType */
export type MemberEventName = (typeof MEMBER_EVENTS)[number];

/**
 * The member events plus 'revised', which only maps and offers receive. It means that a member's row has changed in a
 * way that causes no other event: it has opened its first map, or has other offers.
 */
export const ROW_EVENTS = [...MEMBER_EVENTS, 'revised'] as const;

export type RowEventName = (typeof ROW_EVENTS)[number];

export interface MemberEvent {
  readonly type: RowEventName;
  readonly member: MemberInfo;
}
