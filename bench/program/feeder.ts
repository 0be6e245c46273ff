import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { bytesOf, concatBytes } from '../../src/core/util/bytes.ts';
import { MESSAGE, STATUS } from '../../src/core/wire/constants.ts';
import { encodeAlive, encodeNodeState, encodePushPullHeader, type NodeState } from '../../src/core/wire/messages.ts';
import { pack } from '../../src/core/wire/stream-job.ts';
import { compound } from '../../src/lab/bench/cases/packet-codec.ts';

const VSN = Uint8Array.of(1, 5, 2, 0, 0, 0);
/** The pace of both contenders' input, which neither drops: this many packets, then a pause in ms. */
const PACE = { packets: 5, ms: 5 } as const;

/**
 * Plays a cluster for a contender: answers its join with the state of all members, then sends updates and
 * messages as the first of them. The other members have loopback addresses at which nobody listens.
 */
export class Feeder {
  readonly count: number;
  readonly #udp = createSocket('udp4');
  readonly #tcp = createServer();
  #port = 0;
  #incarnation = 1;

  constructor(count: number) {
    this.count = count;
  }

  /** Returns the address to join through. Members compress their state unless they are told not to. */
  async listen(isCompressed = true): Promise<string> {
    await once(this.#udp.bind(0, '127.0.0.1'), 'listening');
    this.#port = this.#udp.address().port;
    const message = concatBytes([
      written((out) => encodePushPullHeader(out, 0, { nodes: this.count, userStateLength: 0, join: true })),
      ...Array.from({ length: this.count }, (_, i) => written((out) => encodeNodeState(out, 0, this.#member(i)))),
    ]);
    const state = isCompressed ? pack({ kind: 'pack', message }, {}) : message;
    this.#tcp.on('connection', (socket) => socket.on('error', () => {}).once('data', () => socket.end(state)));
    await once(this.#tcp.listen(0, '127.0.0.1'), 'listening');
    return `127.0.0.1:${(this.#tcp.address() as AddressInfo).port}`;
  }

  /** Packets in which `count` members announce new metadata. */
  updates(count: number, perPacket: number): Uint8Array[] {
    const update = (n: number): Uint8Array => {
      if (n % this.count === 0) this.#incarnation++;
      const { name, ...state } = this.#member(n % this.count);
      return written((out) => encodeAlive(out, 0, { ...state, node: name }));
    };
    return Array.from({ length: count / perPacket }, (_, packet) =>
      compound(Array.from({ length: perPacket }, (_, i) => update(packet * perPacket + i))),
    );
  }

  messages(count: number, bytes: number): Uint8Array[] {
    return Array.from({ length: count }, () => concatBytes([Uint8Array.of(MESSAGE.user), new Uint8Array(bytes)]));
  }

  async send(port: number, packets: readonly Uint8Array[], atOnce: number = PACE.packets): Promise<void> {
    for (const [i, packet] of packets.entries()) {
      this.#udp.send(packet, port, '127.0.0.1');
      if ((i + 1) % atOnce === 0) await pause(PACE.ms);
    }
  }

  close(): void {
    this.#udp.close();
    this.#tcp.close();
  }

  /** Names have 17 bytes, and the metadata 14. */
  #member(i: number): NodeState {
    return {
      name: bytesOf(`web-member-${String(i).padStart(6, '0')}`),
      addr: i === 0 ? Uint8Array.of(127, 0, 0, 1) : Uint8Array.of(127, 77, i >> 8, i & 255),
      port: this.#port,
      meta: bytesOf(`build=${String(this.#incarnation).padStart(8, '0')}`),
      incarnation: this.#incarnation,
      state: STATUS.alive,
      vsn: VSN,
    };
  }
}

function written(encode: (out: Uint8Array) => number): Uint8Array {
  const out = new Uint8Array(256);
  return out.slice(0, encode(out));
}
