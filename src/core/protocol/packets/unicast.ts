import type { Address } from '../../util/address.ts';
import { concatBytes, totalLength } from '../../util/bytes.ts';
import { HearsayError } from '../../util/errors.ts';
import { readsSenderTags } from '../../wire/capabilities.ts';
import { MESSAGE } from '../../wire/constants.ts';
import { remoteErrorOf } from '../../wire/decode.ts';
import { encodeUser, encodeUserHeader } from '../../wire/messages.ts';
import { CRC_HEADER_BYTES } from '../../wire/packet.ts';
import { encodeRumor, type Rumor, rumorPrefixBytes } from '../../wire/rumor.ts';
import { SENDER_TAG_BYTES, TAGGED } from '../../wire/sender-tag.ts';
import { STREAM_LIMITS } from '../../wire/stream-limits.ts';
import { UDP_BUFFER_BYTES_MAX } from '../base/tuning.ts';
import type { SendOptions } from '../layer.ts';
import type { Context } from '../table/context.ts';
import { type Outbox, SEND } from './outbox.ts';
import type { Streams } from './streams.ts';

interface UnicastOptions extends SendOptions {
  /** The number of payload bytes that a layer's wrap() has added to the program's message. */
  readonly wrapping?: number;
}

/** Sends messages of programs and layers to one receiver each. */
export class Unicast {
  readonly #context: Context;
  readonly #outbox: Outbox;
  readonly #streams: Streams;
  readonly #overheadBytes: () => number;

  /** `overheadBytes` returns how many bytes label and encryption add to a packet. */
  constructor(context: Context, outbox: Outbox, streams: Streams, overheadBytes: () => number) {
    this.#context = context;
    this.#outbox = outbox;
    this.#streams = streams;
    this.#overheadBytes = overheadBytes;
  }

  /** The longest payload that fits into a packet or a stream message. */
  limit(isReliable: boolean): number {
    if (isReliable) return STREAM_LIMITS.userBytes;
    return UDP_BUFFER_BYTES_MAX - this.#overheadBytes() - CRC_HEADER_BYTES - 1;
  }

  /** Sends one message. `slot` is the receiver's slot, -1 when it is not a member. Throws ERR_MESSAGE_TOO_LARGE. */
  send(nowMs: number, type: number, to: Address, slot: number, payload: Uint8Array, options: UnicastOptions): void {
    const { isReliable = false, done = () => {}, wrapping = 0 } = options;
    const limit = this.limit(isReliable);
    if (payload.length > limit) {
      const how = isReliable ? 'over a stream' : 'in a packet';
      throw new HearsayError(
        'ERR_MESSAGE_TOO_LARGE',
        `payload: expected at most ${limit - wrapping} bytes ${how}, got ${payload.length - wrapping}`,
      );
    }
    if (isReliable) this.#stream(nowMs, type, to, slot, payload, options);
    else {
      this.#packet(type, to, slot, payload, options.isBare);
      done(undefined);
    }
  }

  /** Sends a broadcast to one member in a packet: as a rumor if it runs hearsay, else as a user message. */
  sendRumor(slot: number, rumor: Rumor): void {
    const { members } = this.#context;
    const outbox = this.#outbox;
    const flags = outbox.flagsOf(slot);
    if ((flags & SEND.extended) === 0) {
      this.#packet(MESSAGE.user, members.address(slot), slot, rumor.payload);
      return;
    }
    outbox.reserve(rumorPrefixBytes(rumor.origin.length) + rumor.payload.length);
    outbox.commit(encodeRumor(outbox.bytes, outbox.top, rumor), members.address(slot), flags);
  }

  /**
   * Builds the packet for a layer's message (id byte and body), and appends our sender tag, a hash of our name. Send
   * the packet only to members that support sender tags.
   */
  tagged(message: Uint8Array): Uint8Array {
    const head = Uint8Array.of(MESSAGE.layer, (message[0] as number) | TAGGED);
    return concatBytes([head, message.subarray(1), this.#context.self.tag]);
  }

  #packet(type: number, to: Address, slot: number, payload: Uint8Array, isBare = false): void {
    const outbox = this.#outbox;
    const { members, self } = this.#context;
    outbox.reserve(1 + payload.length + SENDER_TAG_BYTES);
    let end = encodeUser(outbox.bytes, outbox.top, payload, type);
    const readsTags = type === MESSAGE.layer && slot >= 0 && readsSenderTags(members.layers(slot));
    if (readsTags && payload.length + SENDER_TAG_BYTES <= this.limit(false)) {
      outbox.bytes[outbox.top + 1] = (payload[0] as number) | TAGGED;
      outbox.bytes.set(self.tag, end);
      end += SENDER_TAG_BYTES;
    }
    const flags = slot < 0 ? 0 : this.#outbox.flagsOf(slot);
    // A burst of a layer's messages to one member can use up all retransmissions of an update. Only the fast profile
    // has other ways to spread it.
    const piggyback = isBare || !self.isFast ? 0 : SEND.piggyback | (flags & SEND.extended);
    const wanted = type === MESSAGE.user ? flags & SEND.crc : piggyback;
    outbox.commit(end, to, wanted);
  }

  #stream(
    nowMs: number,
    type: number,
    to: Address,
    slot: number,
    payload: Uint8Array,
    { isAwaited = true, isDense = false, isRefusable = false, tail, done }: UnicastOptions,
  ): void {
    const { config, self } = this.#context;
    const from = config.extensions ? self.name : undefined;
    const encode = (): Uint8Array => {
      const header = new Uint8Array(32 + (from?.length ?? 0));
      const body = tail ? [payload, tail] : [payload];
      return concatBytes([header.subarray(0, encodeUserHeader(header, 0, totalLength(body), from, type)), ...body]);
    };
    const link =
      type === MESSAGE.layer && slot >= 0 && !isRefusable
        ? this.#streams.linkMessage(slot, payload, tail, isDense, isAwaited)
        : undefined;
    // Encode now, because the caller may reuse the payload. With `link` that can wait: linkMessage() has made a copy.
    const message = link ? undefined : encode();
    this.#streams.start({
      to,
      expectsReply: false,
      isDense,
      deadlineMs: nowMs + config.tcpTimeoutMs,
      link,
      message: () => message ?? encode(),
      finish: (_, reply, error) => done?.(reply === undefined ? error : remoteErrorOf(reply)),
    });
  }
}
