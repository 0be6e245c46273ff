import { channel } from 'node:diagnostics_channel';
import type { GossipEvent, MemberEventName } from '../../core/protocol/base/types.ts';
import { formatAddress } from '../../core/util/address.ts';
import { ownBytes } from '../../core/util/bytes.ts';
import type { EventNames } from '../input/mistakes.ts';
import type { Member } from '../members/member.ts';
import type { MemberHandle } from '../members/member-reader.ts';

/** A message from the program of another member. */
export interface Message {
  /** Name of the sender; '' when the packet came from an address without a member. */
  readonly from: string;
  /** The address from which it came, `ip:port`. */
  readonly address: string;
  /** The payload. */
  readonly data: Uint8Array;
  /** 'packet' and 'stream' messages were sent to this node, a 'broadcast' to all members. */
  readonly via: 'packet' | 'stream' | 'broadcast';
}

/** An event from a layer for the program (docs/layers.md). */
export interface LayerMessage {
  /** Name of the layer. */
  readonly layer: string;
  /** Name of the member that caused the event; '' when there is none. */
  readonly from: string;
  /** The bytes that the layer passed to `emit()`. */
  readonly data: Uint8Array;
}

/** Another living process claims the name of a member. */
export interface Conflict {
  /** The known member, which keeps its name. */
  readonly member: Member;
  /** The address of the other process that claims the name, `ip:port`. */
  readonly other: string;
}

/** The progress of a long broadcast, which travels in parts. */
export interface BroadcastProgress {
  /** Name of the sender, which gets these events too. */
  readonly from: string;
  /** The number of bytes received so far. At the sender, the number of bytes sent so far. */
  readonly done: number;
  /** The total size of the broadcast, in bytes. */
  readonly size: number;
}

/** The engine's event for data that a layer has emitted to the program. */

export function messageOf(event: Extract<GossipEvent, { readonly type: 'message' }>): Message {
  const { from, address, payload, via } = event;
  return { from, address: formatAddress(address), data: ownBytes(payload), via };
}

/** Everything a cluster reports, by event name. */
export interface ClusterEventMap {
  /**
   * A member has joined, or is back after it was dead or left. At the start, it is also emitted for this node itself
   * (`isSelf`).
   */
  join: [member: Member];
  /** A member's metadata changed. */
  update: [member: Member];
  /** A member did not answer. It has time to refute the suspicion. */
  suspect: [member: Member];
  /** A suspicion was refuted. */
  alive: [member: Member];
  /** A member failed. `member.failure` says whether it has crashed or fallen silent. */
  dead: [member: Member];
  /** A member left on purpose. It is also emitted for this node itself (`isSelf`) when leave() is called. */
  leave: [member: Member];
  /**
   * This node was declared dead, after a pause or a partition, and is a member again. Others may have taken over its
   * roles. Only the smaller side of a partition gets it: use `onGap` of subscribe() to learn of missed messages.
   */
  rejoined: [];
  /** A message from send() or broadcast() without a topic. */
  message: [message: Message];
  /** An event from one of the program's own layers. */
  layer: [message: LayerMessage];
  /** This node is sending or receiving a broadcast of more than 64 KiB. Emitted at most ten times a second. */
  progress: [progress: BroadcastProgress];
  /** A member's process answers, but its application thread is blocked. */
  stall: [member: Member];
  /** The application thread of a stalled member runs again. */
  resume: [member: Member];
  /** Two live processes have the same name. */
  conflict: [conflict: Conflict];
  /**
   * No member of our zone can reach the named zone any more. Its members keep their last status. Only nodes with a
   * `zone` get this event.
   */
  zoneUnreachable: [zone: string];
  /** A zone that was unreachable is back. */
  zoneReachable: [zone: string];
  /**
   * The shared memory with the members was replaced by a larger one. Pass the handle to other threads that
   * read it (MemberReader).
   */
  handle: [handle: MemberHandle];
  /**
   * The node has ended, because its thread or socket is gone, or because the cluster lists another process under its name. The `code` is
   * stable (docs/errors.md).
   */
  error: [error: Error];
}

export const CLUSTER_EVENTS: EventNames<ClusterEventMap> = {
  join: true,
  update: true,
  suspect: true,
  alive: true,
  dead: true,
  leave: true,
  rejoined: true,
  message: true,
  layer: true,
  progress: true,
  stall: true,
  resume: true,
  conflict: true,
  zoneUnreachable: true,
  zoneReachable: true,
  handle: true,
  error: true,
};

/** The name of an event of a Cluster. */
export type ClusterEventName = keyof ClusterEventMap;

/**
 * The elements of `cluster.events()`: the event's name and its one argument. Every event of ClusterEventMap
 * except 'rejoined', 'progress', 'handle' and 'error'.
 */
export type ClusterEvent =
  | {
      readonly type: MemberEventName;
      readonly member: Member;
    }
  | { readonly type: 'message'; readonly message: Message }
  | { readonly type: 'layer'; readonly message: LayerMessage }
  | { readonly type: 'conflict'; readonly conflict: Conflict }
  | { readonly type: 'zoneUnreachable' | 'zoneReachable'; readonly zone: string };

/**
 * The number of bytes that an event counts for in a buffer. A message counts with the length of its data. Other events
 * are small and count as 0.
 */
export function dataBytes(event: ClusterEvent): number {
  return 'message' in event ? event.message.data.length : 0;
}

/**
 * The messages that hearsay publishes on channels of `node:diagnostics_channel`, by channel name. Subscribers
 * run on the application's thread.
 *
 * ```ts
 * import { subscribe } from 'node:diagnostics_channel';
 * import type { DiagnosticsChannels } from 'hearsay';
 *
 * subscribe('hearsay:probe', (message) => {
 *   const { member, rttMs } = message as DiagnosticsChannels['hearsay:probe'];
 * });
 * ```
 */
export interface DiagnosticsChannels {
  /** Every event of every cluster in this thread. */
  'hearsay:event': { readonly cluster: string; readonly event: ClusterEvent };
  /** A member answered a probe. Published only by clusters that start after the first subscription. */
  'hearsay:probe': { readonly cluster: string; readonly member: string; readonly rttMs: number };
}

export const eventChannel = channel('hearsay:event');
export const probeChannel = channel('hearsay:probe');

/** Publishes on the diagnostics channel 'hearsay:probe' that a member has answered a probe. */
export function publishProbe(cluster: string, member: string, rttMs: number): void {
  const message: DiagnosticsChannels['hearsay:probe'] = { cluster, member, rttMs };
  if (probeChannel.hasSubscribers) probeChannel.publish(message);
}
