import { HearsayError } from '../../core/util/errors.ts';
import { AS_IS, BOOLEAN, choice } from '../../core/util/options.ts';
import type { BroadcastRequest, BroadcastResult } from '../../features/layers/broadcast/index.ts';
import { MESSAGE_BYTES_MAX, PART_BYTES } from '../../features/layers/broadcast/part.ts';
import type { TopicOptions } from '../api/topics/topics.ts';
import { booleanArgument, optionsArgument } from '../input/arguments.ts';
import { invalidValue } from '../input/describe.ts';

/** Options of `cluster.broadcast()`. */
export interface BroadcastOptions extends TopicOptions {
  /** Wait until all members have answered. Default true. With false, all members count as unconfirmed. */
  readonly ack?: boolean | undefined;
  /**
   * With `sender`, this node's messages that use this option are delivered in FIFO order at each member. Default
   * `none`: a message does not wait for an earlier one.
   */
  readonly order?: 'none' | 'sender' | undefined;
}

/** How the engine sends a broadcast. With `hasTopic` each message is a frame of the layer `topics`. */
export type BroadcastMode = Omit<BroadcastRequest, 'data'> & { readonly hasTopic?: boolean };

/**
 * Maximum size of a datagram that send() sends with a topic, bytes. The rest of the datagram is reserved for names, the
 * label and encryption.
 */
export const TOPIC_PACKET_BYTES_MAX = 60 * 1024;
const TOPIC_STREAM_BYTES_MAX = MESSAGE_BYTES_MAX;

const BROADCAST_FORMS = { ack: BOOLEAN, order: choice(['none', 'sender']), topic: AS_IS };

/**
 * Parses the options of broadcast() into the mode and the topic. The caller must validate the topic. Throws
 * ERR_ARGUMENT_INVALID.
 */
export function broadcastOptions(options: BroadcastOptions): [BroadcastMode, unknown] {
  const { ack, order = 'none', topic } = optionsArgument(options, BROADCAST_FORMS);
  if (order !== 'none' && order !== 'sender')
    throw new HearsayError('ERR_ARGUMENT_INVALID', invalidValue('order', order, 'none, sender'));
  const wantsReport = booleanArgument('ack', ack, true);
  return [{ wantsReport, isOrdered: order === 'sender', hasTopic: topic !== undefined }, topic];
}

/** The result of a broadcast: how many members have received it. The sender is not counted. */
export interface Delivery {
  /** The number of members that have received the message. */
  readonly delivered: number;
  /** Members that did not answer. */
  readonly silent: number;
  /** Members that cannot acknowledge the message: those that run memberlist or Serf, for example. */
  readonly unconfirmed: number;
  /** Names of silent members, at most 16. */
  readonly silentNames: readonly string[];
  /**
   * Zones that cannot be reached, if there are any. The broadcast did not wait for their members, and counts those
   * members as silent.
   */
  readonly lostZones?: readonly string[];
}

export function deliveryOf(result: BroadcastResult): Delivery {
  const { delivered, silent, unconfirmed, names, lostZones } = result;
  return { delivered, silent, unconfirmed, silentNames: [...names], ...(lostZones.length > 0 && { lostZones }) };
}

/** Throws ERR_BROADCAST_TOO_LARGE. */
export function checkBroadcast({ length }: Uint8Array): void {
  if (length <= MESSAGE_BYTES_MAX) return;
  throw new HearsayError(
    'ERR_BROADCAST_TOO_LARGE',
    `broadcast: expected at most ${MESSAGE_BYTES_MAX} bytes, got ${length}`,
  );
}

/** Checks a message of send() that has a topic. Throws ERR_MESSAGE_TOO_LARGE. */
export function checkTopicMessage({ length }: Uint8Array, isReliable: boolean): void {
  const [limit, how] = isReliable ? [TOPIC_STREAM_BYTES_MAX, 'over a stream'] : [TOPIC_PACKET_BYTES_MAX, 'in a packet'];
  if (length <= limit) return;
  const text = `send: expected at most ${limit} bytes of data and topic ${how}, got ${length}`;
  throw new HearsayError('ERR_MESSAGE_TOO_LARGE', text);
}

/** Checks a message to or from a leaf. Throws ERR_MESSAGE_TOO_LARGE. */
export function checkLeafMessage(what: string, { length }: Uint8Array): void {
  if (length <= PART_BYTES) return;
  const text = `${what}: expected at most ${PART_BYTES} bytes to or from a leaf, got ${length}`;
  throw new HearsayError('ERR_MESSAGE_TOO_LARGE', text);
}
