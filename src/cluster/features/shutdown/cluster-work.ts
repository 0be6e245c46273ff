import type { Clock } from '../../../core/util/clock.ts';
import { within } from '../../../core/util/deadline.ts';
import type { WarningCode } from '../../../core/util/errors.ts';
import type { ClusterShards } from '../calls/cluster-shards.ts';
import type { Leavers } from '../calls/leavers.ts';
import type { Requests } from '../calls/requests.ts';
import type { PubSub } from '../topics/pubsub.ts';
import { HeldListeners } from './held-listeners.ts';
import type { RunningCalls } from './running-calls.ts';

/** Even a `timeoutMs` of 0 gives listeners only this long, because one that hangs must not block the exit, ms. */
const UNLIMITED_MS = 30_000;
const NAMES_MAX = 5;

export interface WorkingNode {
  readonly clock: Clock;
  readonly shards: ClusterShards;
  readonly pubSub: PubSub;
  readonly leavers: Leavers;
  readonly requests: Requests;
  readonly running: RunningCalls;
  warn(code: WarningCode, fields: object, message: string): void;
}

/** Ends what a program does for the cluster: its shards, its subscriptions and the calls of its listeners and handlers. */
export class ClusterWork {
  /** The time that the calls have left, ms. Shards have their own. */
  leftMs: number;
  readonly #node: WorkingNode;
  readonly #limitMs: number;
  #held: HeldListeners | undefined;

  constructor(node: WorkingNode, limitMs: number) {
    this.#node = node;
    this.#limitMs = Number.isFinite(limitMs) ? limitMs : UNLIMITED_MS;
    this.leftMs = this.#limitMs;
  }

  /** Listeners may call the shards that no other host has taken, so those end last. */
  async end(): Promise<void> {
    const { shards, pubSub, leavers, running } = this.#node;
    if (pubSub.subscriptions.isUsed) {
      // Shards that move still get their messages. Beside busy listeners, that would only add to the calls to finish.
      await Promise.resolve().then(() => running.isIdle && shards.handOver());
      if (leavers.isUsed) await this.#wait(leavers.announce());
      await this.#wait(pubSub.unsubscribe());
      await this.#deliver();
    }
    await this.finishCalls();
    leavers.addSelf();
    await shards.drain();
  }

  /** Like end(), before the entries that follow a server. With `isMoreToClose`, the others stop choosing this member. */
  async endBeforeClosing(isMoreToClose: boolean): Promise<void> {
    const { clock, shards, pubSub, leavers, requests } = this.#node;
    const { subscriptions } = pubSub;
    if (isMoreToClose ? subscriptions.isUsed || requests.hasHandlers : subscriptions.isUsed && leavers.isUsed)
      await leavers.announce();
    if (isMoreToClose) requests.refuse();
    if (subscriptions.isUsed) {
      await this.#deliver();
      this.#held = new HeldListeners(subscriptions, clock);
    }
    await this.finishCalls();
    leavers.addSelf();
    await this.during(shards.drain() ?? Promise.resolve());
  }

  /** Awaits a step that follows endBeforeClosing(). */
  async during(step: Promise<unknown>): Promise<void> {
    await (this.#held?.during(step) ?? step);
  }

  /** Waits for the messages that have arrived, and for the calls that run then. */
  async catchUp(): Promise<void> {
    if (this.#node.pubSub.subscriptions.isUsed) await this.#wait(this.#node.pubSub.delivered());
    await this.#awaitRunning();
  }

  /** Waits for the calls that run now, and gives up those that are late. */
  async finishCalls(): Promise<void> {
    if (await this.#awaitRunning()) return;
    const names = this.#node.running.giveUp();
    if (names.length > 0) this.#warn(`these have finished: ${names.slice(0, NAMES_MAX).join(', ')}`);
  }

  async #deliver(): Promise<void> {
    if (!(await this.#wait(this.#node.pubSub.delivered()))) this.#warn('its listeners have got their last messages');
  }

  async #awaitRunning(): Promise<boolean> {
    const { running } = this.#node;
    return running.isIdle || this.#wait(running.finished());
  }

  async #wait(work: Promise<unknown>): Promise<boolean> {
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
