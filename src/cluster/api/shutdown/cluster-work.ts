import type { Clock } from '../../../core/util/clock.ts';
import { within } from '../../../core/util/deadline.ts';
import type { WarningCode } from '../../../core/util/errors.ts';
import type { ClusterShards } from '../calls/cluster-shards.ts';
import type { Leavers } from '../calls/leavers.ts';
import type { Requests } from '../calls/requests.ts';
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

  constructor(node: WorkingNode, limitMs: number) {
    this.#node = node;
    this.#limitMs = Number.isFinite(limitMs) ? limitMs : UNLIMITED_MS;
    this.leftMs = this.#limitMs;
  }

  /** Listeners may call the shards that no other host has taken, so those end last. */
  async end(): Promise<void> {
    const { shards, pubSub, leavers, running } = this.#node;
    if (pubSub.subscriptions.isUsed) {
      // Stay subscribed while the shards move, so that they get their messages until then. Busy listeners would
      // meanwhile begin more calls than the deadline can finish, so they are unsubscribed at once.
      await Promise.resolve().then(() => running.isIdle && shards.handOver());
      if (leavers.isUsed) await this.#wait(leavers.announce());
      await this.#wait(pubSub.unsubscribe());
      if (!(await this.#wait(pubSub.delivered()))) this.#warn('its listeners have got their last messages');
    }
    await this.finishCalls();
    leavers.addSelf();
    await shards.drain();
  }

  /**
   * Waits for the messages that have arrived and for the running calls, and ends the shards, before the entries of
   * `close` end what these use. Subscriptions and answer() handlers go on until the member leaves.
   */
  async beforeClosing(isAfterServers: boolean, isMoreToClose: boolean): Promise<void> {
    const { shards, pubSub, leavers, requests, running } = this.#node;
    const { isUsed, calls } = pubSub.subscriptions;
    if (isAfterServers && (isMoreToClose ? isUsed || requests.hasHandlers : isUsed && leavers.isUsed))
      await leavers.announce();
    if (isUsed) await this.#wait(pubSub.delivered());
    calls.around = leavers.asHandedOver;
    // Without a listed server, an entry may hide one and take long. So late calls get a second wait in end().
    await (isAfterServers ? this.finishCalls(running.begun) : this.#awaitRunning());
    calls.around = undefined;
    leavers.addSelf();
    await shards.drain();
  }

  /** Waits for the calls that run now. If they are late, it gives up all that run then, up to the `last`. */
  async finishCalls(last?: number): Promise<void> {
    if (await this.#awaitRunning()) return;
    const names = this.#node.running.giveUp(last);
    if (names.length > 0) this.#warn(`these have finished: ${names.slice(0, NAMES_MAX).join(', ')}`);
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
