import type { Address } from '../../util/address.ts';
import { bytesEqual, bytesOf, keepable } from '../../util/bytes.ts';
import type { SlicedTask } from '../../util/sliced-task.ts';
import { MESSAGE, REJECT } from '../../wire/constants.ts';
import { readPing, readUserHeader } from '../../wire/decode.ts';
import { encodeAck } from '../../wire/messages.ts';
import { MsgpackReader } from '../../wire/msgpack.ts';
import { errorMessage } from '../../wire/stream.ts';
import { countReject, countUnverified } from '../base/stats.ts';
import type { WantedState } from '../base/types.ts';
import { QUEUE_FULL } from '../built-in.ts';
import type { Layers } from '../layer-runner/layers.ts';
import type { Context } from '../table/context.ts';
import type { DeltaSync } from './delta-sync.ts';
import type { PushPull } from './push-pull.ts';

const ACK_BYTES_MAX = 128;

type AckPayload = (seqNo: number, from: Address, local: Address | undefined) => Uint8Array | null;

/**
 * Answers the messages on incoming streams. A stream carries one message (protocol §7.5), or two in a delta push-pull.
 */
export class Acceptor {
  readonly #context: Context;
  readonly #pushPull: PushPull;
  readonly #sync: DeltaSync;
  readonly #layers: Layers;
  readonly #ackPayload: AckPayload;

  constructor(context: Context, pushPull: PushPull, sync: DeltaSync, layers: Layers, ackPayload: AckPayload) {
    this.#ackPayload = ackPayload;
    this.#context = context;
    this.#pushPull = pushPull;
    this.#sync = sync;
    this.#layers = layers;
  }

  /**
   * Handles one message, and returns the reply. A WantedState tells the caller to reply with our full state, and
   * undefined tells it to close the stream without a reply.
   */
  *handle(
    nowMs: number,
    from: Address,
    message: Uint8Array,
    mayDefer: boolean,
    local?: Address,
  ): SlicedTask<Uint8Array | WantedState | undefined> {
    switch (message[0]) {
      case MESSAGE.pushPull:
        return this.#pushPull.answer(nowMs, message, mayDefer);
      case MESSAGE.user:
        return this.#user(from, message);
      case MESSAGE.layer:
        return this.#layer(nowMs, from, message);
      case MESSAGE.ping:
        return this.#ping(message, from, local);
      case MESSAGE.sync:
        if (!this.#context.config.deltaSync) return this.#refuse(REJECT.unknownType);
        return (yield* this.#sync.accept(message)).answer;
      default:
        return this.#refuse(message.length === 0 ? REJECT.empty : REJECT.unknownType);
    }
  }

  #user(from: Address, message: Uint8Array): Uint8Array | undefined {
    const unicast = this.#open(message);
    if (unicast === undefined || unicast.payload.length === 0) return undefined;
    if (!this.#hasRoomFor(unicast.payload)) return errorMessage(QUEUE_FULL);
    this.#context.stats.userMessagesReceived++;
    this.#context.emit({
      type: 'message',
      from: this.#sender(unicast.claimed, from),
      address: { ip: from.ip.slice(), port: from.port },
      payload: keepable(unicast.payload),
      via: 'stream',
    });
    return undefined;
  }

  #layer(nowMs: number, from: Address, message: Uint8Array): Uint8Array | undefined {
    const unicast = this.#open(message);
    if (unicast === undefined) return undefined;
    if (this.#layers.isForProgram(unicast.payload) && !this.#hasRoomFor(unicast.payload))
      return errorMessage(QUEUE_FULL);
    const slot = this.#context.members.find(bytesOf(this.#sender(unicast.claimed, from)));
    if (slot < 0 && !this.#layers.takesStrangers(unicast.payload)) countUnverified(this.#context.stats);
    else this.#layers.receive(nowMs, slot, unicast.payload, true);
    return undefined;
  }

  /** A sender takes the clean end of its stream as proof of delivery, so a message without space needs an answer. */
  #hasRoomFor({ length }: Uint8Array): boolean {
    return this.#context.host.queue?.accepts(length) ?? true;
  }

  /** Extracts the payload of a message, and the name that its sender claims. */
  #open(message: Uint8Array): { readonly claimed: Uint8Array; readonly payload: Uint8Array } | undefined {
    const reader = new MsgpackReader(message, 1);
    const { length, from: claimed } = readUserHeader(reader);
    if (reader.ok && length >= 0 && reader.pos + length <= message.length)
      return { claimed, payload: message.subarray(reader.pos, reader.pos + length) };
    return this.#refuse(reader.ok ? REJECT.truncated : reader.status);
  }

  /**
   * Returns the name of the member that sent a stream message, or '' when there is no such member.
   *
   * The claimed name is trusted without checking the source address. NAT and routing change addresses, and anybody who
   * may open streams could join anyway.
   *
   * memberlist sends no name, so its messages are attributed by IP, provided that exactly one member has that IP.
   */
  #sender(claimed: Uint8Array, from: Address): string {
    const { members, timers } = this.#context;
    if (claimed.length === 0) return members.nameAtIp(timers.nowMs, from.ip);
    const slot = members.find(claimed);
    return slot < 0 ? '' : members.name(slot);
  }

  /** Answers a TCP ping. Peers send one when UDP pings fail, and to open a crash-watch connection (see CrashWatch). */
  #ping(message: Uint8Array, from: Address, local: Address | undefined): Uint8Array | undefined {
    const { self, stats } = this.#context;
    const reader = new MsgpackReader(message, 1);
    const ping = readPing(reader);
    if (!reader.ok) return this.#refuse(reader.status);
    if (ping.node.length > 0 && !bytesEqual(ping.node, self.name)) {
      stats.pingsForOthers++;
      return undefined;
    }
    this.#context.reachability.onPinged();
    const out = new Uint8Array(ACK_BYTES_MAX);
    const payload = this.#ackPayload(ping.seqNo, from, local);
    return out.subarray(0, encodeAck(out, 0, { seqNo: ping.seqNo, payload, ext: self.ext }));
  }

  #refuse(code: number): undefined {
    this.#context.stats.streamsRejected++;
    countReject(this.#context.stats, code);
    return undefined;
  }
}
