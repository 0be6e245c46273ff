// The attacking process. It counts what it sends, and what arrives at addresses that belong to no member.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect } from 'node:net';
import { Keyring } from '../../src/core/wire/keyring.ts';
import { PacketEnvelope } from '../../src/core/wire/packet.ts';
import { StreamEnvelope } from '../../src/core/wire/stream.ts';
import { systemNonces } from '../../src/core/wire/crypto.ts';
import { options, serve } from '../../scripts/helpers/process.mjs';

class Attacker {
  spent = { packets: 0, bytes: 0, connections: 0, packetsHeard: 0, bytesHeard: 0 };
  /** Addresses of all members, "ip:port"; the first is the target. */
  members;
  /** Options of an honest member. */
  memberOptions;
  #packets;
  #streams;
  #socket;

  /** With `key` the attacker is a dishonest member, without it a stranger. */
  constructor({ members, memberOptions, key }) {
    this.members = members;
    this.memberOptions = memberOptions;
    const seal = {
      keyring: key && Keyring.create([], Buffer.from(key, 'base64')),
      label: new Uint8Array(0),
      protocolVersion: 2,
      verifyIncoming: true,
      verifyOutgoing: true,
      compression: false,
      skipInboundLabelCheck: false,
      nonces: systemNonces(),
    };
    this.#packets = new PacketEnvelope(seal);
    this.#streams = new StreamEnvelope(seal);
  }

  get target() {
    return this.members[0];
  }

  /** Opens a UDP port that only counts packets. Its address belongs to no member. */
  async listen(host) {
    const socket = createSocket('udp4');
    socket.on('message', (bytes) => {
      this.spent.packetsHeard++;
      this.spent.bytesHeard += bytes.length;
    });
    socket.bind(0, host);
    await once(socket, 'listening');
    return socket;
  }

  /** Sends a datagram. Resolves when the system has taken it. */
  async send(message, to = this.target) {
    this.#socket ??= await this.listen('127.0.0.1');
    const datagram = this.#packets.encode(message, false);
    const [host, port] = to.split(':');
    this.spent.packets++;
    this.spent.bytes += datagram.length;
    await new Promise((resolve) => this.#socket.send(datagram, Number(port), host, resolve));
  }

  /** Opens a stream to the target from a loopback address. */
  open(from = '127.0.0.1') {
    const [host, port] = this.target.split(':');
    this.spent.connections++;
    // An error ends the stream. The target is allowed to do that.
    return connect({ host, port: Number(port), localAddress: from, allowHalfOpen: true }).on('error', () => {});
  }

  write(socket, message) {
    const bytes = this.#streams.wrap(message, true);
    this.spent.bytes += bytes.length;
    socket.write(bytes);
  }

  /** Resolves when the target has closed the stream, or has broken it off. */
  untilClosed(socket) {
    socket.on('end', () => socket.end()).resume();
    return new Promise((resolve) => socket.on('close', resolve));
  }

  /** Writes one message and waits until the target has closed the stream. */
  exchange(message) {
    const socket = this.open();
    this.write(socket, message);
    return this.untilClosed(socket);
  }
}

const { prepare } = await import(`./attacks/${options.attack}.mjs`);
const attacker = new Attacker(options);
serve('', {
  /** Attacks in rounds for this many seconds. */
  attack: async (seconds) => {
    const began = performance.now();
    const round = await prepare(attacker);
    for (const end = performance.now() + seconds * 1000; performance.now() < end; ) await round();
    return { ...attacker.spent, seconds: (performance.now() - began) / 1000 };
  },
});
