import { bytesOf } from '../../util/bytes.ts';
import { ringPosition } from '../../util/ring.ts';
import { RoundTrips } from '../../util/round-trips.ts';
import { partitionPoint } from '../../util/search.ts';
import { STATUS } from '../../wire/constants.ts';
import { updateTicks } from '../base/math.ts';
import type { LayerView, MemberRef, Places } from '../layer.ts';
import type { Context } from '../table/context.ts';
import { digestOf, digestsSince } from '../table/member-digest.ts';
import { Summary } from '../table/summary.ts';
import { positionAt, type RingOrder, ringOrder } from './ring-order.ts';

const LATEST_MAX = 9;

/** Creates each layer's LayerView, its read access to the members, and holds the data that these views share. */
export class LayerViews {
  readonly #context: Context;
  readonly #order: Summary<RingOrder>;
  readonly #trips = new RoundTrips();
  /** The round trips of the latest probes, the oldest first. */
  readonly #latestMs: number[] = [];

  constructor(context: Context) {
    this.#context = context;
    this.#order = new Summary(context.members, () => ringOrder(context.members));
  }

  /** Records the round-trip time of an answered probe, in microseconds. */
  noteRoundTrip(us: number): void {
    this.#trips.add(us / 1000);
    if (this.#latestMs.push(us / 1000) > LATEST_MAX) this.#latestMs.shift();
  }

  /**
   * Creates a layer's view. `member` returns the member in a slot, and `has` says whether that member has the layer.
   */
  viewOf(member: (slot: number) => MemberRef, has: (slot: number) => boolean): LayerView {
    const { updateMemory, members } = this.#context;
    const newsMs = (): number => this.#newsMs();
    return {
      places: this.#places(member, has),
      digest: () => digestOf(members),
      digestsSince: (ms) => digestsSince(members, updateMemory, ms),
      news: () => updateMemory.list(),
      get membersChangedMs(): number {
        return updateMemory.changedMs;
      },
      answerMs: () => (this.#latestMs.length > 0 ? this.#trips.timeoutMs(1) : undefined),
      roundTripMs: () => this.#latestMs.toSorted((a, b) => a - b)[(this.#latestMs.length - 1) >> 1] ?? 0,
      get newsMs(): number {
        return newsMs();
      },
    };
  }

  #newsMs(): number {
    const { config, unverified } = this.#context;
    return config.gossipIntervalMs * updateTicks(config.retransmitMult, unverified.memberCount, config.gossipNodes);
  }

  #places(member: (slot: number) => MemberRef, has: (slot: number) => boolean): Places {
    const { members, timers } = this.#context;
    const order = (): RingOrder => this.#order.read(timers.nowMs);
    const slotAt = (index: number): number => order().slots[index] as number;
    return {
      get size(): number {
        return order().slots.length;
      },
      firstAt: (position) => {
        const { positions } = order();
        return partitionPoint(positions.length, (i) => (positions[i] as number) < position);
      },
      position: (index) => order().positions[index] as number,
      positionOf: (name) => {
        // Each broadcast asks for our own position.
        if (name === this.#context.config.name) return positionAt(members, members.selfSlot);
        const bytes = bytesOf(name);
        const slot = members.find(bytes);
        return slot < 0 ? ringPosition(bytes) : positionAt(members, slot);
      },
      member: (index) => member(slotAt(index)),
      isSettled: (index) => {
        const slot = slotAt(index);
        return members.status(slot) === STATUS.alive && timers.nowMs - members.statusSinceMs(slot) >= this.#newsMs();
      },
      has: (index) => has(slotAt(index)),
    };
  }
}
