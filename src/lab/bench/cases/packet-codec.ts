/**
 * The cost of reading datagrams and push/pull bodies into records, and of compressing them. The datagrams are
 * already in the inbox, because copying them is the driver's work.
 */

import { createPacketCodecArena } from '../../../core/kernels/arenas/packet-codec.ts';
import type { Backend } from '../../../core/kernels/backend.ts';
import type { PacketCodec } from '../../../core/kernels/contract.ts';
import { JsPacketCodec } from '../../../core/kernels/js/packet-codec.ts';
import { CODEC, PACKET } from '../../../core/kernels/layout.ts';
import { bytesOf, concatBytes } from '../../../core/util/bytes.ts';
import { MESSAGE } from '../../../core/wire/constants.ts';
import { MsgpackWriter } from '../../../core/wire/msgpack.ts';
import type { BenchCase, BenchSuite, Subject } from '../harness.ts';

const SIZES = { packetCapacity: 64, recordCapacity: 1024, inboxBytes: 256 * 1024, scratchBytes: 128 * 1024 };

interface CodecCase {
  readonly name: string;
  readonly operations: number;
  readonly smoke?: boolean;
  readonly datagrams: readonly Uint8Array[];
  readonly records?: number;
  /** The operation to measure. A negative result means that the codec refused the input, and fails the case. */
  readonly work: (codec: PacketCodec) => number;
}

const IP = Uint8Array.of(10, 0, 0, 1);
export const VSN = Uint8Array.of(1, 5, 2, 0, 0, 0);
const META = new Uint8Array(16).fill(120);

export function memberName(i: number): string {
  return `node-${String(i).padStart(5, '0')}`;
}

export function ping(): Uint8Array {
  const writer = new MsgpackWriter().byte(MESSAGE.ping).mapHeader(5);
  writer.raw(bytesOf('Node')).raw(bytesOf(memberName(1)));
  writer.raw(bytesOf('SeqNo')).uint(4711);
  writer.raw(bytesOf('SourceAddr')).raw(IP);
  writer.raw(bytesOf('SourceNode')).raw(bytesOf(memberName(2)));
  writer.raw(bytesOf('SourcePort')).uint(7946);
  return writer.written();
}

/** An alive message of about 92 bytes. */
export function alive(i: number): Uint8Array {
  return member(new MsgpackWriter().byte(MESSAGE.alive).mapHeader(6), 'Node', i, false);
}

/** One node of a push/pull body, about 99 bytes. */
export function nodeState(i: number): Uint8Array {
  return member(new MsgpackWriter().mapHeader(7), 'Name', i, true);
}

function member(writer: MsgpackWriter, nameKey: string, i: number, withState: boolean): Uint8Array {
  writer.raw(bytesOf('Addr')).raw(IP);
  writer.raw(bytesOf('Incarnation')).uint(1);
  writer.raw(bytesOf('Meta')).raw(META);
  writer.raw(bytesOf(nameKey)).raw(bytesOf(memberName(i)));
  writer.raw(bytesOf('Port')).uint(7946);
  if (withState) writer.raw(bytesOf('State')).int(0);
  writer.raw(bytesOf('Vsn')).raw(VSN);
  return writer.written();
}

export function compound(parts: readonly Uint8Array[]): Uint8Array {
  const lengths = parts.flatMap((part) => [part.length >> 8, part.length & 255]);
  return concatBytes([Uint8Array.of(MESSAGE.compound, parts.length, ...lengths), ...parts]);
}

/** Puts the datagrams into the inbox one after the other, with their descriptors. */
function deliver(codec: PacketCodec, datagrams: readonly Uint8Array[]): void {
  let top = 0;
  datagrams.forEach((datagram, i) => {
    codec.u8.set(datagram, codec.inboxOffset + top);
    const at = codec.packetsOffset + i * PACKET.stride;
    codec.u32[(at + PACKET.offset) >> 2] = codec.inboxOffset + top;
    codec.u32[(at + PACKET.length) >> 2] = datagram.length;
    top += datagram.length;
  });
  codec.u32[CODEC.inboxTop >> 2] = top;
}

function codecCase({ name, operations, smoke, datagrams, records, work }: CodecCase): BenchCase {
  const bytes = datagrams.reduce((sum, datagram) => sum + datagram.length, 0);
  return {
    name: `${name}, ${bytes.toLocaleString('en-US')} bytes`,
    operations,
    smoke: smoke ?? true,
    setup(backend: Backend): Subject {
      const codec = backend.createPacketCodec({
        ...SIZES,
        recordCapacity: records ?? SIZES.recordCapacity,
        inboxBytes: Math.max(SIZES.inboxBytes, bytes),
      });
      deliver(codec, datagrams);
      const run = () => {
        for (let i = 0; i < operations; i++) if (work(codec) < 0) throw new Error(`${name}: refused`);
      };
      return { run, output: () => [codec.u8, scratch] };
    },
  };
}

const TURN = 64;
const NODES = 10_000;
const ten = compound(Array.from({ length: 10 }, (_, i) => alive(i)));
const body = concatBytes(Array.from({ length: NODES }, (_, i) => nodeState(i)));
/** Output of compress(). */
const scratch = new Uint8Array(ten.length);
const compressed = compressedMessage(ten);

function compressedMessage(plain: Uint8Array): Uint8Array {
  const packed = new Uint8Array(plain.length);
  const length = new JsPacketCodec(createPacketCodecArena(SIZES)).compress(plain, packed);
  if (length < 0) throw new Error('the message does not compress');
  const head = new MsgpackWriter().byte(MESSAGE.compress).mapHeader(2);
  head.raw(bytesOf('Algo')).uint(0).raw(bytesOf('Buf')).raw(packed.subarray(0, length));
  return head.written();
}

export const packetCodecSuite: BenchSuite = {
  name: 'packet-codec',
  cases: [
    codecCase({ name: 'one ping', operations: 200, datagrams: [ping()], work: (codec) => codec.index(1) }),
    codecCase({ name: 'compound of 10 alive', operations: 50, datagrams: [ten], work: (codec) => codec.index(1) }),
    codecCase({
      name: 'the same compressed',
      operations: 20,
      datagrams: [compressed],
      work: (codec) => codec.index(1),
    }),
    codecCase({
      name: 'a turn of 64 compounds of 10',
      operations: 1,
      datagrams: Array.from({ length: TURN }, () => ten),
      work: (codec) => codec.index(TURN),
    }),
    codecCase({
      name: 'push/pull body of 10,000 nodes',
      operations: 1,
      smoke: false,
      datagrams: [body],
      records: NODES,
      work: (codec) => codec.indexState(0, NODES),
    }),
    codecCase({
      name: 'compress a compound of 10 alive',
      operations: 20,
      datagrams: [ten],
      work: (codec) => codec.compress(ten, scratch),
    }),
  ],
};
