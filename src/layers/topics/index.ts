import type { Layer, LayerKind, LayerPort, MemberRef } from '../../protocol/layer.ts';
import { RecentIds } from '../../util/recent-ids.ts';
import { countEntries } from '../../wire/batch.ts';
import { Broadcast, type BroadcastCommands, broadcast } from '../broadcast/index.ts';
import { OrderedReceiver } from '../broadcast/order.ts';
import type { ProgramQueue } from '../broadcast/receiver.ts';
import type { AnyCommand, Command } from '../command.ts';
import { encodeTopicEvent, isFrame } from './frame.ts';

/**
 * The number of broadcast ids that are kept for deduplication. A duplicate may arrive after the message's Forwarder has
 * been discarded.
 */
export const TOPIC_IDS_MAX = 16_384;
/**
 * The space on a probe ack for this layer's list of recent messages (its digest), bytes. That is ten entries, which
 * leaves the rest of the ack to user-defined layers.
 */
const DIGEST_BYTES = 100;

/** Argument of the command `deliver`: a message that the layer `messages` has received. */
export interface TopicArrival {
  readonly from: MemberRef;
  readonly frame: Uint8Array;
  readonly isReliable: boolean;
}

export interface TopicsCommands extends BroadcastCommands {
  has: { args: string; answer: boolean };
  deliver: { args: TopicArrival; answer: undefined };
}

/**
 * The layer that carries broadcasts with a topic, and requests with a topic to all members (docs/internals/wire.md
 * §20). It runs the protocol of the layer `broadcast` under its own layer id. So its broadcast tree contains only
 * members that support topics, and other members never see this traffic. The command `has` returns whether a member
 * supports topics.
 */
export const topics: LayerKind<ProgramQueue | undefined> = {
  id: 10,
  name: 'topics',
  limits: { ...broadcast.limits, ackBytes: DIGEST_BYTES },
  create: (port, queue) => new Topics(port, queue),
};

class Topics implements Layer {
  readonly #port: LayerPort;
  readonly #queue: ProgramQueue | undefined;
  /**
   * The Broadcast layer that carries the topics. It is created on first use, because most members never see a topic.
   */
  #tree: Layer | undefined;

  constructor(port: LayerPort, queue: ProgramQueue | undefined) {
    this.#port = port;
    this.#queue = queue;
  }

  get dueMs(): number | undefined {
    return this.#tree?.dueMs;
  }

  receive(nowMs: number, from: MemberRef, body: Uint8Array, isReliable: boolean): void {
    this.#open().receive?.(nowMs, from, body, isReliable);
  }

  ackPayload(nowMs: number): Uint8Array | undefined {
    return this.#tree?.ackPayload?.(nowMs)?.subarray(-DIGEST_BYTES);
  }

  acked(nowMs: number, member: MemberRef, roundTripUs: number, payload: Uint8Array, isPlain: boolean): void {
    if (!isPlain) this.#open().acked?.(nowMs, member, roundTripUs, payload, isPlain);
  }

  tick(nowMs: number): void {
    this.#tree?.tick?.(nowMs);
  }

  command(nowMs: number, ...call: AnyCommand): void {
    const [name, args, answer] = call as Command<TopicsCommands>;
    if (name === 'has') {
      const member = this.#port.find(args);
      answer(member !== undefined && this.#port.has(member));
    } else if (name === 'deliver') {
      const { from, frame, isReliable } = args;
      if (isFrame(frame)) this.#port.emit(encodeTopicEvent(isReliable ? 'stream' : 'packet', frame), from);
      else this.#port.refuse();
      answer(undefined);
    } else this.#open().command?.(nowMs, ...call);
  }

  #open(): Layer {
    if (this.#tree) return this.#tree;
    const { view } = this.#port;
    // Shorten the wait for a missing ordered message if it may date from around a join. A new member never gets the
    // messages that were sent before their sender knew it. It would otherwise hold back all later messages until the
    // full timeout.
    const ordered = new OrderedReceiver((sentMs) => sentMs < view.membersChangedMs + view.newsMs);
    this.#tree = new Broadcast(treePortOf(this.#port), this.#queue, ordered);
    return this.#tree;
  }
}

/**
 * Wraps the port for this layer's inner Broadcast instance. The wrapper passes received broadcasts only to the program,
 * as events of this layer.
 */
function treePortOf(port: LayerPort): LayerPort {
  const seen = new RecentIds(TOPIC_IDS_MAX);
  const isNew = (id: string, origin: string, isValid: boolean): boolean => {
    if (!isValid) port.refuse();
    return isValid && origin !== port.self.name && seen.add(id);
  };
  return {
    ...port,
    get self(): MemberRef {
      return port.self;
    },
    emit: (body, from) => port.emit(encodeTopicEvent('tree', body), from),
    sendPlainBroadcast: () => {},
    // Pass true to check only the members that run this layer, because the others never get these messages.
    allReadBatches: () => port.allReadBatches?.(true) === true,
    deliverBatch: (id, origin, batch) => {
      if (!isNew(id, origin, countEntries(batch, (start, end) => isFrame(batch, start, end)) > 0)) return false;
      port.emitBatch?.(batch, origin);
      return true;
    },
    deliverBroadcast: (id, origin, frame) => {
      if (!isNew(id, origin, isFrame(frame))) return false;
      // Our own address is only a placeholder, because the event carries just the origin's name. We do not look the
      // origin up, because it may have just joined and not be in our table yet.
      port.emit(frame, { name: origin, address: port.self.address });
      return true;
    },
  };
}
