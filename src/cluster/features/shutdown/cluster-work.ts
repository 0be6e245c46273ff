import type { Clock } from '../../../util/clock.ts';
import { within } from '../../../util/deadline.ts';
import type { WarningCode } from '../../../util/errors.ts';
import type { ClusterShards } from '../calls/cluster-shards.ts';
import type { Leavers } from '../calls/leavers.ts';
import type { PubSub } from '../topics/pubsub.ts';
import type { RunningCalls } from './running-calls.ts';

/** Even a `timeoutMs` of 0 gives listeners only this long, because one that hangs must not block the exit, ms. */
const UNLIMITED_MS = 30_000;
const NAMES_MAX = 5;

export interface WorkingNode {
  readonly clock: Clock;
  readonly shards: ClusterShards;
  readonly pubSub: PubSub;
  readonly leavers: Leavers;
  readonly running: RunningCalls;
  warn(code: WarningCode, fields: object, message: string): void;
}

/** Ends what a program does for the cluster: its shards, its subscriptions and the calls of its listeners and handlers. */
export class ClusterWork {
  /** The time that the calls have left, ms. Shards have their own. */
  leftMs: number;
  readonly #node: WorkingNode;
  readonly #limitMs: number;

  constructor(node: WorkingNode, limitMs: number) {
    this.#node = node;
    this.#limitMs = Number.isFinite(limitMs) ? limitMs : UNLIMITED_MS;
    this.leftMs = this.#limitMs;
  }

  /** Shards may need the subscriptions, so those end last, unless running calls may need the shards. */
  async end(): Promise<void> {
    const { shards, pubSub, leavers, running } = this.#node;
    await shards.handOver();
    if (running.isIdle) await shards.drain();
    if (pubSub.subscriptions.isUsed) {
      const ended = leavers.announceWhile(() => pubSub.unsubscribe());
      if (!(await this.#wait(ended)) && pubSub.hasBacklog) this.#warn('its subscriptions have got their last messages');
    }
    await this.finishCalls();
    await shards.drain();
  }

  /** Waits for the calls that run now. */
  async awaitRunning(): Promise<boolean> {
    const { running } = this.#node;
    return running.isIdle || this.#wait(running.finished());
  }

  /** Like awaitRunning(), and gives up those that are late. */
  async finishCalls(): Promise<void> {
    if (await this.awaitRunning()) return;
    const names = this.#node.running.giveUp();
    if (names.length > 0) this.#warn(`these have finished: ${names.slice(0, NAMES_MAX).join(', ')}`);
  }

  async #wait(work: Promise<void>): Promise<boolean> {
    const { clock } = this.#node;
    const beganMs = clock.now();
    const isDone = await within(clock, Math.max(1, Math.ceil(this.leftMs)), work);
    this.leftMs -= clock.now() - beganMs;
    return isDone;
  }

  #warn(what: string): void {
    const limitMs = Math.round(this.#limitMs);
    this.#node.warn('HEARSAY_SHUTDOWN', { limitMs }, `after ${limitMs} ms, this node goes on before ${what}`);
  }
}
