import { STREAM_REFUSED, type WatchTarget } from '../protocol/base/types.ts';
import type { StreamConnection } from '../transport/stream-connection.ts';
import type { Address } from '../util/address.ts';
import { bytesEqual } from '../util/bytes.ts';
import { atOnce } from '../util/sliced-task.ts';
import { ackIn } from '../wire/decode.ts';
import { encodeEndpoints } from '../wire/endpoints.ts';
import type { NodeStreams } from './node-streams.ts';
import { whyFailed } from './stream-problems.ts';

/**
 * The first and the longest pause between two attempts to connect, ms. The pause doubles after each failure, so that
 * the attempts cost little on a network that blocks TCP.
 */
const PAUSE = { firstMs: 1000, longestMs: 30_000 } as const;
/**
 * When the watch connection closes, we reconnect at once to see whether the member refuses. This is the maximum number
 * of such immediate attempts within PAUSE.firstMs. One is not enough: the operating system closes the sockets of a dead
 * process one by one, so its listener may still accept the first attempt.
 */
const QUICK_ATTEMPTS = 4;
/** TCP counts as blocked when attempts have failed for this many ms, with no success between them. */
const BLOCKED_MS = 5000;

/**
 * Keeps an idle connection to one member, to detect its crash (protocol §24.10). When a process ends, its operating
 * system closes the connection gracefully and refuses the next one. A crash is reported to the engine only when both
 * happen. A refusal alone could also come from a firewall, but a firewall resets the open connection instead of closing
 * it gracefully.
 *
 * No crash is reported if the connection runs through a proxy, because a restarting proxy looks exactly like a crashed
 * process. We rule out a proxy by checking that both sides see the same endpoints.
 */
export class CrashWatch {
  readonly target: WatchTarget;
  readonly #streams: NodeStreams;
  #connection: StreamConnection | undefined;
  #cancelTimer: (() => void) | undefined;
  #pauseMs: number = PAUSE.firstMs;
  /** When the current series of failed attempts began; Infinity once the series was reported. */
  #failingSinceMs: number | undefined;
  #quickLeft = 0;
  #quickSinceMs = Number.NEGATIVE_INFINITY;
  #isStopped = false;

  constructor(target: WatchTarget, streams: NodeStreams) {
    this.target = target;
    this.#streams = streams;
    this.#connect(false);
  }

  close(): void {
    this.stop();
    this.#connection?.destroy();
  }

  /** Stops watching. It does not close the connection, because the transport is about to close. */
  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer?.();
  }

  #connect(hasJustClosed: boolean): void {
    const { engine, turn, world } = this.#streams;
    world.connect(this.target.address, engine.config.tcpTimeoutMs, (outcome) => {
      if (!(outcome instanceof Error)) {
        if (this.#isStopped) outcome.destroy();
        else this.#greet(outcome, hasJustClosed);
      } else if (hasJustClosed && !this.#isStopped && whyFailed(outcome) === STREAM_REFUSED) {
        this.#retry(false);
        turn((nowMs) => engine.handleWatchRefused(nowMs, this.target.name));
      } else this.#retry(hasJustClosed);
    });
  }

  #greet(connection: StreamConnection, hasJustClosed: boolean): void {
    const { engine, world } = this.#streams;
    const reader = engine.streamReader(false);
    let isHeld = false;
    let isEndToEnd = false;
    this.#connection = connection;
    this.#cancelTimer = world.after(engine.config.tcpTimeoutMs, () => connection.destroy());
    connection.onData((chunk) => {
      const step = isHeld ? undefined : reader.pushOrDefer(chunk);
      if (step === 'more') return;
      const ack = step?.kind === 'message' ? ackIn(step.message) : undefined;
      const theirView = ack && (ack.payload ?? new Uint8Array(0));
      const { local, remote } = connection;
      isHeld = theirView !== undefined;
      isEndToEnd = !!theirView && !!local && bytesEqual(theirView, encodeEndpoints(local, remote));
      this.#cancelTimer?.();
      if (isHeld) {
        this.#failingSinceMs = undefined;
        this.#streams.watched = this.target.address;
        engine.noteWatchOpened(isEndToEnd);
        connection.persist?.();
      } else {
        engine.stats.streamsRejected++;
        connection.destroy();
      }
    });
    connection.onEnd((error) => {
      this.#cancelTimer?.();
      connection.destroy();
      if (isHeld && !this.#isStopped && error === undefined) this.#streams.watched = undefined;
      if (isHeld && world.now() - this.#quickSinceMs >= PAUSE.firstMs) {
        this.#quickSinceMs = world.now();
        this.#quickLeft = QUICK_ATTEMPTS;
        this.#pauseMs = PAUSE.firstMs;
      }
      this.#retry(isHeld ? isEndToEnd && error === undefined : hasJustClosed);
    });
    connection.write(atOnce(engine.sealStream(this.target.hello, true)));
  }

  #retry(hasJustClosed: boolean): void {
    if (this.#isStopped) return;
    if (hasJustClosed && this.#quickLeft-- > 0) this.#connect(true);
    else {
      this.#cancelTimer = this.#streams.world.after(this.#pauseMs, () => this.#connect(false));
      this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE.longestMs);
      const { engine, turn, world } = this.#streams;
      this.#failingSinceMs ??= world.now();
      if (world.now() - this.#failingSinceMs < BLOCKED_MS) return;
      this.#failingSinceMs = Number.POSITIVE_INFINITY;
      turn((nowMs) => engine.handleWatchBlocked(nowMs, this.target.name));
    }
  }
}

/**
 * Resolves with true when the process at this address has ended, because its port refuses a connection. But if a member
 * that has not closed our watch connection refuses too, the refusals come from a firewall.
 */
export async function hasEnded({ engine, world, watched }: NodeStreams, address: Address): Promise<boolean> {
  const refuses = (to: Address): Promise<boolean> =>
    new Promise((resolve) =>
      world.connect(to, engine.config.tcpTimeoutMs, (outcome) => {
        if (!(outcome instanceof Error)) outcome.destroy();
        resolve(outcome instanceof Error && whyFailed(outcome) === STREAM_REFUSED);
      }),
    );
  return (await refuses(address)) && !(watched && (await refuses(watched)));
}
