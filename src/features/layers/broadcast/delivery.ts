import type { BuiltInPort } from '../../../core/protocol/built-in.ts';
import type { MemberRef } from '../../../core/protocol/layer.ts';

/** What differs between the broadcasts with a topic and those without. */
export interface TreeDelivery {
  /** True when the messages are frames, which only the members that run this layer get. */
  readonly hasTopics: boolean;
  /** Passes a message or a batch on, also one of our own. Returns false unless it became one event of the program. */
  deliver(id: string, origin: string, data: Uint8Array, isBatch: boolean): boolean;
  /** Sends a message to a member without this layer. */
  sendPlain?(to: MemberRef, id: string, origin: string, data: Uint8Array): void;
  /** Called when this member may have missed a message of `origin`. */
  missed?(origin: string): void;
  /** Called when a member has not confirmed a message that was sent by `atMs`, and gets no further attempt. */
  gaveUp?(nowMs: number, member: MemberRef, id: string, atMs: number): void;
}

/** Broadcasts without a topic also reach the other layers, and members that only gossip. */
export function plainDelivery(port: BuiltInPort): TreeDelivery {
  return {
    hasTopics: false,
    deliver: (id, origin, data, isBatch) =>
      isBatch ? port.deliverBatch?.(id, origin, data) === true : port.deliverBroadcast(id, origin, data),
    sendPlain: port.sendPlainBroadcast,
  };
}
