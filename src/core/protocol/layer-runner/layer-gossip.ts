import { transmitLimit } from '../base/math.ts';
import { TIMER } from '../base/timers.ts';
import type { Context } from '../table/context.ts';

/** Maximum number of messages of layers that are gossiped at the same time. A new one removes the oldest. */
const MESSAGES_MAX = 1024;

interface Item {
  readonly layer: number;
  readonly message: Uint8Array;
  readonly done: () => void;
  sent: number;
}

/**
 * Gossips the messages of layers. In every gossip interval, each message is sent to a few random members. A message is
 * dropped once it reaches the same transmit limit that applies to membership updates.
 */
export class LayerGossip {
  readonly #context: Context;
  readonly #spread: (layer: number, message: Uint8Array, count: number) => number;
  #items: Item[] = [];
  #isScheduled = false;

  /** `spread` sends a message to up to `count` random members that run `layer`, and returns how many it sent to. */
  constructor(context: Context, spread: (layer: number, message: Uint8Array, count: number) => number) {
    this.#context = context;
    this.#spread = spread;
  }

  add(layer: number, message: Uint8Array, done: () => void): void {
    if (this.#items.length >= MESSAGES_MAX) this.#items.shift()?.done();
    this.#items.push({ layer, message, done, sent: 0 });
    const { config, prng, timers } = this.#context;
    // After a whole interval, all members would send in step, and the message would spread half as fast.
    if (!this.#isScheduled) this.#schedule(timers.nowMs + 1 + prng.below(config.gossipIntervalMs));
  }

  /** Removes the messages of a layer that was stopped. */
  forget(layer: number): void {
    this.#items = this.#items.filter((item) => item.layer !== layer);
  }

  tick(nowMs: number): void {
    this.#isScheduled = false;
    const { config, unverified } = this.#context;
    const limit = transmitLimit(config.retransmitMult, unverified.memberCount);
    const finished: Item[] = [];
    const unfinished: Item[] = [];
    for (const item of this.#items) {
      const sent = this.#spread(item.layer, item.message, Math.min(config.gossipNodes, limit - item.sent));
      item.sent += sent;
      // A message is finished at the transmit limit, or when no other member runs its layer (`sent` is 0).
      (sent === 0 || item.sent >= limit ? finished : unfinished).push(item);
    }
    this.#items = unfinished;
    if (this.#items.length > 0) this.#schedule(nowMs + config.gossipIntervalMs);
    for (const { done } of finished) done();
  }

  #schedule(atMs: number): void {
    this.#isScheduled = true;
    this.#context.timers.schedule(atMs, TIMER.layerGossip, 0);
  }
}
