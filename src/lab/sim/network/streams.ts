import type { StreamConnection } from '../../../core/transport/stream-connection.ts';
import type { Address } from '../../../core/util/address.ts';
import { HearsayError } from '../../../core/util/errors.ts';
import type { SimNode } from '../node/sim-node.ts';
import { COST_US } from '../time/shared-cpu.ts';
import type { Timeline } from '../time/timeline.ts';
import type { Network } from './network.ts';

/** The source port that the acceptor of a stream sees: CLIENT_PORT, or PROXY_PORT when it is behind a port proxy. */
const CLIENT_PORT = 40_000;
const PROXY_PORT = 40_001;
/** A long message arrives in pieces of this length. */
const PIECE_BYTES = 65_536;
/** The first retransmission timeout of Linux, ms. It doubles with each attempt. */
const RETRANSMIT_MS = 200;
/** When the TCP keepalive of a persistent stream finds out about a close that the network has dropped, ms. */
const KEEPALIVE_MS = 30_000;

type Connected = (outcome: StreamConnection | Error) => void;

/** What one side of a stream can receive: bytes, the end of the stream (undefined), or a reset (an Error). */
type Arrival = Uint8Array | Error | undefined;

/**
 * Opens streams between nodes. A connection is established even while a process is paused, because its operating system
 * does the handshake. Each written chunk then travels through the network separately. A chunk that a network rule drops
 * is never retransmitted. That direction of the stream then stays silent, and only the deadlines of the two sides end
 * the stream. The exception is a topic link in a partition (see retransmitAfterCuts()).
 */
export class StreamCourier {
  readonly #timeline: Timeline;
  readonly #network: Network;

  constructor(timeline: Timeline, network: Network) {
    this.#timeline = timeline;
    this.#network = network;
  }

  /** Opens a stream from `from` to `target`. `target` is undefined when no node has the dialled address. */
  connect(from: SimNode, target: SimNode | undefined, timeoutMs: number, done: Connected): void {
    const timeline = this.#timeline;
    const there = target ? this.delay(from, target, 0) : -1;
    const back = target && there >= 0 ? this.delay(target, from, 0) : -1;
    const limitMs = timeoutMs * from.msPerTick;
    const timeOut = (): void => done(new HearsayError('ERR_STREAM_TIMEOUT', `no stream within ${timeoutMs} ms`));
    if (!target || back < 0 || there + back > limitMs) {
      timeline.at(limitMs, from, timeOut);
      return;
    }
    const brokenSide = this.#network.brokenSide();
    const client = { ip: from.address.ip, port: CLIENT_PORT };
    const seen = target.isProxied ? { ...client, port: PROXY_PORT } : client;
    const ours = new SimStream(this, timeline, from, client, target.address, brokenSide === 0);
    const theirs = new SimStream(this, timeline, target, target.address, seen, brokenSide === 1);
    ours.other = theirs;
    theirs.other = ours;
    let isRefused = false;
    timeline.in(there, {
      node: target,
      life: target.life,
      run: () => {
        isRefused = target.refusals > 0;
        if (isRefused) return;
        target.traffic.streamsAccepted++;
        target.driver.accept(theirs);
      },
      drop: () => {
        isRefused = true;
      },
    });
    timeline.at(there + back, from, () => {
      if (isRefused) {
        if (target.isMachineLost) timeline.at(limitMs - there - back, from, timeOut);
        else done(systemError('ECONNREFUSED'));
        return;
      }
      from.traffic.streamsOpened++;
      done(ours);
    });
  }

  isCut(from: SimNode, to: SimNode): boolean {
    return this.#network.isCut(from.name, to.name, this.#timeline.nowMs);
  }

  /** The time that this many bytes take from one node to the other, ms; negative when they are lost. */
  delay(from: SimNode, to: SimNode, lengthBytes: number): number {
    return this.#network.route(from.name, to.name, 'stream', lengthBytes, this.#timeline.nowMs);
  }
}

/** Makes this side of a stream retransmit what a partition drops, as TCP does, for as long as it is open. */
export function retransmitAfterCuts(connection: StreamConnection | undefined): void {
  if (connection instanceof SimStream) connection.retransmits = true;
}

/** One side of a stream. */
class SimStream implements StreamConnection {
  readonly local: Address;
  readonly remote: Address;
  other!: SimStream;
  retransmits = false;
  /** The pieces that wait for their retransmission, and the callbacks of their writes. */
  #unsent: (Arrival | (() => void))[] | undefined;
  readonly #courier: StreamCourier;
  readonly #timeline: Timeline;
  readonly #node: SimNode;
  readonly #life: number;
  /** Fault injection: when true, this side's first write is cut off halfway, and the stream is reset. */
  #isBreaking: boolean;
  /** Pieces on their way to this side, in order. */
  readonly #arrivals: Arrival[] = [];
  /** When the last piece in #arrivals is due to arrive. */
  #lastMs = 0;
  /** True once the network has dropped a piece from this side. Everything that it sends afterwards is lost too. */
  #isSilent = false;
  /** This side has sent its last byte. */
  #isEnded = false;
  /** True after destroy(): this side has closed both directions, and refuses incoming data. */
  #isDestroyed = false;
  #hasHeardEnd = false;
  #hasKeepalive = false;
  #onData: (chunk: Uint8Array) => void = () => {};
  #onEnd: (error: Error | undefined) => void = () => {};

  constructor(
    courier: StreamCourier,
    timeline: Timeline,
    node: SimNode,
    local: Address,
    remote: Address,
    isBreaking: boolean,
  ) {
    this.#courier = courier;
    this.#timeline = timeline;
    this.#node = node;
    this.#life = node.life;
    this.local = local;
    this.remote = remote;
    this.#isBreaking = isBreaking;
  }

  get isAccepted(): boolean {
    return this.local.port !== CLIENT_PORT;
  }

  onData(handler: (chunk: Uint8Array) => void): void {
    this.#onData = handler;
    if (!this.#isEnded) this.#node.streams.add(this);
  }

  onEnd(handler: (error: Error | undefined) => void): void {
    this.#onEnd = handler;
  }

  persist(): void {
    this.#hasKeepalive = true;
  }

  write(bytes: Uint8Array, sent?: () => void): void {
    if (this.#isEnded) return;
    this.#node.cpu?.charge(COST_US.streamWrite + 2 * COST_US.byte * bytes.length);
    const length = this.#isBreaking ? bytes.length >> 1 : bytes.length;
    for (let at = 0; at < length; at += PIECE_BYTES) this.#send(bytes.subarray(at, Math.min(length, at + PIECE_BYTES)));
    if (this.#isBreaking) this.reset();
    else if (sent && this.#unsent) this.#unsent.push(sent);
    else if (sent && !this.#isSilent) this.#at(this.other.#lastMs, () => this.#isDestroyed || sent());
  }

  end(): void {
    this.#node.streams.delete(this);
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#send(undefined);
  }

  destroy(): void {
    if (this.#isDestroyed) return;
    this.end();
    this.#isDestroyed = true;
    this.#at(this.#timeline.nowMs, () => {
      // Create the error only if it is needed: most streams have ended by now, and errors are expensive to create.
      if (!this.#hasHeardEnd) this.#hearEnd(new HearsayError('ERR_STREAM_FAILED', 'the stream was closed'));
    });
  }

  /** Both sides get a reset. */
  reset(): void {
    this.#node.streams.delete(this);
    this.#isBreaking = false;
    this.#isEnded = true;
    this.#send(systemError('ECONNRESET'));
    this.#at(this.other.#lastMs, () => this.#hearEnd(systemError('ECONNRESET')));
  }

  #at(atMs: number, run: () => void): void {
    this.#timeline.in(Math.max(0, atMs - this.#timeline.nowMs), { node: this.#node, life: this.#life, run });
  }

  #send(what: Arrival): void {
    const { other } = this;
    const delayMs = this.#isSilent
      ? -1
      : this.#courier.delay(this.#node, other.#node, what instanceof Uint8Array ? what.length : 0);
    if (delayMs < 0) {
      if (!this.#isSilent && this.retransmits && this.#courier.isCut(this.#node, other.#node)) {
        this.#unsent = [];
        this.#retransmitIn(RETRANSMIT_MS);
      }
      this.#unsent?.push(what);
      this.#isSilent = true;
      if (this.#isEnded && other.#hasKeepalive)
        other.#at(this.#timeline.nowMs + KEEPALIVE_MS, () => other.#hearEnd(systemError('ECONNRESET')));
      return;
    }
    const { nowMs } = this.#timeline;
    other.#lastMs = Math.max(other.#lastMs, nowMs + delayMs);
    other.#arrivals.push(what);
    this.#timeline.in(other.#lastMs - nowMs, {
      node: other.#node,
      life: other.#life,
      run: () => other.#arrive(),
      // If the node's process has ended, its operating system refuses the data.
      drop: () => other.#refuse(other.#arrivals.shift()),
    });
  }

  #retransmitIn(ms: number): void {
    this.#at(this.#timeline.nowMs + ms, () => {
      if (this.#isEnded) return;
      if (this.#courier.isCut(this.#node, this.other.#node)) return this.#retransmitIn(2 * ms);
      const unsent = this.#unsent ?? [];
      this.#unsent = undefined;
      this.#isSilent = false;
      for (const one of unsent) typeof one === 'function' ? one() : this.#send(one);
    });
  }

  /**
   * Handles the oldest chunk in #arrivals. The chunk is taken from that queue instead of being captured by its timeline
   * callback, because the callbacks of a paused process may run in any order when it resumes.
   */
  #arrive(): void {
    const what = this.#arrivals.shift();
    if (this.#isDestroyed) this.#refuse(what);
    else if (what instanceof Uint8Array) this.#onData(what);
    else this.#hearEnd(what);
  }

  #refuse(what: Arrival): void {
    if (what instanceof Uint8Array) this.#send(systemError('ECONNRESET'));
  }

  #hearEnd(error: Error | undefined): void {
    if (error) this.#isEnded = true;
    if (this.#hasHeardEnd) return;
    this.#hasHeardEnd = true;
    this.#onEnd(error);
  }
}

/** Creates an error that looks like a socket error from the operating system. */
function systemError(code: 'ECONNREFUSED' | 'ECONNRESET'): Error {
  return Object.assign(new Error(code), { code });
}
