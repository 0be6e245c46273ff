/**
 * The input for all implementations, made from a seed: messages from a cluster, usually of 10,000 members.
 * Node states have names of 10 bytes and metadata of 20 bytes, so the push/pull body has 920,000 bytes.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { bytesOf, concatBytes } from '../../src/core/util/bytes.ts';
import { Prng } from '../../src/core/util/prng.ts';
import { MESSAGE, STATUS } from '../../src/core/wire/constants.ts';
import {
  encodeAlive,
  encodeNodeState,
  encodePushPullHeader,
  encodeSuspect,
  type NodeState,
} from '../../src/core/wire/messages.ts';
import { compound, memberName } from '../../src/lab/bench/cases/packet-codec.ts';

export const MEMBERS = 10_000;
export const RECORDS_PER_PACKET = 10;
export const PACKETS = 100;
const QUEUED = 1000;
export const PACKET_BYTES = 1400;
/** Members in the list for other programs. */
const LISTED = 1000;
/** Incarnation in the tables before the updates. Below 128, so it needs one byte. */
const INCARNATIONS = 64;
const VSN = Uint8Array.of(1, 5, 2, 0, 0, 0);

export interface VersusInputs {
  readonly members: number;
  /** All node states. */
  readonly body: Uint8Array;
  /** The header that memberlist's reader expects before them. */
  readonly header: Uint8Array;
  /**
   * Two sets of compounds with ten messages each, about the same members, alive and suspect alternating. A
   * member that is accused in one set refutes in the other. stamp() makes all of them new.
   */
  readonly packets: readonly [readonly Uint8Array[], readonly Uint8Array[]];
  /** 1,000 messages of 40 to 120 bytes. */
  readonly messages: readonly Uint8Array[];
}

export function makeInputs(members = MEMBERS): VersusInputs {
  const prng = new Prng(11);
  const states = Array.from({ length: members }, (_, i) => written((out) => encodeNodeState(out, 0, member(i))));
  return {
    members,
    body: concatBytes(states),
    header: written((out) =>
      encodePushPullHeader(out, 0, { nodes: members, userStateLength: 0, join: false }),
    ).subarray(1),
    packets: [makePackets(members, 0), makePackets(members, 1)],
    messages: Array.from({ length: QUEUED }, () => randomBytes(prng, 40 + prng.below(81))),
  };
}

/** Writes the inputs for other programs. */
export function writeInputs(inputs: VersusInputs, dir: string): void {
  mkdirSync(dir, { recursive: true });
  writeFileSync(`${dir}/push-pull.bin`, concatBytes([inputs.header, inputs.body]));
  inputs.packets.forEach((packets, i) => {
    writeFileSync(`${dir}/packets-${i}.bin`, parts(packets));
  });
  writeFileSync(`${dir}/messages.bin`, parts(inputs.messages));
  writeFileSync(`${dir}/members.txt`, Array.from({ length: LISTED }, (_, i) => line(member(i))).join(''));
}

/**
 * Makes every message in the packets an update of this generation. An alive message raises the incarnation, a
 * suspect message uses the known one.
 */
export function stamp(packets: readonly Uint8Array[], generation: number): void {
  for (const packet of packets) {
    const view = new DataView(packet.buffer, packet.byteOffset, packet.byteLength);
    for (const { start, field } of incarnationsOf(packet)) {
      view.setUint32(field, INCARNATIONS + 1 + generation + (packet[start] === MESSAGE.alive ? 1 : 0));
    }
  }
}

const known = new WeakMap<Uint8Array, { start: number; field: number }[]>();

/** The start of each message in a compound, and the offset of its four incarnation bytes. */
function incarnationsOf(packet: Uint8Array): { start: number; field: number }[] {
  const found = known.get(packet);
  if (found) return found;
  const key = Buffer.from('Incarnation\xce', 'latin1');
  const view = new DataView(packet.buffer, packet.byteOffset, packet.byteLength);
  const count = packet[1] as number;
  const places = [];
  let start = 2 + 2 * count;
  for (let i = 0; i < count; i++) {
    places.push({ start, field: Buffer.from(packet.buffer, packet.byteOffset).indexOf(key, start) + key.length });
    start += view.getUint16(2 + 2 * i);
  }
  known.set(packet, places);
  return places;
}

/** A member as text, for programs that do not read memberlist's messages. */
function line({ name, addr, port, meta, incarnation, vsn }: NodeState): string {
  const hex = (bytes: Uint8Array | null) => Buffer.from(bytes ?? []).toString('hex');
  return `${Buffer.from(name)} ${hex(addr)} ${port} ${hex(meta)} ${incarnation} ${hex(vsn)}\n`;
}

/**
 * Number of packets about a cluster of this size. Smaller ones have fewer, so that no member is named twice.
 */
export function packetsOf(members: number): number {
  return Math.min(PACKETS, members / RECORDS_PER_PACKET);
}

function makePackets(members: number, parity: number): Uint8Array[] {
  const packets = packetsOf(members);
  return Array.from({ length: packets }, (_, packet) =>
    compound(
      Array.from({ length: RECORDS_PER_PACKET }, (_, i) => {
        // Spread over the cluster, like real updates.
        const id = (packet * RECORDS_PER_PACKET + i) * (members / (packets * RECORDS_PER_PACKET));
        return i % 2 === parity ? alive(id) : suspect(id);
      }),
    ),
  );
}

/** The same profile as in the body. So it is an update, but not a new address. */
function alive(id: number): Uint8Array {
  const { name, addr, port, meta, vsn } = member(id);
  return written((out) => encodeAlive(out, 0, { node: name, addr, port, meta, vsn, incarnation: 0xffffffff }));
}

function suspect(id: number): Uint8Array {
  const from = bytesOf(memberName(1));
  return written((out) => encodeSuspect(out, 0, { node: bytesOf(memberName(id)), from, incarnation: 0xffffffff }));
}

function member(i: number): NodeState {
  return {
    name: bytesOf(memberName(i)),
    addr: Uint8Array.of(10, 0, i >> 8, i & 255),
    port: 7946,
    meta: randomBytes(new Prng(i + 1), 20),
    incarnation: 1 + (i % (INCARNATIONS - 1)),
    state: STATUS.alive,
    vsn: VSN,
  };
}

function randomBytes(prng: Prng, length: number): Uint8Array {
  return Uint8Array.from({ length }, () => prng.below(256));
}

function written(encode: (out: Uint8Array) => number): Uint8Array {
  const out = new Uint8Array(1024);
  return out.slice(0, encode(out));
}

/** Each item after its length as u32 little-endian. */
function parts(items: readonly Uint8Array[]): Uint8Array {
  return concatBytes(items.flatMap((item) => [new Uint8Array(Uint32Array.of(item.length).buffer), item]));
}
