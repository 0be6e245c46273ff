// Packets and stream messages as readable words. They must be neither compressed nor encrypted.

import type { Address } from '../../../src/core/util/address.ts';
import { textOf } from '../../../src/core/util/bytes.ts';
import { MESSAGE, STATUS } from '../../../src/core/wire/constants.ts';
import { readNodeState } from '../../../src/core/wire/decode.ts';
import { MsgpackReader } from '../../../src/core/wire/msgpack.ts';
import { PacketEnvelope } from '../../../src/core/wire/packet.ts';
import { parsePushPull } from '../../../src/core/wire/stream-body.ts';
import { text } from '../../helpers/pair.ts';
import { decodeMessage, type Message } from '../wire/decode.ts';
import { envelopeOptions } from '../wire/envelope-options.ts';
import { openPacket } from '../wire/open-packet.ts';

export interface Said {
  readonly kind: 'probes' | 'news' | 'streams';
  readonly words: string;
  /** The ping that this line belongs to. Its number was chosen by the member that wants the answer. */
  readonly ping?: { readonly seqNo: number; readonly isAnswer: boolean };
}

const ENVELOPE = new PacketEnvelope(envelopeOptions({}));
const STATUS_NAMES = Object.keys(STATUS);

/** The messages of a datagram: "ping 5", "suspect c 1 (says a)". */
export function packetWords(datagram: Uint8Array): Said[] {
  const opened = openPacket(ENVELOPE, datagram);
  if (typeof opened === 'number') throw new Error(`a packet cannot be read: ${opened}`);
  return opened.messages.map(messageWords);
}

/** The one message of a stream. */
export function streamWords(bytes: Uint8Array): Said {
  if (bytes[0] === MESSAGE.pushPull) return { kind: 'streams', words: pushPullWords(bytes) };
  if (bytes[0] === MESSAGE.sync) return { kind: 'streams', words: 'where do our members differ?' };
  const message = decodeMessage(bytes);
  if (typeof message === 'number') throw new Error(`a message on a stream cannot be read: ${message}`);
  return { kind: 'streams', words: `${messageWords(message).words} (by stream)` };
}

function messageWords(message: Message): Said {
  switch (message.type) {
    case 'ping':
      // Nobody answers a ping with number 0. It is a heartbeat of the ring.
      if (message.seqNo === 0) return { kind: 'probes', words: 'beat' };
      return { kind: 'probes', words: 'ping', ping: { seqNo: message.seqNo, isAnswer: false } };
    case 'ack':
    case 'nack':
      return { kind: 'probes', words: message.type, ping: { seqNo: message.seqNo, isAnswer: true } };
    case 'indirectPing':
      return {
        kind: 'probes',
        words: `please ping ${textOf(message.node)}`,
        ping: { seqNo: message.seqNo, isAnswer: false },
      };
    case 'alive':
      return { kind: 'news', words: `alive ${textOf(message.node)} ${message.incarnation}` };
    case 'suspect':
    case 'dead':
      return {
        kind: 'news',
        words: `${message.type} ${textOf(message.node)} ${message.incarnation} (says ${textOf(message.from)})`,
      };
    default:
      return { kind: 'news', words: message.type };
  }
}

function pushPullWords(bytes: Uint8Array): string {
  const head = parsePushPull(bytes);
  if (typeof head === 'number') throw new Error(`a push/pull cannot be read: ${head}`);
  const reader = new MsgpackReader(bytes, head.nodesOffset, head.userStateOffset);
  const rows = Array.from({ length: head.nodes }, () => readNodeState(reader));
  const words = rows.map(({ name, state, incarnation }) => `${textOf(name)} ${STATUS_NAMES[state]} ${incarnation}`);
  return `my members: ${words.sort().join(', ')}`;
}

/** An update as a message: ['suspect', 'b', '1']. */
export function parseNews([type, name = '', incarnation]: readonly string[], { ip, port }: Address): Message {
  const about = { node: text(name), incarnation: Number(incarnation) };
  if (type === 'suspect' || type === 'dead') return { type, ...about, from: text('stranger') };
  if (type !== 'alive') throw new Error(`news is "alive", "suspect" or "dead", not "${type}"`);
  const vsn = Uint8Array.of(1, 5, 2, 0, 0, 0);
  return { type, ...about, addr: ip, port, meta: null, vsn, ext: 0, layers: 0 };
}
